package shop;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotEquals;

import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.common.Node;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledIf;
import org.springframework.kafka.test.EmbeddedKafkaBroker;
import org.springframework.kafka.test.EmbeddedKafkaKraftBroker;

/** Creates the broker as a bean's method would. */
class ListenersTest {
  static int freePort() throws IOException {
    try (var socket = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
      return socket.getLocalPort();
    }
  }

  static List<Integer> portsSeenAt(int port) throws Exception {
    try (Admin admin = Admin.create(Map.<String, Object>of("bootstrap.servers", "localhost:" + port))) {
      return admin.describeCluster().nodes().get().stream().map(Node::port).toList();
    }
  }

  static EmbeddedKafkaBroker brokerWithInternalPort(int port) {
    return new EmbeddedKafkaKraftBroker(1, 1).brokerProperties(Map.of(
        "listeners", "INTERNAL://localhost:" + port + ",EXTERNAL://localhost:0,CONTROLLER://localhost:0",
        "listener.security.protocol.map", "INTERNAL:PLAINTEXT,EXTERNAL:PLAINTEXT,CONTROLLER:PLAINTEXT"));
  }

  /** Seedlog also binds a free port that Kafka ignores. The system property is set by .ci/packages. */
  static boolean bindsListeners() {
    return System.getProperty("broker").equals("seedlog") || !TakenPortTest.kafkaIgnoresListeners();
  }

  @Test
  @EnabledIf("bindsListeners")
  void anotherListenerHasItsPort() throws Exception {
    int port = freePort();
    var broker = brokerWithInternalPort(port);
    broker.afterPropertiesSet();
    try {
      assertEquals(List.of(port), portsSeenAt(port));
      assertNotEquals("localhost:" + port, broker.getBrokersAsString());
    } finally {
      broker.destroy();
    }
  }
}
