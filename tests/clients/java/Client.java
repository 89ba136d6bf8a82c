// SPDX-License-Identifier: Apache-2.0

import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutionException;

import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.admin.NewPartitions;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.config.ConfigResource;

/** Kafka's own client, as a program would use it. README.md says what each command does. */
public class Client {
    static Properties properties(String... pairs) {
        Properties p = new Properties();
        for (int i = 0; i < pairs.length; i += 2)
            p.put(pairs[i], pairs[i + 1]);
        return p;
    }

    static void produce(String brokers, String topic, String codec) throws Exception {
        String text = "org.apache.kafka.common.serialization.StringSerializer";
        var lines = new BufferedReader(new InputStreamReader(System.in));
        var failed = new Exception[1];
        try (var producer = new KafkaProducer<String, String>(properties(
                "bootstrap.servers", brokers, "compression.type", codec, "linger.ms", "5",
                "key.serializer", text, "value.serializer", text))) {
            for (String line; (line = lines.readLine()) != null;) {
                String[] words = line.split(" ");
                producer.send(new ProducerRecord<>(topic, words[0], words[1]), (stored, error) -> {
                    if (error != null)
                        failed[0] = error;
                    else
                        System.out.printf("%d %d %s%n", stored.partition(), stored.offset(), words[1]);
                });
            }
        }
        if (failed[0] != null)
            throw failed[0];
    }

    static KafkaConsumer<String, String> consumer(String brokers, String... more) {
        String text = "org.apache.kafka.common.serialization.StringDeserializer";
        var p = properties("bootstrap.servers", brokers, "key.deserializer", text,
                           "value.deserializer", text, "enable.auto.commit", "false");
        p.putAll(properties(more));
        return new KafkaConsumer<>(p);
    }

    static volatile boolean stopped;

    static void stop(Thread worker) {
        stopped = true;
        try {
            worker.join();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    static void consume(String brokers, String topic, String group) {
        var worker = Thread.currentThread();
        Runtime.getRuntime().addShutdownHook(new Thread(() -> stop(worker)));
        try (var consumer = consumer(brokers, "group.id", group, "auto.offset.reset", "earliest")) {
            consumer.subscribe(List.of(topic));
            while (!stopped) {
                for (ConsumerRecord<String, String> r : consumer.poll(Duration.ofMillis(200)))
                    System.out.printf("%d %d %s %s%n", r.partition(), r.offset(), r.key(), r.value());
                consumer.commitSync();
            }
        }
    }

    static void seek(String brokers, String topic, String where) {
        var partition = new TopicPartition(topic, 0);
        try (var consumer = consumer(brokers)) {
            long offset = where.startsWith("@")
                ? consumer.offsetsForTimes(Map.of(partition, Long.parseLong(where.substring(1))))
                          .get(partition).offset()
                : Long.parseLong(where);
            consumer.assign(List.of(partition));
            consumer.seek(partition, offset);
            var records = consumer.poll(Duration.ofSeconds(30));
            var first = records.iterator().next();
            System.out.println(first.offset() + " " + first.value());
        }
    }

    /** Brokers hear of a change one after the other, and any of them may be asked. */
    static void soon(String word, Object wanted, Callable<Object> ask) throws Exception {
        for (long deadline = System.nanoTime() + 50_000_000_000L;; Thread.sleep(10)) {
            Object said;
            try {
                said = ask.call();
            } catch (ExecutionException e) {
                said = e;
            }
            if (said.equals(wanted) || System.nanoTime() > deadline) {
                System.out.println(word + " " + said);
                return;
            }
        }
    }

    static void admin(String brokers, String topic, String group) throws Exception {
        var resource = new ConfigResource(ConfigResource.Type.TOPIC, topic);
        try (var admin = Admin.create(properties("bootstrap.servers", brokers))) {
            admin.createTopics(List.of(new NewTopic(topic, 2, (short) 1)
                .configs(Map.of("retention.ms", "3600000")))).all().get();
            soon("partitions", 2, () -> partitions(admin, topic));
            soon("retention", "3600000", () -> retention(admin, resource));
            admin.incrementalAlterConfigs(Map.of(resource, List.of(new AlterConfigOp(
                new ConfigEntry("retention.ms", "7200000"), AlterConfigOp.OpType.SET)))).all().get();
            soon("retention", "7200000", () -> retention(admin, resource));
            admin.createPartitions(Map.of(topic, NewPartitions.increaseTo(4))).all().get();
            soon("partitions", 4, () -> partitions(admin, topic));

            listed(admin, group);
            System.out.println("state " + admin.describeConsumerGroups(List.of(group)).all().get()
                .get(group).state());
            committed(admin, "committed", group);
            admin.alterConsumerGroupOffsets(group, Map.of(new TopicPartition("t", 0),
                new OffsetAndMetadata(7))).all().get();
            committed(admin, "reset", group);
            admin.deleteConsumerGroups(List.of(group)).all().get();
            listed(admin, group);
            admin.deleteTopics(List.of(topic)).all().get();
            soon("topic", false, () -> admin.listTopics().names().get().contains(topic));
        }
    }

    static int partitions(Admin admin, String topic) throws Exception {
        return admin.describeTopics(List.of(topic)).allTopicNames().get().get(topic).partitions().size();
    }

    static String retention(Admin admin, ConfigResource resource) throws Exception {
        return admin.describeConfigs(List.of(resource)).all().get().get(resource).get("retention.ms")
            .value();
    }

    static void listed(Admin admin, String group) throws Exception {
        System.out.println("listed " + admin.listConsumerGroups().all().get().stream()
            .anyMatch(g -> g.groupId().equals(group)));
    }

    static void committed(Admin admin, String word, String group) throws Exception {
        System.out.println(word + " " + admin.listConsumerGroupOffsets(group)
            .partitionsToOffsetAndMetadata().get().values().stream().mapToLong(o -> o.offset()).sum());
    }

    public static void main(String[] args) throws Exception {
        switch (args[0]) {
        case "produce" -> produce(args[1], args[2], args[3]);
        case "consume" -> consume(args[1], args[2], args[3]);
        case "seek" -> seek(args[1], args[2], args[3]);
        case "admin" -> admin(args[1], args[2], args[3]);
        }
    }
}
