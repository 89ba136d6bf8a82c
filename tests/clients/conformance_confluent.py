# SPDX-License-Identifier: Apache-2.0
"""conformance_confluent.py read|lag|classic|consumer BROKERS TOPIC GROUP, for test_conformance.py.

`read` prints as tests/system/reader.c; `lag` computes it as Kafka's tools do. The others join the
group with that protocol, and never commit."""
import sys

from confluent_kafka import Consumer, KafkaError, KafkaException, TopicPartition

command, brokers, topic, group = sys.argv[1:]
consumer = Consumer({"bootstrap.servers": brokers, "group.id": group, "enable.auto.commit": False,
                     "auto.offset.reset": "earliest", "enable.partition.eof": command == "read",
                     "isolation.level": "read_committed" if command == "read"
                     else "read_uncommitted",
                     "group.protocol": "consumer" if command == "consumer" else "classic"})
partition = TopicPartition(topic, 0)
try:
    if command == "lag":
        start, end = consumer.get_watermark_offsets(partition, 60)
        print(max(0, end - max(start, consumer.committed([partition], 60)[0].offset)))
    else:
        if command == "read":
            (committed,) = consumer.committed([partition], 60)
            consumer.assign([partition])
            if committed.offset >= 0:  # librdkafka checks a commit's leader epoch only in a seek
                consumer.poll()
                consumer.seek(committed)
        else:
            consumer.subscribe([topic])
        while not (message := consumer.poll()).error():
            print(message.offset(), message.value().decode(), flush=True)
        if message.error().code() != KafkaError._PARTITION_EOF:
            raise KafkaException(message.error())
except KafkaException as failure:
    print("error", failure.args[0].name())
consumer.close()
