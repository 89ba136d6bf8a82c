# SPDX-License-Identifier: Apache-2.0
"""pip install pytest testcontainers confluent-kafka"""
import pytest
from confluent_kafka import Consumer, Producer
from testcontainers.core.container import DockerContainer


@pytest.fixture(scope="session")
def brokers():
    with DockerContainer("leat:0.19.0").with_exposed_ports(9092) as leat:
        address = f"{leat.get_container_host_ip()}:{leat.get_exposed_port(9092)}"
        # Waits for the broker, tells it where clients connect, and lets groups start at once.
        code, said = leat.exec(["leat", "config", "set", f"advertise={address}",
                                "group.initial.rebalance.delay.ms=0"])
        assert code == 0, said
        yield address


def test_an_order_arrives(brokers):
    producer = Producer({"bootstrap.servers": brokers})
    producer.produce("orders", b"one coffee")
    assert producer.flush(30) == 0

    consumer = Consumer({"bootstrap.servers": brokers, "group.id": "kitchen",
                         "auto.offset.reset": "earliest"})
    consumer.subscribe(["orders"])
    order = consumer.poll(30)
    consumer.close()
    assert order is not None and order.value() == b"one coffee"
