package shop;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import java.net.InetAddress;
import java.net.ServerSocket;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.DisabledIf;
import org.junit.jupiter.api.condition.EnabledIf;
import org.springframework.kafka.test.EmbeddedKafkaBroker;
import org.springframework.kafka.test.EmbeddedKafkaKraftBroker;

/** A socket holds the port in listeners, as the broker of a cached application context would. */
class TakenPortTest {
  /** Reports whether Kafka is older than 3.9, which has added this class. */
  static boolean kafkaIgnoresListeners() {
    return TakenPortTest.class.getResource("/org/apache/kafka/server/config/AbstractKafkaConfig.class") == null;
  }

  static ServerSocket takePort() throws Exception {
    return new ServerSocket(0, 1, InetAddress.getLoopbackAddress());
  }

  /** Checks that the broker does not start, and that the same broker with a free port does. */
  static void assertNeedsThePort(EmbeddedKafkaBroker clashing, EmbeddedKafkaBroker other) {
    assertThrows(Exception.class, clashing::afterPropertiesSet);
    other.afterPropertiesSet();
    other.destroy();
  }

  @Test
  @EnabledIf("kafkaIgnoresListeners")
  void theBrokerTakesAnotherPort() throws Exception {
    try (var taken = takePort()) {
      int port = taken.getLocalPort();
      var broker = new EmbeddedKafkaKraftBroker(1, 1).brokerProperties(Map.of("listeners", "PLAINTEXT://localhost:" + port, "port", "" + port));
      broker.afterPropertiesSet();
      try {
        int own = Integer.parseInt(broker.getBrokersAsString().split(":")[1]);
        assertNotEquals(port, own);
        assertEquals(List.of(own), ListenersTest.portsSeenAt(own));
      } finally {
        broker.destroy();
      }
    }
  }

  @Test
  @DisabledIf("kafkaIgnoresListeners")
  void theBrokerNeedsThePort() throws Exception {
    try (var taken = takePort()) {
      assertNeedsThePort(ListenersTest.brokerWithInternalPort(taken.getLocalPort()), ListenersTest.brokerWithInternalPort(0));
    }
  }
}
