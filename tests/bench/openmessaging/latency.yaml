# SPDX-License-Identifier: Apache-2.0
name: Latency at 50,000 records per second
topics: 1
partitionsPerTopic: 48
messageSize: 1024
payloadFile: payload/payload-1Kb.data
producersPerTopic: 4
producerRate: 50000
subscriptionsPerTopic: 1
consumerPerSubscription: 4
consumerBacklogSizeGB: 0
testDurationMinutes: 10
