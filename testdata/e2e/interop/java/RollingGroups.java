import java.io.IOException;
import java.nio.file.Files;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.BitSet;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.TopicIdPartition;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.serialization.LongDeserializer;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.StreamsConfig;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.processor.api.ContextualProcessor;
import org.apache.kafka.streams.processor.api.Record;

/** The readers of {@link Rolling} that are in a share group or a streams group. */
final class RollingGroups {
    private RollingGroups() {}

    /** Which values of each partition were seen. */
    private static final class Seen {
        private final BitSet[] values = {new BitSet(), new BitSet(), new BitSet()};

        /** Returns how many values from 0 on all partitions have without a gap. */
        synchronized long add(int partition, long value) {
            Rolling.require(value >= 0, "partition " + partition + " delivered an aborted record");
            values[partition].set((int) value);
            return Arrays.stream(values).mapToLong(v -> v.nextClearBit(0)).min().orElseThrow();
        }

        synchronized boolean has(int partition, long value) {
            return value >= 0 && values[partition].get((int) value);
        }
    }

    /** Fails if a record returns after the broker confirmed its acceptance. It makes no progress past a lost record. */
    static final class Share extends Rolling.Member {
        private final Seen delivered = new Seen();
        private final Seen confirmed = new Seen();
        private final KafkaShareConsumer<Long, Long> consumer;

        Share(String brokers, String group) throws ExecutionException, InterruptedException {
            super(group);
            try (Admin admin = Admin.create(Map.of("bootstrap.servers", brokers))) {
                var settings = List.of(set("share.auto.offset.reset", "earliest"), set("share.isolation.level", "read_committed"));
                admin.incrementalAlterConfigs(Map.of(new ConfigResource(ConfigResource.Type.GROUP, group), settings)).all().get();
            }
            consumer = new KafkaShareConsumer<>(Map.of("bootstrap.servers", brokers, "group.id", group), new LongDeserializer(), new LongDeserializer());
        }

        private static AlterConfigOp set(String name, String value) {
            return new AlterConfigOp(new ConfigEntry(name, value), AlterConfigOp.OpType.SET);
        }

        @Override
        public void run() {
            try (consumer) {
                consumer.subscribe(List.of(Rolling.TOPIC));
                while (!finished()) {
                    var records = new ArrayList<ConsumerRecord<Long, Long>>();
                    consumer.poll(Duration.ofSeconds(1)).forEach(records::add);
                    for (var r : records) {
                        Rolling.require(!confirmed.has(r.partition(), r.value()), r + " was delivered again after its acceptance");
                        progress = delivered.add(r.partition(), r.value());
                    }
                    consumer.commitSync().forEach((p, failure) -> {
                        if (failure.isEmpty()) {
                            confirm(p, records);
                        }
                    });
                }
            }
        }

        private void confirm(TopicIdPartition p, List<ConsumerRecord<Long, Long>> records) {
            records.stream().filter(r -> r.partition() == p.partition()).forEach(r -> confirmed.add(r.partition(), r.value()));
        }
    }

    /** Makes no progress past a lost record. */
    static final class Streams extends Rolling.Member {
        private final KafkaStreams streams;

        Streams(String brokers, String group) throws IOException {
            super(group);
            var seen = new Seen();
            var builder = new StreamsBuilder();
            builder.stream(Rolling.TOPIC, Consumed.with(Serdes.Long(), Serdes.Long())).<Void, Void>process(
                () -> new ContextualProcessor<>() {
                    @Override
                    public void process(Record<Long, Long> record) {
                        progress = seen.add(context().recordMetadata().orElseThrow().partition(), record.value());
                    }
                });
            streams = new KafkaStreams(builder.build(), new StreamsConfig(Map.of("bootstrap.servers", brokers, "application.id", group,
                "group.protocol", "streams", "isolation.level", "read_committed", "commit.interval.ms", 1000,
                "state.dir", Files.createTempDirectory("rolling").toString())));
        }

        @Override
        public void run() {
            try (streams) {
                streams.start();
                while (!finished()) {
                    Rolling.require(streams.state().isRunningOrRebalancing(), "the streams client is " + streams.state());
                    LockSupport.parkNanos(200_000_000);
                }
            }
        }
    }
}
