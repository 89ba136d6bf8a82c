// SPDX-License-Identifier: Apache-2.0
import java.time.Duration;
import java.util.ArrayList;
import java.util.Map;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArraySerializer;
import org.apache.kafka.common.serialization.ByteBufferDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Kafka's own client as a program of README.md. */
public class Ordinary {
    static final int FIRST_WORK_MS = 10_000, WORK_MS = 300;
    static Map<String, Object> settings;
    static String topic;

    static void backlog(String name, int count, byte[] value) throws Exception {
        var producer = new KafkaProducer<>(settings, new StringSerializer(), new ByteArraySerializer());
        var results = new ArrayList<Future<?>>();
        producer.send(new ProducerRecord<>(topic, name + "-0", value)).get();
        System.out.println("connected");
        System.in.read();
        // send() blocks while the buffer is full, and once the client has dropped its metadata.
        System.out.println("queued");
        for (int n = 1; n <= count; n++)
            results.add(producer.send(new ProducerRecord<>(topic, name + "-" + n, value)));
        System.in.read();
        for (var result : results)
            result.get();
        producer.metrics().forEach((key, metric) -> {
            if (key.name().equals("request-size-max") && key.group().equals("producer-metrics"))
                System.out.println(((Double) metric.metricValue()).longValue());
        });
    }

    /** poll() sends the next fetch before it returns. Without a group, no thread reads the response. */
    static Void readSlowly(int count, CountDownLatch started) throws Exception {
        var bytes = new ByteBufferDeserializer();
        try (var consumer = new KafkaConsumer<>(settings, bytes, bytes)) {
            var partitions = consumer.partitionsFor(topic).stream()
                .map(p -> new TopicPartition(topic, p.partition())).toList();
            var next = new long[partitions.size()];
            consumer.assign(partitions);
            consumer.seekToBeginning(partitions);
            started.countDown();
            started.await();
            for (int workMs = FIRST_WORK_MS; count > 0; workMs = WORK_MS) {
                var records = consumer.poll(Duration.ofHours(1));
                for (var record : records)
                    if (record.offset() != next[record.partition()]++)
                        throw new IllegalStateException("unexpected offset " + record.offset());
                count -= records.count();
                Thread.sleep(workMs);
            }
        }
        return null;
    }

    static void slow(int readers, int count) throws Exception {
        var started = new CountDownLatch(readers);
        var threads = Executors.newCachedThreadPool();
        var results = new ArrayList<Future<?>>();
        for (int n = 0; n < readers; n++)
            results.add(threads.submit(() -> readSlowly(count, started)));
        for (var result : results)
            result.get();
    }

    public static void main(String[] args) {
        settings = Map.of("bootstrap.servers", args[1]);
        topic = args[2];
        try {
            if (args[0].equals("backlog"))
                backlog(args[3], Integer.parseInt(args[4]), new byte[Integer.parseInt(args[5])]);
            else
                slow(Integer.parseInt(args[3]), Integer.parseInt(args[4]));
        } catch (Exception e) {
            e.printStackTrace();
            System.exit(1);
        }
        System.exit(0);
    }
}
