# SPDX-License-Identifier: Apache-2.0
# The benchmark's Kafka driver, for a cluster of Leat or of Kafka.
name: Leat
driverClass: io.openmessaging.benchmark.driver.kafka.KafkaBenchmarkDriver
replicationFactor: 3
topicConfig: |
  min.insync.replicas=2
commonConfig: |
  bootstrap.servers=BROKER1:9092,BROKER2:9092,BROKER3:9092
producerConfig: |
  acks=all
  enable.idempotence=true
  linger.ms=1
  batch.size=131072
consumerConfig: |
  auto.offset.reset=earliest
  enable.auto.commit=true
  # The benchmark builds a backlog by blocking the consumers between two polls.
  max.poll.interval.ms=7200000
