// SPDX-License-Identifier: Apache-2.0
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Scanner;
import java.util.StringJoiner;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/**
 * SustainedLoad BROKERS TOPIC: an idempotent producer with keys and lz4, and a consumer in a group.
 *
 * Each input line "RATE SECONDS" runs a load until the consumer has all its records, and prints a line
 * of JSON. Latency counts from the time at which a record was due until the consumer has it. With
 * RATE 0 the producer sends as fast as the consumer receives.
 */
public class SustainedLoad {
    static final int VALUE_BYTES = 1024, VALUES = 8192, BACKLOG_MAX = 100_000;
    static final long PATIENCE_NS = 120_000_000_000L;
    static final AtomicLong received = new AtomicLong();
    static volatile long[] histogram = new long[64 * 64];
    static long sent;

    /** JSON whose names repeat and whose values are random, which lz4 shrinks to about two thirds. */
    static byte[] value(Random random) {
        StringBuilder text = new StringBuilder("00000000{");
        for (int field = 0; text.length() < VALUE_BYTES; field++)
            text.append(String.format("\"field_%d\":\"%x\",", field, random.nextLong()));
        return text.substring(0, VALUE_BYTES).getBytes(StandardCharsets.US_ASCII);
    }

    /** 64 buckets for each power of two. */
    static int bucket(long us) {
        int shift = Math.max(0, 57 - Long.numberOfLeadingZeros(us | 1));
        return shift * 64 + (int) (us >> shift);
    }

    static long highest(int bucket) {
        int shift = Math.max(0, bucket / 64 - 1);
        return ((long) (bucket - shift * 64 + 1) << shift) - 1;
    }

    static void fail(Throwable error) {
        error.printStackTrace();
        Runtime.getRuntime().halt(1);
    }

    static void consume(String brokers, String topic) {
        var consumer = new KafkaConsumer<>(Map.<String, Object>of("bootstrap.servers", brokers,
                "group.id", "load", "auto.offset.reset", "earliest", "receive.buffer.bytes", -1),
                new ByteArrayDeserializer(), new ByteArrayDeserializer());
        for (consumer.subscribe(List.of(topic)); ; ) {
            var records = consumer.poll(Duration.ofSeconds(1));
            long now = System.nanoTime();
            for (var record : records)
                histogram[bucket(Math.max(0, now - ByteBuffer.wrap(record.value()).getLong()) / 1000)]++;
            received.addAndGet(records.count());
        }
    }

    static void awaitBacklog(long most) {
        for (long began = System.nanoTime(); sent - received.get() > most; LockSupport.parkNanos(1_000_000))
            if (System.nanoTime() - began > PATIENCE_NS)
                fail(new IllegalStateException("the consumer gets no records"));
    }

    static String run(KafkaProducer<byte[], byte[]> producer, String topic, byte[][] values, int rate, int seconds) {
        long began = System.nanoTime(), end = began + seconds * 1_000_000_000L, count = 0;
        histogram = new long[histogram.length];
        for (long now = began; now < end; now = System.nanoTime()) {
            long due = rate > 0 ? began + (long) (count * 1e9 / rate) : now;
            if (due > now) {
                LockSupport.parkNanos(Math.max(due - now, 200_000));
                continue;
            }
            awaitBacklog(BACKLOG_MAX);
            byte[] value = values[(int) (sent % VALUES)];
            ByteBuffer.wrap(value).putLong(due); // send copies it
            producer.send(new ProducerRecord<>(topic, ByteBuffer.allocate(8).putLong(sent++).array(), value),
                    (stored, error) -> { if (error != null) fail(error); });
            count++;
        }
        awaitBacklog(0);
        StringJoiner counts = new StringJoiner(", ");
        for (int i = 0; i < histogram.length; i++)
            if (histogram[i] > 0)
                counts.add("\"" + highest(i) + "\": " + histogram[i]);
        return "\"records\": " + count + ", \"bytes\": " + count * VALUE_BYTES + ", \"seconds\": "
                + (System.nanoTime() - began) / 1e9 + ", \"late_histogram\": {" + counts + "}";
    }

    public static void main(String[] arguments) throws Exception {
        Thread.setDefaultUncaughtExceptionHandler((thread, error) -> fail(error));
        Random random = new Random(1);
        byte[][] values = new byte[VALUES][];
        for (int i = 0; i < VALUES; i++)
            values[i] = value(random);
        new Thread(() -> consume(arguments[0], arguments[1])).start();
        var producer = new KafkaProducer<>(Map.<String, Object>of("bootstrap.servers", arguments[0],
                "compression.type", "lz4", "batch.size", 128 * 1024, "buffer.memory", 128 << 20,
                "send.buffer.bytes", -1), new ByteArraySerializer(), new ByteArraySerializer());
        var admin = Admin.create(Map.<String, Object>of("bootstrap.servers", arguments[0]));
        for (Scanner in = new Scanner(System.in); in.hasNext(); ) {
            String figures = run(producer, arguments[1], values, in.nextInt(), in.nextInt());
            var topic = admin.describeTopics(List.of(arguments[1])).allTopicNames().get().get(arguments[1]);
            int inSync = topic.partitions().stream().mapToInt(p -> p.isr().size()).min().orElseThrow();
            System.out.println("{\"in_sync\": " + inSync + ", " + figures + "}");
        }
        Runtime.getRuntime().halt(0);
    }
}
