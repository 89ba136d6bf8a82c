// SPDX-License-Identifier: Apache-2.0

// The history test's program for franz-go. ../README.md describes its input and output.
package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

const topic = "history"

var ctx = context.Background()
var input = bufio.NewScanner(os.Stdin)

func exitOnError(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func newClient(options ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(strings.Split(os.Args[2], ",")...),
		kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.WithLogger(kgo.BasicLogger(os.Stderr, kgo.LogLevelWarn, nil)))...)
	exitOnError(err)
	return client
}

// The library returns connection errors and retriable codes once its own retries are used up.
func callWithRetries(call func() error) {
	for err := call(); err != nil; err = call() {
		var code *kerr.Error
		if errors.As(err, &code) && !code.Retriable {
			log.Fatal(err)
		}
		log.Print(err)
		time.Sleep(time.Second)
	}
}

func runTransaction(client *kgo.Client, id string, commit bool, records []*kgo.Record) {
	callWithRetries(client.BeginTransaction)
	err := client.ProduceSync(ctx, records...).FirstErr()
	fmt.Println("flushed")
	input.Scan()
	outcome := "failed"
	if err == nil {
		if err = client.EndTransaction(ctx, kgo.TransactionEndTry(commit)); err == nil {
			fmt.Println("acknowledged", id, -1)
			return
		}
		if !errors.Is(err, kerr.OperationNotAttempted) && !errors.Is(err, kerr.TransactionAbortable) {
			outcome = "unknown"
		}
	}
	callWithRetries(func() error { return client.EndTransaction(ctx, kgo.TryAbort) })
	fmt.Println(outcome, id, err)
}

func runOperations(client *kgo.Client) {
	for input.Scan() {
		words := strings.Fields(input.Text())
		kind, id := words[0], words[1]
		var records []*kgo.Record
		for index, word := range words[2:] {
			partition, err := strconv.Atoi(word)
			exitOnError(err)
			records = append(records, &kgo.Record{Topic: topic, Partition: int32(partition),
				Value: fmt.Appendf(nil, "%s/%d", id, index)})
		}
		if kind == "send" {
			client.Produce(ctx, records[0], func(record *kgo.Record, err error) {
				if err != nil {
					fmt.Println("unknown", id, err)
				} else {
					fmt.Println("acknowledged", id, record.Offset)
				}
			})
		} else {
			runTransaction(client, id, kind == "commit", records)
		}
	}
}

func readRecords(group string) {
	client := newClient(kgo.ConsumerGroup(group), kgo.ConsumeTopics(topic),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.OnPartitionsAssigned(func(_ context.Context, _ *kgo.Client, assigned map[string][]int32) {
			for _, partition := range assigned[topic] {
				fmt.Println("assigned", partition)
			}
		}))
	for {
		fetches := client.PollFetches(ctx)
		fetches.EachError(func(_ string, _ int32, err error) { fmt.Println("error", err) })
		fetches.EachRecord(func(r *kgo.Record) { fmt.Println("record", r.Partition, r.Offset, string(r.Value)) })
	}
}

func main() {
	switch role, name := os.Args[1], os.Args[3]; role {
	case "plain":
		runOperations(newClient())
	case "transactional":
		runOperations(newClient(kgo.TransactionalID(name)))
	default:
		readRecords(name)
	}
}
