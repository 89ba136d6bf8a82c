// SPDX-License-Identifier: Apache-2.0

// Transactions with franz-go. ../README.md describes the commands.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

var ctx = context.Background()

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func options(more ...kgo.Opt) []kgo.Opt {
	return append(more, kgo.SeedBrokers(strings.Split(os.Args[2], ",")...), kgo.TransactionalID("copy"),
		kgo.DefaultProduceTopic("output"), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.MetadataMinAge(250*time.Millisecond), kgo.FetchMaxWait(500*time.Millisecond),
		kgo.RetryBackoffFn(func(int) time.Duration { return 250 * time.Millisecond }))
}

func beginWith(client *kgo.Client, value string) {
	check(client.BeginTransaction())
	check(client.ProduceSync(ctx, kgo.StringRecord(value)).FirstErr())
}

func copyTopic() {
	session := must(kgo.NewGroupTransactSession(options(kgo.ConsumerGroup("copy"), kgo.ConsumeTopics("input"),
		kgo.SessionTimeout(3*time.Second), kgo.HeartbeatInterval(300*time.Millisecond))...))
	for {
		beginWith(session.Client(), "aborted")
		check(session.Client().EndTransaction(ctx, kgo.TryAbort))
		var copies []*kgo.Record
		for _, record := range session.PollFetches(ctx).Records() {
			copies = append(copies, kgo.KeySliceRecord(record.Key, record.Value))
		}
		check(session.Begin())
		check(session.ProduceSync(ctx, copies...).FirstErr())
		must(session.End(ctx, kgo.TryCommit))
	}
}

func fence() {
	old := must(kgo.NewClient(options()...))
	beginWith(old, "first")
	check(old.EndTransaction(ctx, kgo.TryCommit))
	beginWith(old, "aborted")
	check(old.EndTransaction(ctx, kgo.TryAbort))
	beginWith(old, "fenced")
	successor := must(kgo.NewClient(options(kgo.ConsumeTopics("output"))...))
	beginWith(successor, "last")
	fmt.Println(old.EndTransaction(ctx, kgo.TryCommit))
	check(successor.EndTransaction(ctx, kgo.TryCommit))
	for value := ""; value != "last"; {
		for _, record := range successor.PollFetches(ctx).Records() {
			value = string(record.Value)
			fmt.Println(value)
		}
	}
}

func main() {
	map[string]func(){"copy": copyTopic, "fence": fence}[os.Args[1]]()
}
