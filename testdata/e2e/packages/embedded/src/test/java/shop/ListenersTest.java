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

  @Test
  void anotherListenerHasItsPort() throws Exception {
    int port = freePort();
    var broker = new EmbeddedKafkaKraftBroker(1, 1).brokerProperties(Map.of(
        "listeners", "INTERNAL://localhost:" + port + ",EXTERNAL://localhost:0,CONTROLLER://localhost:0",
        "listener.security.protocol.map", "INTERNAL:PLAINTEXT,EXTERNAL:PLAINTEXT,CONTROLLER:PLAINTEXT"));
    broker.afterPropertiesSet();
    try {
      assertEquals(List.of(port), portsSeenAt(port));
      assertNotEquals("localhost:" + port, broker.getBrokersAsString());
    } finally {
      broker.destroy();
    }
  }
}
