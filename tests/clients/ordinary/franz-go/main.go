// SPDX-License-Identifier: Apache-2.0

// franz-go as a program of ../README.md.
package main

import (
	"context"
	"crypto/rand"
	"fmt"
	"log"
	"os"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

type largestProduce struct{ atomic.Int64 }

func (l *largestProduce) OnBrokerWrite(_ kgo.BrokerMetadata, key int16, bytes int, _, _ time.Duration, err error) {
	if key == 0 && err == nil {
		l.Store(max(l.Load(), int64(bytes)))
	}
}

func main() {
	brokers, topic, name := os.Args[2], os.Args[3], os.Args[4]
	count, size := must(strconv.Atoi(os.Args[5])), must(strconv.Atoi(os.Args[6]))
	var largest largestProduce
	ctx := context.Background()
	client := must(kgo.NewClient(kgo.SeedBrokers(brokers), kgo.DefaultProduceTopic(topic),
		kgo.WithHooks(&largest)))
	send := func(n int) {
		value := make([]byte, size)
		rand.Read(value) // the client compresses by default
		client.Produce(ctx, kgo.KeySliceRecord(fmt.Appendf(nil, "%s-%d", name, n), value),
			func(r *kgo.Record, err error) { must(r, err) })
	}

	send(0)
	must(0, client.Flush(ctx))
	fmt.Println("connected")
	fmt.Scanln()
	for n := 1; n <= count; n++ {
		send(n)
	}
	fmt.Println("queued")
	fmt.Scanln()
	must(0, client.Flush(ctx))
	fmt.Println(largest.Load())
}
