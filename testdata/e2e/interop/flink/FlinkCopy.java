import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Comparator;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import java.util.Properties;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Stream;
import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.api.common.serialization.SimpleStringSchema;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.connector.base.DeliveryGuarantee;
import org.apache.flink.connector.kafka.sink.KafkaRecordSerializationSchema;
import org.apache.flink.connector.kafka.sink.KafkaSink;
import org.apache.flink.connector.kafka.sink.TransactionNamingStrategy;
import org.apache.flink.connector.kafka.source.KafkaSource;
import org.apache.flink.connector.kafka.source.enumerator.initializer.OffsetsInitializer;
import org.apache.flink.core.execution.JobClient;
import org.apache.flink.core.execution.SavepointFormatType;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;

/**
 * A Flink job that copies the values of one topic to another, exactly once. Flink runs in this process.
 *
 * <p>Usage: FlinkCopy BOOTSTRAP INPUT OUTPUT STATE_DIRECTORY [NAME=VALUE]...
 *
 * <p>The job continues from the newest checkpoint or savepoint in the directory, so the same command restarts it after a
 * kill. The line "stop" on standard input stops it with a savepoint.
 *
 * <p>The setting copy.sink is the sink's uid and transactional ID prefix, and copy.naming is its naming strategy. Settings that
 * start with "producer." go to the sink's producers, and all others to Flink. Unless the brokers allow transactions of an hour,
 * set producer.transaction.timeout.ms.
 */
public class FlinkCopy {
    public static void main(String[] args) throws Exception {
        if (args.length < 4) {
            throw new IllegalArgumentException("usage: FlinkCopy BOOTSTRAP INPUT OUTPUT STATE_DIRECTORY [NAME=VALUE]...");
        }
        Path state = Files.createDirectories(Path.of(args[3]));
        Map<String, String> settings = defaults(state);
        for (int i = 4; i < args.length; i++) {
            String[] pair = args[i].split("=", 2);
            if (pair.length != 2) {
                throw new IllegalArgumentException("expected NAME=VALUE: " + args[i]);
            }
            settings.put(pair[0], pair[1]);
        }

        var env = StreamExecutionEnvironment.getExecutionEnvironment(Configuration.fromMap(settings));
        env.fromSource(source(args[0], args[1]), WatermarkStrategy.noWatermarks(), "source").uid("source")
                .sinkTo(sink(args[0], args[2], settings)).uid(settings.get("copy.sink"));
        JobClient job = env.executeAsync("copy");

        CompletableFuture<?> result = job.getJobExecutionResult();
        Thread commands = new Thread(() -> stopOnRequest(job, state));
        commands.setDaemon(true);
        commands.start();
        result.get();
    }

    static Map<String, String> defaults(Path state) throws IOException {
        Map<String, String> settings = new HashMap<>();
        settings.put("copy.sink", "copy");
        settings.put("copy.naming", TransactionNamingStrategy.DEFAULT.name());
        settings.put("parallelism.default", "2");
        settings.put("execution.checkpointing.interval", "500 ms");
        settings.put("execution.checkpointing.dir", state.toUri().toString());
        settings.put("execution.checkpointing.externalized-checkpoint-retention", "RETAIN_ON_CANCELLATION");
        for (String name : new String[] {"rest.bind-address", "jobmanager.bind-host", "taskmanager.bind-host"}) {
            settings.put(name, "127.0.0.1");
        }
        newestSnapshot(state).ifPresent(path -> settings.put("execution.state-recovery.path", path.toUri().toString()));
        return settings;
    }

    /** Finds the newest checkpoint or savepoint. Flink writes the file _metadata last, so incomplete ones have none. */
    static Optional<Path> newestSnapshot(Path state) throws IOException {
        try (Stream<Path> files = Files.walk(state)) {
            return files.filter(file -> file.endsWith("_metadata")).max(Comparator.comparingLong(file -> file.toFile().lastModified()));
        }
    }

    static KafkaSource<String> source(String bootstrap, String topic) {
        return KafkaSource.<String>builder()
                .setBootstrapServers(bootstrap)
                .setTopics(topic)
                .setGroupId("copy")
                .setProperty("isolation.level", "read_committed")
                .setStartingOffsets(OffsetsInitializer.earliest())
                .setValueOnlyDeserializer(new SimpleStringSchema())
                .build();
    }

    static KafkaSink<String> sink(String bootstrap, String topic, Map<String, String> settings) {
        Properties producer = new Properties();
        settings.forEach((name, value) -> {
            if (name.startsWith("producer.")) {
                producer.put(name.substring("producer.".length()), value);
            }
        });
        return KafkaSink.<String>builder()
                .setBootstrapServers(bootstrap)
                .setKafkaProducerConfig(producer)
                .setDeliveryGuarantee(DeliveryGuarantee.EXACTLY_ONCE)
                .setTransactionalIdPrefix(settings.get("copy.sink"))
                .setTransactionNamingStrategy(TransactionNamingStrategy.valueOf(settings.get("copy.naming")))
                .setRecordSerializer(KafkaRecordSerializationSchema.<String>builder()
                        .setTopic(topic)
                        .setKeySerializationSchema(new SimpleStringSchema()) // spreads each transaction over the partitions
                        .setValueSerializationSchema(new SimpleStringSchema())
                        .build())
                .build();
    }

    static void stopOnRequest(JobClient job, Path state) {
        var input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        if (input.lines().anyMatch("stop"::equals)) {
            job.stopWithSavepoint(false, state.toUri().toString(), SavepointFormatType.CANONICAL).join();
        }
    }
}
