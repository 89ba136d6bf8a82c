// SPDX-License-Identifier: Apache-2.0

import java.util.Properties;

import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;

/**
 * CountOnce BROKERS FOLDER: counts the values of topic "input", through a repartition topic and a
 * state store. Writes each to "output", with its count appended unless that is 1.
 */
public class CountOnce {
    public static void main(String[] args) {
        var settings = new Properties();
        settings.put("application.id", "copy");
        settings.put("bootstrap.servers", args[0]);
        settings.put("state.dir", args[1]);
        settings.put("processing.guarantee", "exactly_once_v2");
        settings.put("replication.factor", 3);
        settings.put("default.key.serde", Serdes.StringSerde.class);
        settings.put("default.value.serde", Serdes.StringSerde.class);
        settings.put("session.timeout.ms", 6000);
        settings.put("heartbeat.interval.ms", 500);

        var builder = new StreamsBuilder();
        builder.<String, String>stream("input")
            .groupBy((key, value) -> value)
            .count()
            .toStream()
            .mapValues((value, count) -> count == 1 ? value : value + "x" + count)
            .to("output");

        var streams = new KafkaStreams(builder.build(), settings);
        streams.setUncaughtExceptionHandler(error -> {
            error.printStackTrace();
            Runtime.getRuntime().halt(1);
            return null;
        });
        streams.start();
    }
}
