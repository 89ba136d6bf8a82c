# SPDX-License-Identifier: Apache-2.0
name: Highest sustained rate
topics: 1
partitionsPerTopic: 48
messageSize: 1024
payloadFile: payload/payload-1Kb.data
producersPerTopic: 4
producerRate: 0  # the benchmark searches for it
subscriptionsPerTopic: 1
consumerPerSubscription: 4
consumerBacklogSizeGB: 0
testDurationMinutes: 10
