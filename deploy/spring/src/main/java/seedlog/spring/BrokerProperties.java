package seedlog.spring;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collection;
import java.util.Comparator;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.Collectors;

/** Translates the properties of an embedded Kafka broker to the flags of {@code seedlog fixture}. */
public final class BrokerProperties {
  /** Has a port for each node. Only the stand-in for the broker with ZooKeeper sets it, because Spring ignores {@code ports} with KRaft. */
  public static final String PORTS = "seedlog.ports";

  private static final int KAFKA_3_MIN_SEGMENT_BYTES = 14;
  private static final int MIN_SEGMENT_BYTES = 1 << 20;
  // This class is new in Kafka 3.9. A version number would not do, because vendors give their builds other numbers.
  private static final boolean BEFORE_KAFKA_3_9 = BrokerProperties.class.getResource("/org/apache/kafka/server/config/AbstractKafkaConfig.class") == null;

  private final Map<String, String> settings = new TreeMap<>();
  private final List<String> ports;
  private final List<String> controllerNames;
  private final String bootstrapName; // the listener whose address Spring gives to clients
  private List<String> listeners;

  BrokerProperties(Map<String, Object> properties) {
    // These are Kafka's defaults. The fixture's own grow with the number of nodes.
    settings.put("default.replication.factor", "1");
    settings.put("min.insync.replicas", "1");
    properties.forEach((name, value) -> settings.put(name, textOf(value)));

    ports = split(settings.remove(PORTS));
    bootstrapName = ports.isEmpty() ? "EXTERNAL" : "PLAINTEXT";
    settings.putIfAbsent("controller.listener.names", "CONTROLLER");
    controllerNames = split(settings.remove("controller.listener.names").toUpperCase(Locale.ROOT));
    listeners = forClients(settings.remove("listeners"));
    settings.computeIfPresent("advertised.listeners", (name, value) -> String.join(",", forClients(value)));
  }

  /**
   * Reports whether {@code listeners} has an address that Kafka would not bind. Before Kafka 3.9, the test kit for KRaft replaces that
   * property. It keeps {@code advertised.listeners}, so a port there must stay this cluster's, or clients would be sent to another one.
   */
  boolean kafkaIgnoresListeners() {
    boolean kraft = ports.isEmpty();
    boolean advertisesPort = split(settings.get("advertised.listeners")).stream().anyMatch(listener -> !listener.endsWith(":0"));
    return kraft && BEFORE_KAFKA_3_9 && !listeners.isEmpty() && !advertisesPort;
  }

  /** Gives each listener a free port on localhost. The names stay, because security settings refer to them. */
  void useFreePorts() {
    listeners = listeners.stream().map(listener -> nameOf(listener) + "://localhost:0").toList();
  }

  List<String> flags(int nodes) {
    if (nodes < 1) {
      throw new IllegalArgumentException("the number of brokers must be at least 1, not " + nodes);
    }

    // Kafka numbers its nodes from 0, and ignores unknown settings such as port.
    List<String> flags = new ArrayList<>(List.of("--first-node-id=0", "--lenient"));
    for (int node = 0; node < nodes; node++) {
      flags.add("--listeners=" + listenersOf(node));
    }
    settings.forEach((name, value) -> flags.add(name.equals("seedlog.memory.mb") ? "--memory-mb=" + value : "--set=" + name + "=" + value));
    return flags;
  }

  private String listenersOf(int node) {
    if (listeners.isEmpty()) {
      return bootstrapName + "://localhost:" + (ports.isEmpty() ? "0" : ports.get(node));
    }
    // All nodes get the same property, but only one can have its ports.
    return listeners.stream().map(listener -> node == 0 ? listener : listener.replaceFirst(":\\d+$", ":0")).collect(Collectors.joining(","));
  }

  /** Leaves out the controllers' listeners, which the fixture chooses. The bootstrap listener comes first, where the fixture expects it. */
  private List<String> forClients(String all) {
    return split(all).stream()
        .filter(listener -> !controllerNames.contains(nameOf(listener)))
        .sorted(Comparator.comparing(listener -> !nameOf(listener).equals(bootstrapName)))
        .toList();
  }

  private static String nameOf(String listener) {
    return listener.split("://", 2)[0].toUpperCase(Locale.ROOT);
  }

  private static List<String> split(String list) {
    return list == null ? List.of() : Arrays.stream(list.split(",")).map(String::trim).filter(item -> !item.isEmpty()).toList();
  }

  /** Replaces a value that Kafka 3 accepts, and that Kafka 4 and Seedlog refuse. */
  public static Object fromKafka3(String name, Object value) {
    String text = textOf(value).trim();
    if (name.equals("authorizer.class.name") && text.equals("kafka.security.authorizer.AclAuthorizer")) {
      return "org.apache.kafka.metadata.authorizer.StandardAuthorizer";
    }
    if (name.equals("log.segment.bytes") && text.matches("\\d{1,9}")) {
      int bytes = Integer.parseInt(text);
      if (bytes >= KAFKA_3_MIN_SEGMENT_BYTES && bytes < MIN_SEGMENT_BYTES) {
        System.err.printf("seedlog-spring raises %s from %d to %d, which is Seedlog's minimum%n", name, bytes, MIN_SEGMENT_BYTES);
        return MIN_SEGMENT_BYTES;
      }
    }
    return value;
  }

  /** Returns the text of a value. Besides text and numbers, Kafka takes a list or a class. */
  public static String textOf(Object value) {
    if (value instanceof Collection<?> items) {
      return items.stream().map(BrokerProperties::textOf).collect(Collectors.joining(","));
    }
    return value instanceof Class<?> type ? type.getName() : value.toString();
  }
}
