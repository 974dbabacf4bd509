package shop;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;

import java.net.ConnectException;
import java.net.Socket;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.springframework.kafka.test.EmbeddedKafkaZKBroker;
import org.springframework.kafka.test.core.BrokerAddress;

/** Only Spring Boot 3 has this broker. */
class ZooKeeperTest {
  final EmbeddedKafkaZKBroker broker = new EmbeddedKafkaZKBroker(1);

  @AfterEach
  void stop() {
    broker.destroy();
    assertNull(System.getProperty("spring.embedded.kafka.brokers"));
    assertNull(System.getProperty("spring.kafka.bootstrap-servers"));
  }

  @Test
  void listenersChooseThePort() throws Exception {
    int port = ListenersTest.freePort();
    broker.brokerProperty("listeners", "PLAINTEXT://localhost:" + port).afterPropertiesSet();
    assertEquals("127.0.0.1:" + port, broker.getBrokersAsString());
    assertEquals(List.of(port), ListenersTest.portsSeenAt(port));
  }

  @Test
  void theBrokerNeedsThePortOfListeners() throws Exception {
    try (var taken = TakenPortTest.takePort()) {
      var clashing = new EmbeddedKafkaZKBroker(1).brokerProperty("listeners", "PLAINTEXT://localhost:" + taken.getLocalPort());
      TakenPortTest.assertNeedsThePort(clashing, new EmbeddedKafkaZKBroker(1).brokerProperty("listeners", "PLAINTEXT://localhost:0"));
    }
  }

  @Test
  void valuesOfKafka3AreAccepted() throws Exception {
    int port = ListenersTest.freePort();
    broker.brokerProperty("log.segment.bytes", 1024);
    broker.brokerProperty("authorizer.class.name", "kafka.security.authorizer.AclAuthorizer");
    broker.brokerProperty("super.users", "User:ANONYMOUS");
    broker.kafkaPorts(port).afterPropertiesSet();
    assertEquals(List.of(port), ListenersTest.portsSeenAt(port));
  }

  @Test
  void brokerReturnsOnItsPort() throws Exception {
    int port = ListenersTest.freePort();
    assertEquals("127.0.0.1:" + port, broker.kafkaPorts(port).getBrokersAsString());
    broker.afterPropertiesSet();
    broker.bounce(new BrokerAddress("localhost", port));
    assertThrows(ConnectException.class, () -> new Socket("localhost", port).close());
    broker.restart(0);
    assertEquals(List.of(port), ListenersTest.portsSeenAt(port));
  }
}
