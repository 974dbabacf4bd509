import java.util.Map;
import java.util.TreeMap;
import org.apache.kafka.common.config.ConfigDef;
import org.apache.kafka.common.config.ConfigException;
import org.apache.kafka.server.config.AbstractKafkaConfig;
import org.apache.kafka.server.config.DynamicBrokerConfig;
import org.apache.kafka.server.config.DynamicConfig;
import org.apache.kafka.server.config.ServerTopicConfigSynonyms;
import org.apache.kafka.storage.internals.log.LogConfig;

/**
 * Prints Kafka's broker and topic settings. To regenerate the golden file:
 *
 * <pre>java -cp "$KAFKA_LIBS/*" DumpSettings.java &gt; kafka-4.4-settings.tsv</pre>
 */
public final class DumpSettings {
    /** Values tried on every setting. The last column has y for each that Kafka accepts. */
    private static final String[] PROBES = {"", "0", "-1", "-2", "1", "0.5", "2147483648", "TRUE", "x", "x,,y", "*", "0:1", "delete,delete"};

    private DumpSettings() {}

    public static void main(String[] args) {
        System.out.println("scope\tname\ttype\tdefault\tvalidator\tbroker setting\tvisibility\tupdate mode\taccepts " + String.join("|", PROBES));
        Map<String, ConfigDef.ConfigKey> brokerKeys = new TreeMap<>(DynamicConfig.Broker.configKeys());
        brokerKeys.putAll(AbstractKafkaConfig.CONFIG_DEF.configKeys());
        print("broker", brokerKeys, Map.of());
        print("topic", LogConfig.configKeys(), ServerTopicConfigSynonyms.TOPIC_CONFIG_SYNONYMS);
    }

    private static void print(String scope, Map<String, ConfigDef.ConfigKey> keys, Map<String, String> synonyms) {
        for (ConfigDef.ConfigKey key : new TreeMap<>(keys).values()) {
            String value = key.hasDefault() ? ConfigDef.convertToString(key.defaultValue, key.type) : "required";
            String validator = key.validator == null ? "" : key.validator.toString();
            System.out.println(String.join("\t", scope, key.name, key.type.name(), value,
                    validator, synonyms.getOrDefault(key.name, ""), key.internalConfig ? "internal" : "public",
                    DynamicBrokerConfig.dynamicConfigUpdateModes().getOrDefault(key.name, ""), probe(key)));
        }
    }

    private static String probe(ConfigDef.ConfigKey key) {
        StringBuilder accepted = new StringBuilder();
        for (String value : PROBES) {
            try {
                new ConfigDef().define(key.name, key.type, key.defaultValue, key.validator, key.importance, "").parse(Map.of(key.name, value));
                accepted.append('y');
            } catch (ConfigException e) {
                accepted.append('n');
            }
        }
        return accepted.toString();
    }
}
