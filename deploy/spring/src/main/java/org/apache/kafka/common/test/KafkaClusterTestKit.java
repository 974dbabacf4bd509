package org.apache.kafka.common.test;

import java.util.HashMap;
import java.util.Map;
import seedlog.spring.EmbeddedCluster;
import seedlog.spring.Installer.Replacement;

/** Stands in for the test kit of Kafka 4, which Spring Boot 4 uses. */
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

    /** Sets a property of every broker. */
    public Builder setConfigProp(String name, Object value) {
      properties.put(name, value);
      return this;
    }

    public KafkaClusterTestKit build() {
      return new KafkaClusterTestKit(nodes, properties);
    }
  }
}
