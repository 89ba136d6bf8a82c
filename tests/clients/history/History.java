// SPDX-License-Identifier: Apache-2.0

import java.time.Duration;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Scanner;

import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.TimeoutException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** The history test's program for the Java client. README.md describes its input and output. */
public class History {
    static final String TOPIC = "history";
    static final Scanner input = new Scanner(System.in);

    static ProducerRecord<String, String> recordOf(String[] words, int index) {
        return new ProducerRecord<>(TOPIC, Integer.valueOf(words[2 + index]), null, words[1] + "/" + index);
    }

    static void writePlain(String brokers) {
        var producer = new KafkaProducer<>(Map.of("bootstrap.servers", brokers),
            new StringSerializer(), new StringSerializer());
        while (input.hasNextLine()) {
            var words = input.nextLine().split(" ");
            producer.send(recordOf(words, 0), (stored, error) -> System.out.println(error == null
                ? "acknowledged " + words[1] + " " + stored.offset() : "unknown " + words[1] + " " + error));
        }
    }

    static void callWithRetries(Runnable call) {
        while (true) {
            try {
                call.run();
                return;
            } catch (TimeoutException error) {
                System.err.println(error);
            }
        }
    }

    static void sendAndAwaitEnd(KafkaProducer<String, String> producer, String[] words) {
        try {
            for (int index = 0; index < words.length - 2; index++)
                producer.send(recordOf(words, index));
            producer.flush();
        } finally {
            System.out.println("flushed");
            input.nextLine();
        }
    }

    static void writeTransactions(String brokers, String id) {
        var producer = new KafkaProducer<>(Map.of("bootstrap.servers", brokers, "transactional.id", id),
            new StringSerializer(), new StringSerializer());
        callWithRetries(producer::initTransactions);
        while (input.hasNextLine()) {
            var words = input.nextLine().split(" ");
            producer.beginTransaction();
            try {
                sendAndAwaitEnd(producer, words);
                callWithRetries(words[0].equals("commit") ? producer::commitTransaction : producer::abortTransaction);
                System.out.println("acknowledged " + words[1] + " -1");
            } catch (KafkaException error) {
                System.err.println(error);
                callWithRetries(producer::abortTransaction); // throws after a fatal error
                System.out.println("failed " + words[1] + " " + error + ", caused by " + error.getCause());
            }
        }
    }

    static void readRecords(String brokers, String group) {
        var consumer = new KafkaConsumer<>(Map.of("bootstrap.servers", brokers, "group.id", group,
            "auto.offset.reset", "earliest", "isolation.level", "read_committed"),
            new StringDeserializer(), new StringDeserializer());
        consumer.subscribe(List.of(TOPIC), new ConsumerRebalanceListener() {
            @Override
            public void onPartitionsAssigned(Collection<TopicPartition> assigned) {
                assigned.forEach(each -> System.out.println("assigned " + each.partition()));
            }

            @Override
            public void onPartitionsRevoked(Collection<TopicPartition> revoked) {}
        });
        while (true)
            for (var record : consumer.poll(Duration.ofSeconds(1)))
                System.out.println("record " + record.partition() + " " + record.offset() + " " + record.value());
    }

    public static void main(String[] args) {
        switch (args[0]) {
            case "plain" -> writePlain(args[1]);
            case "transactional" -> writeTransactions(args[1], args[2]);
            default -> readRecords(args[1], args[2]);
        }
    }
}
