// SPDX-License-Identifier: Apache-2.0

// Transactions with sarama. ../README.md describes the commands.
package main

import (
	"fmt"
	"log"
	"os"
	"strings"
	"time"

	"github.com/IBM/sarama"
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func newClient() sarama.Client {
	config := sarama.NewConfig()
	config.Version = sarama.MaxVersion
	config.Net.MaxOpenRequests = 1
	config.Producer.Idempotent = true
	config.Producer.RequiredAcks = sarama.WaitForAll
	config.Producer.Return.Successes = true
	config.Producer.Transaction.ID = "copy"
	config.Consumer.IsolationLevel = sarama.ReadCommitted
	config.Consumer.Retry.Backoff = 250 * time.Millisecond
	config.Consumer.Offsets.Initial = sarama.OffsetOldest
	config.Consumer.Offsets.AutoCommit.Enable = false
	return must(sarama.NewClient(strings.Split(os.Args[2], ","), config))
}

// All partitions of the topic, from the group's offsets.
func consume(topic string) chan *sarama.ConsumerMessage {
	client, records := newClient(), make(chan *sarama.ConsumerMessage, 500)
	consumer := must(sarama.NewConsumerFromClient(client))
	offsets := must(sarama.NewOffsetManagerFromClient("copy", client))
	for _, partition := range must(client.Partitions(topic)) {
		offset, _ := must(offsets.ManagePartition(topic, partition)).NextOffset()
		go func() {
			for record := range must(consumer.ConsumePartition(topic, partition, offset)).Messages() {
				records <- record
			}
			log.Fatal("the consumer has stopped")
		}()
	}
	return records
}

func beginWith(producer sarama.SyncProducer, value string) {
	check(producer.BeginTxn())
	_, _, err := producer.SendMessage(&sarama.ProducerMessage{Topic: "output", Value: sarama.StringEncoder(value)})
	check(err)
}

func copyTopic() {
	producer := must(sarama.NewSyncProducerFromClient(newClient()))
	records := consume("input")
	for {
		beginWith(producer, "aborted")
		check(producer.AbortTxn())
		check(producer.BeginTxn())
		var copies []*sarama.ProducerMessage
		for range max(len(records), 1) {
			record := <-records
			copies = append(copies, &sarama.ProducerMessage{Topic: "output",
				Key: sarama.ByteEncoder(record.Key), Value: sarama.ByteEncoder(record.Value)})
			check(producer.AddMessageToTxn(record, "copy", nil))
		}
		check(producer.SendMessages(copies))
		check(producer.CommitTxn())
	}
}

func fence() {
	old := must(sarama.NewSyncProducerFromClient(newClient()))
	beginWith(old, "first")
	check(old.CommitTxn())
	beginWith(old, "aborted")
	check(old.AbortTxn())
	beginWith(old, "fenced")
	successor := must(sarama.NewSyncProducerFromClient(newClient()))
	fmt.Println(old.CommitTxn())
	beginWith(successor, "last")
	check(successor.CommitTxn())
	for record := range consume("output") {
		fmt.Println(string(record.Value))
		if string(record.Value) == "last" {
			return
		}
	}
}

func main() {
	map[string]func(){"copy": copyTopic, "fence": fence}[os.Args[1]]()
}
