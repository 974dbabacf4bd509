package seedlog.junit;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.time.Duration;
import java.time.Instant;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ExecutionException;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.function.Executable;

/** Tests the options and calls with which a cluster replaces a container. */
class ClientsTest {
  @RegisterExtension
  final SeedlogCluster cluster = new SeedlogCluster();

  private void send(Login login) throws Exception {
    try (var producer = new KafkaProducer<>(cluster.clientProperties(login), new StringSerializer(), new StringSerializer())) {
      producer.send(new ProducerRecord<>("orders", "a book")).get();
    }
  }

  private static void assertFails(Class<? extends Throwable> type, String text, Executable call) {
    String message = assertThrows(type, call).getMessage();
    assertTrue(message.contains(text), message);
  }

  @Test
  void clientLogsInWithPasswordOrCertificateAndAclsLimitIt() throws Exception {
    Acl mayWrite = Acl.allow("User:shop", "write").onTopic("ord").prefixed();
    cluster.withUser("admin", "a \\ \"b\"").withSuperUsers("admin").withSecurityProtocols("SASL_SSL", "SSL").withAcls(mayWrite);
    cluster.createTopic("orders");
    cluster.createUser("shop", "s");
    send(Login.of("shop").mechanism("SCRAM-SHA-256"));
    send(Login.of("shop").securityProtocol("SSL"));

    Acl mayNotWrite = Acl.deny("User:shop", "write").onTopic("orders");
    cluster.addAcls(mayNotWrite);
    assertFails(ExecutionException.class, "TopicAuthorization", () -> send(Login.of("shop")));
    send(Login.byDefault());
    cluster.removeAcls(mayNotWrite);
    send(Login.of("shop"));
    assertEquals(4, cluster.consume("orders").size());
  }

  @Test
  void springGetsThePropertiesByItsNames() {
    Map<String, Object> properties = new HashMap<>();
    cluster.withTls().withUser("shop", "s").withSchemaRegistry().registerSpringProperties((name, value) -> properties.put(name, value.get()));
    assertEquals(cluster.bootstrapServers(), properties.get("spring.kafka.bootstrap-servers"));
    assertEquals("SASL_SSL", properties.get("spring.kafka.security.protocol"));
    assertEquals("PLAIN", properties.get("spring.kafka.properties.sasl.mechanism"));
    assertEquals(cluster.schemaRegistryUrl(), properties.get("spring.kafka.properties.schema.registry.url"));
  }

  @Test
  void clusterHasTheChosenAddressAndSurvivesAnOutage() {
    int port = Integer.parseInt(cluster.bootstrapServers().split(":")[1]); // it stays reserved while its node is down
    cluster.startOutage(true);
    try (var chosen = new SeedlogCluster().withPort(port).withFirstNodeId(0).withAdvertisedHost("localhost").withBindAddress("127.0.0.1").start()) {
      assertEquals("localhost:" + port, chosen.bootstrapServers());
      chosen.produce("orders", null, "a book");
      chosen.startOutage();
      assertFails(SeedlogException.class, "no node is available", () -> chosen.produce("orders", null, "a pen"));
      chosen.endOutage();
      assertEquals(0, chosen.leader("orders", 0));
    }
  }

  @Test
  void recordsAreWrittenAndRead() {
    cluster.createTopic("orders", 2, 1, Map.of("retention.ms", -1));
    Message message = Message.of(new byte[] {-1}).key("order 1").header("a", "1").header("a", "2").partition(1).timestamp(Instant.ofEpochMilli(7));
    assertEquals(List.of(new Position(1, 0), new Position(1, 1)), cluster.produce("orders", List.of(message, Message.tombstone("k").partition(1))));
    List<StoredRecord> records = cluster.consume("orders", 2);
    assertArrayEquals(new byte[] {-1}, records.get(0).valueBytes());
    assertEquals(List.of("order 1", "2", Instant.ofEpochMilli(7)), List.of(records.get(0).key(), records.get(0).header("a"), records.get(0).timestamp()));
    assertNull(records.get(1).value());
    assertFails(SeedlogException.class, "without a schema registry", () -> cluster.produce("orders", message.valueSchema("ids")));
    assertFails(SeedlogException.class, "without a schema registry", () -> cluster.consume(Reading.of("orders").decodeValues()));

    cluster.produce("large", Collections.nCopies(200, Message.of(new byte[10_000]))); // more than one request holds
    assertEquals(10, cluster.consume(Reading.of("large").partition(0).offset(190)).size());
    assertFails(SeedlogException.class, "200 of the 201", () -> cluster.consume(Reading.of("large").count(201).timeout(Duration.ZERO)));
  }

  @Test
  void testWaitsForItsConsumer() {
    cluster.produce("orders", "order 1", "a book");
    Map<String, Object> properties = cluster.clientProperties();
    properties.putAll(Map.of("group.id", "billing", "auto.offset.reset", "earliest", "enable.auto.commit", false));
    try (var consumer = new KafkaConsumer<>(properties, new StringDeserializer(), new StringDeserializer())) {
      consumer.subscribe(List.of("orders"));
      assertEquals(1, consumer.poll(Duration.ofMinutes(2)).count());
      assertFails(SeedlogException.class, "no offset", () -> cluster.waitUntilCaughtUp("billing", Duration.ZERO));

      consumer.commitSync();
      cluster.waitUntilAssigned("billing", 1, "orders");
      cluster.waitUntilCaughtUp("billing");
    }
  }
}
