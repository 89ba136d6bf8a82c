// SPDX-License-Identifier: Apache-2.0
// npm install --save-dev testcontainers kafkajs
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { Kafka } from "kafkajs";
import { GenericContainer, Wait } from "testcontainers";

let leat, kafka;

before(async () => {
  leat = await new GenericContainer("leat:0.19.0")
    .withExposedPorts(9092)
    .withWaitStrategy(Wait.forLogMessage("broker.ready"))
    .start();
  const address = `${leat.getHost()}:${leat.getMappedPort(9092)}`;
  // Tells the broker where clients connect, and lets groups start at once.
  const told = await leat.exec(["leat", "config", "set", `advertise=${address}`,
    "group.initial.rebalance.delay.ms=0"]);
  assert.equal(told.exitCode, 0, told.output);
  kafka = new Kafka({ brokers: [address] });
});

after(() => leat?.stop());

test("an order arrives", async () => {
  const producer = kafka.producer();
  await producer.connect();
  await producer.send({ topic: "orders", messages: [{ value: "one coffee" }] });
  await producer.disconnect();

  const consumer = kafka.consumer({ groupId: "kitchen" });
  await consumer.connect();
  await consumer.subscribe({ topic: "orders", fromBeginning: true });
  const order = await new Promise((arrived) =>
    consumer.run({ eachMessage: async ({ message }) => arrived(message.value.toString()) }));
  await consumer.disconnect();
  assert.equal(order, "one coffee");
});
