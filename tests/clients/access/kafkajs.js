// SPDX-License-Identifier: Apache-2.0
//
// kafkajs on secured brokers. README.md says what is asked and answered.
const fs = require('fs')
const readline = require('readline')
const { Kafka, logLevel } = require('kafkajs')

const PATIENCE_MS = 30000

function login({ mechanism, user: username, password, token: value }) {
  if (mechanism === undefined) return undefined
  if (value) return { mechanism: 'oauthbearer', oauthBearerProvider: async () => ({ value }) }
  return { mechanism: mechanism.toLowerCase(), username, password }
}

async function consume(kafka, topic, groupId) {
  const consumer = kafka.consumer({ groupId, retry: { retries: 0 } })
  await consumer.connect()
  await consumer.subscribe({ topic, fromBeginning: true })
  const first = new Promise((resolve, reject) => {
    consumer.on(consumer.events.CRASH, ({ payload }) => reject(payload.error))
    setTimeout(() => reject(new Error('nothing came')), PATIENCE_MS).unref()
    consumer.run({ eachMessage: async () => resolve() }).catch(reject)
  })
  try {
    await first
  } finally {
    await consumer.disconnect()
  }
}

async function answer(asked) {
  const read = name => asked[name] && fs.readFileSync(asked[name])
  const brokers = asked.brokers.split(',')
  const kafka = new Kafka({
    brokers,
    ssl: { ca: [read('ca')], cert: read('certificate'), key: read('key') },
    sasl: login(asked),
    retry: { retries: brokers.length - 1 },
    logLevel: logLevel.NOTHING
  })
  if (asked.do === 'consume') return consume(kafka, asked.topic, asked.group)
  const client = asked.do === 'produce' ? kafka.producer() : kafka.admin()
  try {
    await client.connect()
    if (asked.do === 'produce') {
      await client.send({ topic: asked.topic, messages: [{ value: 'value' }] })
    } else {
      await client.createTopics({ topics: [{ topic: asked.topic, numPartitions: 1 }] })
    }
  } finally {
    await client.disconnect()
  }
}

function said(error) {
  const why = error.errors ? error.errors[0] : error
  return `${why.name} ${why.message}`.replace(/\s+/g, ' ')
}

async function main() {
  for await (const line of readline.createInterface({ input: process.stdin })) {
    const asked = Object.fromEntries(line.trim().split(' ').map(word => {
      const at = word.indexOf('=')
      return [word.slice(0, at), word.slice(at + 1)]
    }))
    console.log(await answer(asked).then(() => 'done', said))
  }
  process.exit()
}

main()
