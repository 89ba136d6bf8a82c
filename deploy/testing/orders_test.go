// SPDX-License-Identifier: Apache-2.0
// go get github.com/testcontainers/testcontainers-go github.com/twmb/franz-go
package orders

import (
	"context"
	"io"
	"testing"
	"time"

	"github.com/testcontainers/testcontainers-go"
	"github.com/testcontainers/testcontainers-go/exec"
	"github.com/twmb/franz-go/pkg/kgo"
)

func startLeat(ctx context.Context, t *testing.T) string {
	leat, err := testcontainers.Run(ctx, "leat:0.19.0", testcontainers.WithExposedPorts("9092/tcp"))
	testcontainers.CleanupContainer(t, leat)
	if err != nil {
		t.Fatal(err)
	}
	address, err := leat.PortEndpoint(ctx, "9092/tcp", "")
	if err != nil {
		t.Fatal(err)
	}
	// Waits for the broker, tells it where clients connect, and lets groups start at once.
	code, output, err := leat.Exec(ctx, []string{"leat", "config", "set", "advertise=" + address,
		"group.initial.rebalance.delay.ms=0"}, exec.Multiplexed())
	if err != nil {
		t.Fatal(err)
	}
	if said, _ := io.ReadAll(output); code != 0 {
		t.Fatalf("%s", said)
	}
	return address
}

func TestAnOrderArrives(t *testing.T) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	client, err := kgo.NewClient(kgo.SeedBrokers(startLeat(ctx, t)), kgo.AllowAutoTopicCreation(),
		kgo.ConsumeTopics("orders"), kgo.ConsumerGroup("kitchen"))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()

	order := kgo.Record{Topic: "orders", Value: []byte("one coffee")}
	if err := client.ProduceSync(ctx, &order).FirstErr(); err != nil {
		t.Fatal(err)
	}
	fetches := client.PollFetches(ctx)
	if err := fetches.Err(); err != nil {
		t.Fatal(err)
	}
	if got := string(fetches.Records()[0].Value); got != "one coffee" {
		t.Fatalf("got %q", got)
	}
}
