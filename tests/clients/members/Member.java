// SPDX-License-Identifier: Apache-2.0

import java.io.FileDescriptor;
import java.io.FileOutputStream;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Collection;
import java.util.List;
import java.util.Properties;
import java.util.concurrent.CountDownLatch;

import org.apache.kafka.clients.consumer.CommitFailedException;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.CooperativeStickyAssignor;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.RangeAssignor;
import org.apache.kafka.clients.consumer.SubscriptionPattern;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.RebalanceInProgressException;
import org.apache.kafka.common.serialization.StringDeserializer;

/** A group member with the Java client. README.md describes the arguments and the output. */
public class Member implements ConsumerRebalanceListener {
    static final FileOutputStream out = new FileOutputStream(FileDescriptor.out);
    static volatile boolean stopped;
    final String name;

    Member(String name) {
        this.name = name;
    }

    void emit(String line) {
        try {
            out.write((name + " " + line + "\n").getBytes(StandardCharsets.UTF_8));
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    void report(String event, Collection<TopicPartition> partitions) {
        for (var p : partitions)
            emit(event + " " + p.topic() + " " + p.partition());
    }

    @Override
    public void onPartitionsAssigned(Collection<TopicPartition> partitions) {
        report("assigned", partitions);
    }

    @Override
    public void onPartitionsRevoked(Collection<TopicPartition> partitions) {
        report("revoked", partitions);
    }

    @Override
    public void onPartitionsLost(Collection<TopicPartition> partitions) {
        report("lost", partitions);
    }

    void consume(Properties config, String subscription) {
        try (var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
            if (subscription.startsWith("^"))
                consumer.subscribe(new SubscriptionPattern(subscription), this);
            else
                consumer.subscribe(List.of(subscription.split(",")), this);
            while (!stopped) {
                var records = consumer.poll(Duration.ofMillis(100));
                for (var r : records)
                    emit("record " + r.topic() + " " + r.partition() + " " + r.offset());
                try {
                    if (!records.isEmpty())
                        consumer.commitSync(records.nextOffsets());
                } catch (CommitFailedException | RebalanceInProgressException e) {
                    System.err.println(e);
                }
            }
        }
    }

    public static void main(String[] args) {
        String name = args[2], protocol = args[4], assignor = args[5], instance = args[6];
        var config = new Properties();
        config.put("bootstrap.servers", args[0]);
        config.put("group.id", args[1]);
        config.put("client.id", name);
        config.put("group.protocol", protocol);
        config.put("auto.offset.reset", "earliest");
        config.put("enable.auto.commit", String.valueOf(name.equals("auto")));
        if (protocol.equals("consumer")) {
            config.put("group.remote.assignor", assignor);
        } else {
            config.put("heartbeat.interval.ms", "200");
            config.put("partition.assignment.strategy", List.of(
                assignor.equals("range") ? RangeAssignor.class : CooperativeStickyAssignor.class));
        }
        if (!instance.isEmpty())
            config.put("group.instance.id", instance);

        var closed = new CountDownLatch(1);
        Runtime.getRuntime().addShutdownHook(new Thread(() -> {
            stopped = true;
            try {
                closed.await();
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
            }
        }));
        try {
            new Member(name).consume(config, args[3]);
        } catch (RuntimeException e) {
            e.printStackTrace();
            Runtime.getRuntime().halt(1); // SIGTERM's exit status would hide a failure to close
        }
        closed.countDown();
    }
}
