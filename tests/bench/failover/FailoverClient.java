// SPDX-License-Identifier: Apache-2.0

import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.stream.Stream;

import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** The Java client. failover_load.py describes its arguments, input and output. */
public class FailoverClient {
    static void produce(Properties settings, String topic, Stream<String[]> operations) {
        var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
        operations.forEach(words -> producer.send(
            new ProducerRecord<>(topic, Integer.valueOf(words[1]), null, words[0]),
            (stored, error) -> System.out.println(error == null ? words[0] : words[0] + " " + error)));
    }

    static boolean tryCommit(KafkaConsumer<String, String> consumer, String topic) {
        try {
            consumer.poll(Duration.ofMillis(10));
            if (consumer.assignment().isEmpty())
                return false;
            consumer.commitSync(Map.of(new TopicPartition(topic, 0), new OffsetAndMetadata(0)));
            return true;
        } catch (KafkaException error) {
            System.err.println(error);
            return false;
        }
    }

    static void commit(Properties settings, String topic, Stream<String[]> operations) {
        var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
        consumer.subscribe(List.of(topic));
        operations.forEach(words -> {
            while (!tryCommit(consumer, topic))
                continue;
            System.out.println(words[0]);
        });
    }

    public static void main(String[] args) {
        var settings = new Properties();
        for (int i = 2; i < args.length; i += 2)
            settings.put(args[i], args[i + 1]);
        var operations = new BufferedReader(new InputStreamReader(System.in)).lines().map(line -> line.split(" "));
        if (args[0].equals("produce"))
            produce(settings, args[1], operations);
        else
            commit(settings, args[1], operations);
    }
}
