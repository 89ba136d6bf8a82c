// SPDX-License-Identifier: Apache-2.0
// Maven: org.testcontainers:testcontainers-junit-jupiter:2.0.5, org.apache.kafka:kafka-clients:4.4.0,
// org.junit.jupiter:junit-jupiter:5.14.5
import static org.junit.jupiter.api.Assertions.assertEquals;

import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.testcontainers.containers.GenericContainer;
import org.testcontainers.containers.wait.strategy.Wait;
import org.testcontainers.junit.jupiter.Container;
import org.testcontainers.junit.jupiter.Testcontainers;

@Testcontainers
class OrdersTest {
    @Container
    static final GenericContainer<?> leat = new GenericContainer<>("leat:0.19.0")
            .withExposedPorts(9092)
            .waitingFor(Wait.forLogMessage(".*broker.ready.*\\n", 1));

    static String brokers;

    /** Tells the broker where clients connect, and lets groups start at once. */
    @BeforeAll
    static void advertise() throws Exception {
        brokers = leat.getHost() + ":" + leat.getMappedPort(9092);
        var told = leat.execInContainer("leat", "config", "set", "advertise=" + brokers,
                "group.initial.rebalance.delay.ms=0");
        assertEquals(0, told.getExitCode(), told.getStderr());
    }

    @Test
    void anOrderArrives() throws Exception {
        var text = new StringSerializer();
        try (var producer = new KafkaProducer<>(Map.of("bootstrap.servers", brokers), text, text)) {
            producer.send(new ProducerRecord<>("orders", "one coffee")).get();
        }
        var settings = Map.<String, Object>of("bootstrap.servers", brokers, "group.id", "kitchen",
                "auto.offset.reset", "earliest");
        var plain = new StringDeserializer();
        try (var consumer = new KafkaConsumer<>(settings, plain, plain)) {
            consumer.subscribe(List.of("orders"));
            var orders = consumer.poll(Duration.ofSeconds(30));
            assertEquals("one coffee", orders.iterator().next().value());
        }
    }
}
