// SPDX-License-Identifier: Apache-2.0
// Transactions with KafkaJS. README.md describes the commands.
const { Kafka, logLevel } = require('kafkajs')

const [command, brokers] = process.argv.slice(2)
const kafka = new Kafka({ brokers: brokers.split(','), logLevel: logLevel.NOTHING, retry: { maxRetryTime: 1000 } })

function fail(error) {
  console.error(String(error))
  process.exit(1)
}

async function newProducer() {
  const producer = kafka.producer({ transactionalId: 'copy', idempotent: true, maxInFlightRequests: 1 })
  await producer.connect()
  return producer
}

async function newConsumer(topic) {
  const consumer = kafka.consumer({ groupId: 'copy', sessionTimeout: 6000, heartbeatInterval: 300, maxWaitTimeInMs: 200 })
  let joins = 0
  consumer.on(consumer.events.GROUP_JOIN, () => joins++ > 0 && fail('rebalance'))
  consumer.on(consumer.events.CRASH, event => fail(event.payload.error))
  await consumer.connect()
  await consumer.subscribe({ topic, fromBeginning: true })
  return consumer
}

async function beginWith(producer, ...messages) {
  const transaction = await producer.transaction()
  await transaction.send({ topic: 'output', messages })
  return transaction
}

async function copy() {
  const producer = await newProducer()
  const consumer = await newConsumer('input')
  async function copyBatch({ topic, partition, messages }) {
    await (await beginWith(producer, { value: 'aborted' })).abort()
    const transaction = await beginWith(producer, ...messages.map(({ key, value }) => ({ key, value })))
    const offset = String(Number(messages.at(-1).offset) + 1)
    await transaction.sendOffsets({ consumerGroupId: 'copy', topics: [{ topic, partitions: [{ partition, offset }] }] })
    await transaction.commit()
  }
  // The first transaction fences the previous run. Only then are its offsets final.
  await (await beginWith(producer, { value: 'aborted' })).abort()
  await consumer.run({ autoCommit: false, eachBatch: ({ batch }) => copyBatch(batch).catch(fail) })
}

async function fence() {
  const old = await newProducer()
  await (await beginWith(old, { value: 'first' })).commit()
  await (await beginWith(old, { value: 'aborted' })).abort()
  const fenced = await beginWith(old, { value: 'fenced' })
  const last = await beginWith(await newProducer(), { value: 'last' })
  await fenced.commit().catch(error => console.log(error.type))
  await last.commit()
  const consumer = await newConsumer('output')
  await consumer.run({
    eachMessage: async ({ message }) => {
      console.log(String(message.value))
      if (String(message.value) === 'last') process.exit(0)
    },
  })
}

const commands = { copy, fence }
commands[command]().catch(fail)
