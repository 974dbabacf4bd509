package seedlog.spring;

import java.util.Map;
import java.util.Properties;
import kafka.server.BrokerServer;
import kafka.server.ControllerServer;
import seedlog.junit.SeedlogCluster;
import seedlog.junit.SeedlogException;

/** The methods of Kafka's {@code KafkaClusterTestKit} that Spring calls, on a Seedlog cluster. */
public class EmbeddedCluster implements AutoCloseable {
  private final BrokerProperties brokerProperties;
  private final int brokerCount;
  private SeedlogCluster cluster;

  /** Describes a cluster. {@code nodes} is the {@code TestKitNodes} of any version of Kafka. */
  protected EmbeddedCluster(Object nodes, Map<String, Object> properties) {
    brokerProperties = new BrokerProperties(properties);
    brokerCount = brokerCount(nodes);
    cluster = newCluster();
  }

  private SeedlogCluster newCluster() {
    SeedlogCluster stopped = new SeedlogCluster();
    brokerProperties.flags(brokerCount).forEach(stopped::withFlag);
    return stopped;
  }

  /** Uses reflection, because the method's return type differs between Kafka's versions. */
  private static int brokerCount(Object nodes) {
    try {
      return ((Map<?, ?>) nodes.getClass().getMethod("brokerNodes").invoke(nodes)).size();
    } catch (ReflectiveOperationException e) {
      throw new IllegalStateException("seedlog-spring does not know this version of Kafka's test kit", e);
    }
  }

  /** Returns the cluster behind the test kit. */
  public SeedlogCluster seedlog() {
    return cluster;
  }

  /** Has nothing to do, because {@link #startup} formats the nodes' disks, which are in memory. */
  public void format() {}

  /** Starts the nodes, and says which broker runs. It uses no logger, because tests often turn logging off. */
  public void startup() {
    startNodes();
    System.setProperty("seedlog.embedded.version", cluster.version());
    System.err.printf("@EmbeddedKafka runs on Seedlog %s at %s%n%s", cluster.version(), bootstrapServers(), cluster.diagnostics());
  }

  /**
   * Tries the addresses in {@code listeners} first, even where Kafka ignores them, because a test may connect to them. There, a port that
   * is taken must not fail the start: Spring caches application contexts, so the broker of an earlier test class often still has it.
   */
  private void startNodes() {
    try {
      cluster.start();
    } catch (SeedlogException refused) {
      if (!brokerProperties.kafkaIgnoresListeners()) {
        throw refused;
      }
      brokerProperties.useFreePorts();
      cluster = newCluster();
      cluster.start(); // fails again if the addresses were not the cause
      System.err.printf("seedlog-spring takes free ports instead of those in listeners, as this version of Kafka does: %s%n", refused.getMessage());
    }
  }

  /** Has nothing to do, because {@link #startup} returns when the nodes serve. */
  public void waitForReadyBrokers() {}

  /** Returns the value for {@code bootstrap.servers}. */
  public String bootstrapServers() {
    return cluster.bootstrapServers();
  }

  /** Returns the bootstrap servers as a client's properties. */
  public Properties clientProperties() {
    Properties properties = new Properties();
    properties.setProperty("bootstrap.servers", bootstrapServers());
    return properties;
  }

  /** Always fails; see {@link #needsKafka}. */
  public Map<Integer, BrokerServer> brokers() {
    throw needsKafka("brokers()");
  }

  /** Always fails; see {@link #needsKafka}. */
  public Map<Integer, ControllerServer> controllers() {
    throw needsKafka("controllers()");
  }

  /** Returns the error of a method that exposes Kafka's internals. Such a method exists so that the rest of a suite still compiles. */
  public static UnsupportedOperationException needsKafka(String method) {
    return new UnsupportedOperationException(method + " needs Kafka's own server, but @EmbeddedKafka runs on Seedlog: use an admin client");
  }

  @Override
  public void close() {
    cluster.close();
  }
}
