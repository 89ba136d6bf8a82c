// SPDX-License-Identifier: Apache-2.0
// mqtt.js as a program of ../README.md.
const readline = require('readline')
const mqtt = require('mqtt')

const [hosts, version, level, name] = process.argv.slice(2)
const qos = Number(level)
const client = mqtt.connect({
  servers: hosts.split(',').map((host) => ({ host, port: 1883 })),
  protocolVersion: Number(version),
  clientId: name,
  clean: false,
  properties: { sessionExpiryInterval: 3600 },
})
client.on('error', (error) => console.error(error.message))
client.on('message', (_topic, payload) => console.log(`received ${payload}`))
client.subscribe(name, { qos }, (error) => {
  if (error) throw error
  console.log('subscribed')
})
readline.createInterface({ input: process.stdin }).on('line', (line) => {
  client.publish(name, line, { qos }, (error) => {
    if (error) throw error
    console.log(`acknowledged ${line}`)
  })
})
