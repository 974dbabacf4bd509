import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.GroupState;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.StreamsConfig;

/**
 * Creates state in Kafka that Seedlog cannot serve, or applies the remedies of `seedlog storage check`.
 *
 * <p>Usage: Obstacles BROKERS STATE_DIR create|remove
 */
public final class Obstacles {
    private static final String SETTING = "max.decompressed.message.bytes";

    private Obstacles() {}

    public static void main(String[] args) throws Exception {
        try (Admin admin = Admin.create(Map.of("bootstrap.servers", args[0], "default.api.timeout.ms", 300_000))) {
            if (args[2].equals("create")) {
                admin.createTopics(List.of(new NewTopic("t", 1, (short) 1).configs(Map.of(SETTING, "1000000")))).all().get();
                runStreams(args[0], args[1], "streams");
                try (var consumer = new KafkaShareConsumer<>(Map.of("bootstrap.servers", args[0], "group.id", "queue"),
                        new StringDeserializer(), new StringDeserializer())) {
                    consumer.subscribe(List.of("t"));
                    while (admin.listGroups().all().get().size() < 2) {
                        consumer.poll(Duration.ofSeconds(2));
                    }
                }
                return;
            }
            while (admin.listGroups().all().get().stream().anyMatch(g -> g.groupState().orElseThrow() != GroupState.EMPTY)) {
                Thread.sleep(1000);
            }
            var delete = new AlterConfigOp(new ConfigEntry(SETTING, ""), AlterConfigOp.OpType.DELETE);
            admin.incrementalAlterConfigs(Map.of(new ConfigResource(ConfigResource.Type.TOPIC, "t"), List.of(delete))).all().get();
            admin.deleteShareGroups(List.of("queue")).all().get();
            runStreams(args[0], args[1], "classic");
        }
    }

    private static void runStreams(String brokers, String stateDir, String protocol) throws InterruptedException {
        var builder = new StreamsBuilder();
        builder.stream("t").foreach((key, value) -> {});
        String serde = "org.apache.kafka.common.serialization.Serdes$StringSerde";
        var settings = new StreamsConfig(Map.of("bootstrap.servers", brokers, "application.id", "app", "group.protocol", protocol,
            "state.dir", stateDir, "default.key.serde", serde, "default.value.serde", serde));
        try (var streams = new KafkaStreams(builder.build(), settings)) {
            streams.start();
            while (streams.state() != KafkaStreams.State.RUNNING) {
                Thread.sleep(200);
            }
        }
    }
}
