// SPDX-License-Identifier: Apache-2.0

// franz-go, as a program would use it. README.md says what each command does.
package main

import (
	"bufio"
	"context"
	"fmt"
	"log"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func produce(brokers kgo.Opt, topic, codec string) {
	codecs := map[string]kgo.CompressionCodec{
		"none": kgo.NoCompression(), "gzip": kgo.GzipCompression(),
		"snappy": kgo.SnappyCompression(), "lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression(),
	}
	client := must(kgo.NewClient(brokers, kgo.DefaultProduceTopic(topic),
		kgo.ProducerBatchCompression(codecs[codec])))
	defer client.Close()
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		key, value, _ := strings.Cut(lines.Text(), " ")
		client.Produce(context.Background(), kgo.KeyStringRecord(key, value),
			func(r *kgo.Record, err error) {
				must(r, err)
				fmt.Println(r.Partition, r.Offset, string(r.Value))
			})
	}
	if err := client.Flush(context.Background()); err != nil {
		log.Fatal(err)
	}
}

func consume(brokers kgo.Opt, topic, group string) {
	stop, _ := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	client := must(kgo.NewClient(brokers, kgo.ConsumerGroup(group), kgo.ConsumeTopics(topic),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.BlockRebalanceOnPoll()))
	defer client.CloseAllowingRebalance()
	for stop.Err() == nil {
		client.PollFetches(stop).EachRecord(func(r *kgo.Record) {
			fmt.Println(r.Partition, r.Offset, string(r.Key), string(r.Value))
		})
		if err := client.CommitUncommittedOffsets(context.Background()); err != nil {
			log.Print(err)
		}
		client.AllowRebalance()
	}
}

func seek(brokers kgo.Opt, topic, where string) {
	from := kgo.NewOffset()
	if at, isTime := strings.CutPrefix(where, "@"); isTime {
		from = from.AfterMilli(must(strconv.ParseInt(at, 10, 64)))
	} else {
		from = from.At(must(strconv.ParseInt(where, 10, 64)))
	}
	client := must(kgo.NewClient(brokers, kgo.ConsumePartitions(
		map[string]map[int32]kgo.Offset{topic: {0: from}})))
	defer client.Close()
	first := client.PollRecords(context.Background(), 1).Records()[0]
	fmt.Println(first.Offset, string(first.Value))
}

// soon prints what ask says once it is what is wanted: brokers hear of a change one after the other,
// and any of them may be asked.
func soon(word, wanted string, ask func() (string, error)) {
	for deadline := time.Now().Add(10 * time.Second); ; time.Sleep(10 * time.Millisecond) {
		said, err := ask()
		if said == wanted || time.Now().After(deadline) {
			fmt.Println(word, said)
			if err != nil {
				log.Fatal(err)
			}
			return
		}
	}
}

func admin(brokers kgo.Opt, topic, group string) {
	ctx := context.Background()
	client := kadm.NewClient(must(kgo.NewClient(brokers)))
	defer client.Close()
	partitions := func() (string, error) {
		topics, err := client.ListTopics(ctx, topic)
		return strconv.Itoa(len(topics[topic].Partitions)), err
	}
	retention := func() (string, error) {
		configs, err := client.DescribeTopicConfigs(ctx, topic)
		for _, all := range configs {
			for _, c := range all.Configs {
				if c.Key == "retention.ms" {
					return c.MaybeValue(), err
				}
			}
		}
		return "", err
	}
	listed := func() {
		_, is := must(client.ListGroups(ctx))[group]
		fmt.Println("listed", is)
	}

	must(client.CreateTopic(ctx, 2, 1, map[string]*string{"retention.ms": kadm.StringPtr("3600000")}, topic))
	soon("partitions", "2", partitions)
	soon("retention", "3600000", retention)
	must(client.AlterTopicConfigs(ctx, []kadm.AlterConfig{
		{Op: kadm.SetConfig, Name: "retention.ms", Value: kadm.StringPtr("7200000")}}, topic))
	soon("retention", "7200000", retention)
	must(client.UpdatePartitions(ctx, 4, topic))
	soon("partitions", "4", partitions)

	listed()
	fmt.Println("state", must(client.DescribeGroups(ctx, group))[group].State)
	committed := func(word string) {
		sum := int64(0)
		must(client.FetchOffsets(ctx, group)).Each(func(o kadm.OffsetResponse) { sum += o.At })
		fmt.Println(word, sum)
	}
	committed("committed")
	first := kadm.Offsets{}
	first.Add(kadm.Offset{Topic: "t", Partition: 0, At: 7, LeaderEpoch: -1})
	must(client.CommitOffsets(ctx, group, first))
	committed("reset")
	must(client.DeleteGroup(ctx, group))
	listed()
	must(client.DeleteTopic(ctx, topic))
	soon("topic", "false", func() (string, error) {
		topics, err := client.ListTopics(ctx)
		return strconv.FormatBool(topics.Has(topic)), err
	})
}

func main() {
	commands := map[string]func(kgo.Opt, string, string){
		"produce": produce, "consume": consume, "seek": seek, "admin": admin}
	commands[os.Args[1]](kgo.SeedBrokers(strings.Split(os.Args[2], ",")...), os.Args[3], os.Args[4])
}
