import java.io.IOException;
import java.util.List;
import java.util.Properties;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.state.BuiltInDslStoreSuppliers;

/**
 * Counts the words of the topic "lines" into the topic "counts" with exactly_once_v2, until its input ends. Every word
 * yields one update. Usage: WordCount BROKERS STATE_DIRECTORY GROUP_PROTOCOL REPLICATION_FACTOR
 */
public final class WordCount {
    public static void main(String[] args) throws IOException {
        Properties config = ClientSettings.load();
        config.put("application.id", "word-count");
        config.put("bootstrap.servers", args[0]);
        config.put("state.dir", args[1]);
        config.put("processing.guarantee", "exactly_once_v2");
        config.put("group.protocol", args[2]);
        config.put("replication.factor", args[3]);
        config.put("num.stream.threads", 2);
        if (args[2].equals("classic")) {
            config.put("session.timeout.ms", 10000);
        }
        config.put("statestore.cache.max.bytes", 0);
        config.put("dsl.store.suppliers.class", BuiltInDslStoreSuppliers.InMemoryDslStoreSuppliers.class);
        config.put("default.key.serde", Serdes.StringSerde.class);
        config.put("default.value.serde", Serdes.StringSerde.class);

        StreamsBuilder builder = new StreamsBuilder();
        builder.<String, String>stream("lines")
            .flatMapValues(line -> List.of(line.split(" ")))
            .groupBy((key, word) -> word)
            .count()
            .toStream()
            .mapValues(count -> Long.toString(count))
            .to("counts");
        try (KafkaStreams streams = new KafkaStreams(builder.build(), config)) {
            streams.setUncaughtExceptionHandler(error -> {
                error.printStackTrace();
                Runtime.getRuntime().halt(1);
                return null;
            });
            streams.start();
            System.in.readAllBytes();
        }
    }
}
