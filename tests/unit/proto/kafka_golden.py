#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Makes kafka.golden: every message in every version, as kafka-python encodes it. Not part of
the build: run it when the schema has grown, with kafka-python 3 installed and a kafka-clients JAR of
Maven Central, in which Kafka describes its messages:

    kafka_golden.py JAR

A line is key, kind, versions with the same bytes, bytes. Every number differs from those around it,
every other element of an array has null and absent where that is allowed.
"""
import itertools
import pathlib
import sys
import tempfile
import zipfile

HERE = pathlib.Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parents[2] / "proto/kafka"))
import schema  # noqa: E402
from kafka.protocol.schemas import BaseField, load_json  # noqa: E402

NUMBERS = ("int8", "int16", "uint16", "int32", "int64")
SKIPPED = ("cluster_id", "replica_state", "snapshot_id", "zk_migration_ready",
           "replica_directory_id", "high_watermark")  # as tagged fields


def fill(field, version, count, rest):
    """A value for a field; `rest` says whether it may be null or absent, and is."""
    tagged = field.tagged_field_q(version)
    if tagged and (rest or field.name in SKIPPED):
        return field.default
    if rest and field.nullable_for_version_q(version) and field.type_str != "records":
        return None
    if field.is_struct_array():
        return [fields(field.array_of, version, count, n % 2 == 1) for n in range(2)]
    if field.is_array():
        return [scalar(field.type_str[2:], count) for _ in range(2)]
    if field.is_struct():
        return fields(field, version, count, False)
    return scalar(field.type_str, count)


def scalar(kind, count):
    n = next(count)
    if kind in NUMBERS:
        return n % 128
    return {"bool": True, "string": f"s{n}", "bytes": b"b%d" % n, "records": b"r%d" % n,
            "uuid": f"{n:032x}", "float64": n + 0.5}[kind]


def fields(struct, version, count, rest):
    return {f.name: fill(f, version, count, rest)
            for f in struct.fields.values() if f.for_version_q(version)}


def descriptions(jar, folder):
    """The jar's, as a package in the folder."""
    package = pathlib.Path(folder) / "descriptions"
    package.mkdir()
    (package / "__init__.py").touch()
    with zipfile.ZipFile(jar) as files:
        for name in files.namelist():
            if name.startswith("common/message/"):
                (package / pathlib.Path(name).name).write_bytes(files.read(name))
    sys.path.insert(0, folder)
    return package.name


def main(package):
    lines = []
    for api in schema.read()[0]:
        for kind in ("request", "response"):
            struct = BaseField.parse_json(load_json(api.name + kind.capitalize(), package))
            encoded = []
            for version in range(api.serve[0], api.known + 1):
                flexible = version >= api.flexible
                value = fields(struct, version, itertools.count(1), False)
                encoded.append((struct.encode(value, version=version, compact=flexible,
                                              tagged=flexible), version))
            for body, same in itertools.groupby(encoded, lambda pair: pair[0]):
                versions = [version for _, version in same]
                lines.append(f"{api.key} {kind} {versions[0]}-{versions[-1]} {body.hex()}\n")
    (HERE / "kafka.golden").write_text("".join(lines))


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as place:
        main(descriptions(sys.argv[1], place))
