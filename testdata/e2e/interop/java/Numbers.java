import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import org.apache.kafka.common.config.ConfigDef;
import org.apache.kafka.connect.connector.Task;
import org.apache.kafka.connect.data.Schema;
import org.apache.kafka.connect.sink.SinkConnector;
import org.apache.kafka.connect.sink.SinkRecord;
import org.apache.kafka.connect.sink.SinkTask;
import org.apache.kafka.connect.source.SourceConnector;
import org.apache.kafka.connect.source.SourceRecord;
import org.apache.kafka.connect.source.SourceTask;

/** Connectors for the Connect test: a source of the numbers below "count", and a sink that prints its records. */
public final class Numbers {
    private static final String VERSION = "1";

    public static final class Source extends SourceConnector {
        private Map<String, String> config;

        @Override public String version() { return VERSION; }
        @Override public ConfigDef config() { return new ConfigDef(); }
        @Override public Class<? extends Task> taskClass() { return Generator.class; }
        @Override public List<Map<String, String>> taskConfigs(int max) { return List.of(config); }
        @Override public void start(Map<String, String> config) { this.config = config; }
        @Override public void stop() {}
    }

    /** Emits "batch" numbers (500 by default) every 100 ms, so that a node can be killed midway. */
    public static final class Generator extends SourceTask {
        private static final Map<String, String> PARTITION = Map.of("source", "numbers");
        private String topic;
        private long next;
        private long count;
        private int batch;

        @Override public String version() { return VERSION; }
        @Override public void stop() {}

        @Override
        public void start(Map<String, String> config) {
            topic = config.get("topic");
            count = Long.parseLong(config.get("count"));
            batch = Integer.parseInt(config.getOrDefault("batch", "500"));
            Map<String, Object> stored = context.offsetStorageReader().offset(PARTITION);
            next = stored == null ? 0 : (Long) stored.get("next");
        }

        @Override
        public List<SourceRecord> poll() throws InterruptedException {
            Thread.sleep(100);
            List<SourceRecord> records = new ArrayList<>();
            while (next < count && records.size() < batch) {
                String text = Long.toString(next++);
                records.add(new SourceRecord(PARTITION, Map.of("next", next), topic, Schema.STRING_SCHEMA, text, Schema.STRING_SCHEMA, text));
            }
            return records;
        }
    }

    public static final class Sink extends SinkConnector {
        private Map<String, String> config;

        @Override public String version() { return VERSION; }
        @Override public ConfigDef config() { return new ConfigDef(); }
        @Override public Class<? extends Task> taskClass() { return Printer.class; }
        @Override public List<Map<String, String>> taskConfigs(int max) { return Collections.nCopies(max, config); }
        @Override public void start(Map<String, String> config) { this.config = config; }
        @Override public void stop() {}
    }

    public static final class Printer extends SinkTask {
        @Override public String version() { return VERSION; }
        @Override public void start(Map<String, String> config) {}
        @Override public void stop() {}

        @Override
        public void put(Collection<SinkRecord> records) {
            records.forEach(r -> System.out.println(r.kafkaPartition() + " " + r.kafkaOffset() + " " + r.value()));
        }
    }
}
