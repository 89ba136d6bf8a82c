# SPDX-License-Identifier: Apache-2.0
name: Catching up on 100 GB
topics: 1
partitionsPerTopic: 48
messageSize: 1024
payloadFile: payload/payload-1Kb.data
producersPerTopic: 4
producerRate: 100000
subscriptionsPerTopic: 1
consumerPerSubscription: 4
consumerBacklogSizeGB: 100
testDurationMinutes: 10
