package kafka.testkit;

import java.util.HashMap;
import java.util.Map;
import seedlog.spring.BrokerProperties;
import seedlog.spring.EmbeddedCluster;
import seedlog.spring.Installer.Replacement;

/** Stands in for the test kit of Kafka 3, which Spring Boot 3 uses. */
@Replacement
public class KafkaClusterTestKit extends EmbeddedCluster {
  KafkaClusterTestKit(TestKitNodes nodes, Map<String, Object> properties) {
    super(nodes, properties);
  }

  /** Collects the brokers' properties. */
  @Replacement
  public static class Builder {
    private final TestKitNodes nodes;
    private final Map<String, Object> properties = new HashMap<>();

    public Builder(TestKitNodes nodes) {
      this.nodes = nodes;
    }

    /** Has the signature from before Kafka 3.9. */
    public Builder setConfigProp(String name, String value) {
      return setConfigProp(name, (Object) value);
    }

    /** Sets a property of every broker. */
    public Builder setConfigProp(String name, Object value) {
      properties.put(name, BrokerProperties.fromKafka3(name, value));
      return this;
    }

    public KafkaClusterTestKit build() {
      return new KafkaClusterTestKit(nodes, properties);
    }
  }
}
