// SPDX-License-Identifier: Apache-2.0

import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.api.common.serialization.SimpleStringSchema;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.connector.base.DeliveryGuarantee;
import org.apache.flink.connector.kafka.sink.KafkaRecordSerializationSchema;
import org.apache.flink.connector.kafka.sink.KafkaSink;
import org.apache.flink.connector.kafka.source.KafkaSource;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;

/** FlinkCopy BROKERS FOLDER [CHECKPOINT]: copies topic "input" to "output", with checkpoints in the folder. */
public class FlinkCopy {
    public static void main(String[] args) throws Exception {
        var settings = new Configuration();
        settings.setString("execution.checkpointing.interval", "500 ms");
        settings.setString("execution.checkpointing.dir", "file://" + args[1]);
        settings.setString("execution.checkpointing.externalized-checkpoint-retention", "RETAIN_ON_CANCELLATION");
        settings.setString("rest.bind-address", "127.0.0.1");
        if (args.length > 2)
            settings.setString("execution.state-recovery.path", "file://" + args[2]);

        var text = new SimpleStringSchema();
        var source = KafkaSource.<String>builder().setBootstrapServers(args[0]).setGroupId("copy")
            .setTopics("input").setValueOnlyDeserializer(text).build();
        var sink = KafkaSink.<String>builder().setBootstrapServers(args[0])
            .setRecordSerializer(KafkaRecordSerializationSchema.<String>builder().setTopic("output")
                .setKeySerializationSchema(text).setValueSerializationSchema(text).build())
            .setDeliveryGuarantee(DeliveryGuarantee.EXACTLY_ONCE).setTransactionalIdPrefix("copy")
            .setProperty("transaction.timeout.ms", "900000").build();

        var flink = StreamExecutionEnvironment.createLocalEnvironment(2, settings);
        flink.fromSource(source, WatermarkStrategy.noWatermarks(), "input").uid("input").sinkTo(sink).uid("output");
        flink.execute();
    }
}
