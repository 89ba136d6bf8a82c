// SPDX-License-Identifier: Apache-2.0
//
// KafkaJS as a program of README.md. It has no queue: the program passes its backlog to one send().
const net = require('net')
const readline = require('readline')
const { Kafka, logLevel } = require('kafkajs')

const [brokers, topic, name, count, size] = process.argv.slice(3)
const PARTITIONS = 100

let largest = 0
const write = net.Socket.prototype.write
net.Socket.prototype.write = function (data, ...rest) {
  largest = Math.max(largest, data.length)
  return write.call(this, data, ...rest)
}

async function backlog() {
  const lines = readline.createInterface({ input: process.stdin })[Symbol.asyncIterator]()
  const producer = new Kafka({ brokers: [brokers], logLevel: logLevel.NOTHING }).producer()
  const value = Buffer.alloc(Number(size))
  // Evenly, because a partition's records become one batch, which must fit max.message.bytes.
  const message = n => ({ key: `${name}-${n}`, value, partition: n % PARTITIONS })

  await producer.connect()
  await producer.send({ topic, messages: [message(0)] })
  console.log('connected')
  await lines.next()
  const messages = Array.from({ length: Number(count) }, (_, n) => message(n + 1))
  console.log('queued')
  await lines.next()
  // Reconnect first: on a slow machine, encoding outlasts the broker's wait for a first request.
  await producer.send({ topic, messages: [messages.pop()] })
  await producer.send({ topic, messages })
  console.log(String(largest))
  process.exit()
}

backlog()
