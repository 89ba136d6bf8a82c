// SPDX-License-Identifier: Apache-2.0

import java.time.Duration;
import java.util.List;
import java.util.Map;

import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Transactions with Kafka's Java client. README.md describes the commands. */
public class Transactions {
    static String brokers;

    static KafkaProducer<String, String> newProducer() {
        var producer = new KafkaProducer<>(Map.of("bootstrap.servers", brokers, "transactional.id", "copy"),
            new StringSerializer(), new StringSerializer());
        producer.initTransactions();
        return producer;
    }

    static KafkaConsumer<String, String> newConsumer(String topic) {
        var consumer = new KafkaConsumer<>(Map.of("bootstrap.servers", brokers, "group.id", "copy",
            "group.protocol", "consumer", "enable.auto.commit", false, "auto.offset.reset", "earliest",
            "isolation.level", "read_committed"), new StringDeserializer(), new StringDeserializer());
        consumer.subscribe(List.of(topic));
        return consumer;
    }

    static void beginWith(KafkaProducer<String, String> producer, String value) throws Exception {
        producer.beginTransaction();
        producer.send(new ProducerRecord<>("output", value)).get();
    }

    static void copy() throws Exception {
        var producer = newProducer();
        var consumer = newConsumer("input");
        while (true) {
            var records = consumer.poll(Duration.ofSeconds(1));
            if (records.isEmpty())
                continue;
            beginWith(producer, "aborted");
            producer.abortTransaction();
            producer.beginTransaction();
            for (var record : records)
                producer.send(new ProducerRecord<>("output", record.key(), record.value()));
            producer.sendOffsetsToTransaction(records.nextOffsets(), consumer.groupMetadata());
            producer.commitTransaction();
        }
    }

    static void fence() throws Exception {
        var old = newProducer();
        beginWith(old, "first");
        old.commitTransaction();
        beginWith(old, "aborted");
        old.abortTransaction();
        beginWith(old, "fenced");
        var successor = newProducer();
        try {
            old.commitTransaction();
        } catch (KafkaException error) {
            System.out.println(error.getClass().getSimpleName());
        }
        beginWith(successor, "last");
        successor.commitTransaction();
        var consumer = newConsumer("output");
        while (true)
            for (var record : consumer.poll(Duration.ofSeconds(1))) {
                System.out.println(record.value());
                if (record.value().equals("last"))
                    return;
            }
    }

    public static void main(String[] args) throws Exception {
        brokers = args[1];
        if (args[0].equals("copy"))
            copy();
        else
            fence();
    }
}
