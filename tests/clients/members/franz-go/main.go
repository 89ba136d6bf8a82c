// SPDX-License-Identifier: Apache-2.0

// A group member with franz-go. ../README.md describes the arguments and the output.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"os/signal"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

type topicPartition struct {
	topic     string
	partition int32
}

// The client runs its callbacks in the background, also between a poll and its commit.
var (
	lock  sync.Mutex
	owned = map[topicPartition]*kgo.Record{} // with the last record that was processed, or nil
)

func commit(client *kgo.Client, records []*kgo.Record) {
	if err := client.CommitRecords(context.Background(), records...); err != nil {
		log.Print(err)
	}
}

func report(name, event string) func(context.Context, *kgo.Client, map[string][]int32) {
	return func(_ context.Context, client *kgo.Client, topics map[string][]int32) {
		var processed []*kgo.Record
		lock.Lock()
		defer lock.Unlock()
		for topic, partitions := range topics {
			for _, partition := range partitions {
				key := topicPartition{topic, partition}
				if event == "revoked" && owned[key] != nil {
					processed = append(processed, owned[key])
				}
				delete(owned, key)
				if event == "assigned" {
					owned[key] = nil
				}
				fmt.Println(name, event, topic, partition)
			}
		}
		commit(client, processed)
	}
}

func process(name string, records []*kgo.Record) (processed []*kgo.Record) {
	lock.Lock()
	defer lock.Unlock()
	for _, r := range records {
		key := topicPartition{r.Topic, r.Partition}
		if _, isOwned := owned[key]; isOwned {
			fmt.Println(name, "record", r.Topic, r.Partition, r.Offset)
			owned[key] = r
			processed = append(processed, r)
		}
	}
	return processed
}

func main() {
	brokers, group, name, subscription := os.Args[1], os.Args[2], os.Args[3], os.Args[4]
	protocol, assignor, instance := os.Args[5], os.Args[6], os.Args[7]
	options := []kgo.Opt{
		kgo.SeedBrokers(strings.Split(brokers, ",")...), kgo.ConsumerGroup(group), kgo.ClientID(name),
		kgo.ConsumeTopics(strings.Split(subscription, ",")...),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
		kgo.DisableAutoCommit(),
		kgo.MetadataMinAge(250 * time.Millisecond), kgo.FetchMaxWait(500 * time.Millisecond),
		kgo.OnPartitionsAssigned(report(name, "assigned")),
		kgo.OnPartitionsRevoked(report(name, "revoked")),
		kgo.OnPartitionsLost(report(name, "lost")),
		kgo.WithLogger(kgo.BasicLogger(os.Stderr, kgo.LogLevelInfo, nil)),
	}
	if protocol == "consumer" {
		options = append(options, kgo.ServerSideBalancer())
	} else {
		options = append(options, kgo.HeartbeatInterval(200*time.Millisecond))
	}
	if assignor == "range" {
		options = append(options, kgo.Balancers(kgo.RangeBalancer()))
	}
	if strings.HasPrefix(subscription, "^") {
		// The client finds new topics only in its periodic metadata request.
		options = append(options, kgo.ConsumeRegex(), kgo.MetadataMaxAge(time.Second))
	}
	if instance != "" {
		options = append(options, kgo.InstanceID(instance))
	}

	stop, _ := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	client, err := kgo.NewClient(options...)
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	for stop.Err() == nil {
		commit(client, process(name, client.PollFetches(stop).Records()))
	}
}
