#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Leat's decoders and encoders beside fastavro, protobuf and Confluent's serializers, and the
pages about them. LEAT_TEST_REGISTRY names a real registry for the serializers and the page; no
package index has Karapace, so without it they use leat_registry.py."""
import base64
import importlib
import io
import json
import os
import pathlib
import random
import subprocess
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "system"))
import schema_tools

schema_tools.enter()

import fastavro
import generated_schemas as generated
from confluent_kafka import Producer
from confluent_kafka.schema_registry import (
    Schema,
    SchemaReference,
    SchemaRegistryClient,
    header_schema_id_serializer,
)
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import descriptor_pb2, json_format
from leat_gateway import Api
from leat_pages import Page
from leat_registry import Registry
from leat_system import SystemTest, main

SEEDS = range(int(os.environ.get("LEAT_TEST_SEEDS", "60")))
REAL_REGISTRY = os.environ.get("LEAT_TEST_REGISTRY")

PLACE = 'syntax = "proto3"; package shop; message Place { string city = 1; }'
ORDER = """syntax = "proto3"; package shop;
    import "geo/place.proto"; import "google/protobuf/timestamp.proto";
    import "google/protobuf/duration.proto"; import "google/protobuf/struct.proto";
    import "google/protobuf/wrappers.proto";
    message Other {}
    message Orders { message Order {
        int64 order_id = 1; Place to = 2; google.protobuf.Timestamp at = 3;
        google.protobuf.Duration took = 4; google.protobuf.Struct more = 5;
        google.protobuf.Int32Value stars = 6; optional int32 floor = 7; int32 count = 8; } }"""


class SchemaTest(SystemTest):
    def setUp(self):
        super().setUp()
        self.url = REAL_REGISTRY or self.enterContext(Registry()).url
        self.node = self.broker(args=("--schema.registry.url", self.url))

    def leat(self, *args, **options):
        done = self.node.leat(*args, cwd=self.directory, **options)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout

    def lines(self, *args):
        return [json.loads(line) for line in self.leat(*args).split("\n")[:-1]]

    def stored(self, topic):
        return [base64.b64decode(r["value_base64"]) if "value_base64" in r else r["value"].encode()
                for r in self.lines("consume", topic, "-e", "-o", "json")]


class Generated(SchemaTest):
    def decode_and_encode(self, seed, schema, datas, expected, *flags):
        """Returns what Leat encodes from the JSON that it has decoded."""
        pathlib.Path(self.directory, "schema").write_bytes(schema)
        topic = f"t{seed}"
        self.leat("topic", "create", topic)
        self.leat("produce", topic, "-i", "json", input="".join(
            json.dumps({"value_base64": base64.b64encode(data).decode()}) + "\n" for data in datas))
        text = self.leat("consume", topic, "-e", "--schema", "schema", "--framing", "none", *flags)
        self.assertEqual(expected, [json.loads(line) for line in text.split("\n")[:-1]])
        self.leat("produce", topic, "--schema", "schema", *flags, input=text)
        return self.stored(topic)[len(datas):]

    def test_avro(self):
        for seed in SEEDS:
            with self.subTest(seed=seed):
                schema, make = generated.avro_type(random.Random(seed), 0, "record")
                values, expected = zip(*(make() for _ in range(40)), strict=True)
                datas = []
                for value in values:
                    fastavro.schemaless_writer(out := io.BytesIO(), schema, value)
                    datas.append(out.getvalue())
                again = self.decode_and_encode(seed, json.dumps(schema).encode(), datas,
                                               list(expected))
                self.assertEqual(*([repr(fastavro.schemaless_reader(io.BytesIO(data), schema))
                                    for data in side] for side in (again, datas)))

    def test_protobuf(self):
        for seed in SEEDS:
            with self.subTest(seed=seed):
                r = random.Random(seed)
                file = generated.protobuf_file(r)
                kind = generated.protobuf_class(file, "g.M1")
                # Two messages, one behind the other, are merged.
                datas = [b"".join(generated.protobuf_fill(r, kind()).SerializeToString()
                                  for _ in range(r.randint(1, 2))) for _ in range(20)]
                messages = [kind.FromString(data) for data in datas]
                again = self.decode_and_encode(
                    seed, descriptor_pb2.FileDescriptorSet(file=[file]).SerializeToString(), datas,
                    list(map(generated.protobuf_json, messages)), "--message", "M1")
                self.assertEqual([kind.FromString(data) for data in again], messages)


class Serializers(SchemaTest):
    def setUp(self):
        super().setUp()
        self.client = SchemaRegistryClient({"url": self.url})
        self.topic = f"t{random.getrandbits(40)}"  # a real registry remembers subjects
        self.leat("topic", "create", self.topic)

    def context(self, field=MessageField.VALUE):
        return SerializationContext(self.topic, field, [])

    def decodes(self, serialize, value, expected, key=None):
        context = self.context()
        producer = Producer({"bootstrap.servers": self.node.address})
        producer.produce(self.topic, serialize(value, context), key, headers=context.headers)
        producer.flush()
        by_tool = self.lines("consume", self.topic, "-e", "-o", "json", "--registry", self.url)[-1]
        by_http = Api(self, self.node).records(self.topic, "decode=true&format=json")[-1]
        self.assertEqual((by_tool["value"], by_http["value"]), (expected, expected), by_tool)
        self.assertEqual(by_tool["key"], by_http["key"])
        return by_tool

    def encoded(self, value, *flags):
        self.leat("produce", self.topic, "--registry", self.url, *flags, input=json.dumps(value))
        return self.stored(self.topic)[-1]

    def test_avro_with_a_key_a_reference_and_a_second_version(self):
        place = {"type": "record", "name": "geo.Place",
                 "fields": [{"name": "city", "type": "string"}]}
        self.client.register_schema("geo/place", Schema(json.dumps(place), "AVRO"))
        fields = [{"name": "to", "type": "geo.Place"}]
        key = AvroSerializer(self.client, '"string"')("k", self.context(MessageField.KEY))
        for value in ({"to": {"city": "Leeds"}}, {"to": {"city": "York"}, "count": 2}):
            schema = Schema(json.dumps({"type": "record", "name": "Order", "fields": fields}),
                            "AVRO",
                            [SchemaReference("geo.Place", "geo/place", 1)])
            record = self.decodes(AvroSerializer(self.client, schema), value, value, key)
            self.assertEqual(record["key"], "k")
            fields.append({"name": "count", "type": "int", "default": 7})
        data = self.encoded({"to": {"city": "Hull"}})
        self.assertEqual(AvroDeserializer(self.client)(data, self.context()),
                         {"to": {"city": "Hull"}, "count": 7})

    def test_avro_bytes_have_no_length(self):
        self.decodes(AvroSerializer(self.client, '"bytes"'), b"\0ab", "AGFi")

    def test_json_schema(self):
        self.decodes(JSONSerializer('{"type": "object", "title": "T"}', self.client), {"a": 1},
                     {"a": 1})
        self.assertEqual(self.encoded({"a": 2})[5:], b'{"a": 2}')

    def test_cells_of_a_table_get_the_types_of_a_json_schema(self):
        types = {"n": "integer", "é": ["number", "null"], "ok": "boolean", "id": "string"}
        schema = pathlib.Path(self.directory, "row.json")
        schema.write_text(json.dumps(
            {"type": "object", "properties": {name: {"type": t} for name, t in types.items()}}))
        produce = "produce", "rows", "-i", "csv", "--schema", schema
        self.node.leat("topic", "create", "rows", "-p", "1")
        self.node.leat(*produce, input="n,é,ok,id\n5,1.5,true,7\n,,false,\n")
        self.assertIn("an integer", self.node.leat(*produce, input="n\n1.5\n").stderr)
        self.assertEqual(self.node.leat("consume", "rows", "-e").stdout.split(),
                         ['{"n":5,"é":1.5,"ok":true,"id":"7"}', '{"é":null,"ok":false,"id":""}'])

    def test_protobuf_with_imports_a_nested_message_and_an_id_in_a_header(self):
        folder = pathlib.Path(self.directory)
        (folder / "geo").mkdir()
        (folder / "geo/place.proto").write_text(PLACE)
        (folder / "order.proto").write_text(ORDER)
        subprocess.run(["protoc", "--python_out=.", "geo/place.proto", "order.proto"], cwd=folder,
                       check=True)
        sys.path.append(self.directory)
        kind = importlib.import_module("order_pb2").Orders.Order
        value = {"order_id": "9007199254740993", "to": {"city": "Leeds"},
                 "at": "2026-11-22T08:00:00.120Z", "took": "-1.500s",
                 "more": {"a": [1.0, None, {"b": True}]}, "stars": 0, "count": 0}
        order = json_format.ParseDict(value, kind())
        self.decodes(ProtobufSerializer(kind, self.client), order, value)
        self.assertEqual(ProtobufDeserializer(kind)(self.encoded(value, "--message", "Order"),
                                                    self.context()), order)
        if not REAL_REGISTRY:  # Karapace has no GUIDs
            in_header = {"schema.id.serializer": header_schema_id_serializer}
            record = self.decodes(ProtobufSerializer(kind, self.client, in_header), order, value)
            self.assertIn("guid", record["value_schema"])


class Pages(SchemaTest):
    def page(self, name):
        return Page(self, name, LEAT_BROKERS=self.node.address, REGISTRY=self.url,
                    LEAT_HTTP="http://" + self.node.event("broker.ready")["http"])

    def test_schemas(self):
        page = self.page("develop/schema-registry.md")
        self.assertIn('{"item":"pear","count":100}', page.run())
        self.assertIn('"value":{"item":"pear","count":100}', page.run())
        self.assertIn('{"item":"plum","count":3}', page.run())
        self.assertIn('{"item":"fig","count":0}', page.run())
        page.run()

    def test_sql(self):
        page = self.page("develop/sql.md")
        page.run()
        self.assertRegex(page.run(), r"kitchen +│ +21\.0 .*\n.*lab +│ +35\.0")
        self.assertRegex(page.run(), r"(?s)newest.*│ +3 │")


if __name__ == "__main__":
    main()
