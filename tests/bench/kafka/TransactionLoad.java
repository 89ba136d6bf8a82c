// SPDX-License-Identifier: Apache-2.0
import java.util.HashMap;
import java.util.Map;
import java.util.Scanner;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/**
 * Runs a load for each input line "BROKERS TOPIC TRANSACTION_MS SECONDS", and prints its records per
 * second. With TRANSACTION_MS 0 a transaction has one record; with -1 there are no transactions.
 */
public class TransactionLoad {
    static final byte[] VALUE = new byte[1024];

    static long sendFor(KafkaProducer<byte[], byte[]> producer, String topic, long ms) {
        long end = System.nanoTime() + ms * 1_000_000, count = 0;
        do {
            producer.send(new ProducerRecord<>(topic, VALUE), (stored, error) -> {
                if (error != null) {
                    error.printStackTrace();
                    System.exit(1);
                }
            });
            count++;
        } while (System.nanoTime() < end);
        return count;
    }

    static double measure(KafkaProducer<byte[], byte[]> producer, String topic, int transactionMs, int seconds) {
        long began = System.nanoTime(), count = 0;
        do {
            if (transactionMs < 0) {
                count += sendFor(producer, topic, seconds * 1000L);
                producer.flush();
            } else {
                producer.beginTransaction();
                count += sendFor(producer, topic, transactionMs);
                producer.flush();
                producer.commitTransaction();
            }
        } while (System.nanoTime() - began < seconds * 1e9);
        return count * 1e9 / (System.nanoTime() - began);
    }

    public static void main(String[] arguments) {
        for (Scanner in = new Scanner(System.in); in.hasNext(); ) {
            Map<String, Object> settings = new HashMap<>(Map.of("bootstrap.servers", in.next()));
            String topic = in.next();
            int transactionMs = in.nextInt(), seconds = in.nextInt();
            settings.put("buffer.memory", 1 << 20); // flushing the default 32 MiB takes longer than a transaction
            if (transactionMs >= 0)
                settings.put("transactional.id", "java");
            try (var producer = new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer())) {
                if (transactionMs >= 0)
                    producer.initTransactions();
                measure(producer, topic, transactionMs, 0); // fetches metadata
                System.out.println("rate " + measure(producer, topic, transactionMs, seconds));
            }
        }
    }
}
