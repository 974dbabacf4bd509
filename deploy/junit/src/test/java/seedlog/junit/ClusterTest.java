package seedlog.junit;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTimeoutPreemptively;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import java.util.function.IntConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.function.Executable;

class ClusterTest {
  @RegisterExtension
  final SeedlogCluster cluster = new SeedlogCluster();

  private long send(String topic, String value) throws Exception {
    Map<String, Object> settings = Map.of("bootstrap.servers", cluster.bootstrapServers(), "client.id", "shop");
    try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
      return producer.send(new ProducerRecord<>(topic, "order 1", value)).get().offset();
    }
  }

  private static void assertFails(Class<? extends Throwable> type, String text, Executable call) {
    String message = assertThrows(type, call).getMessage();
    assertTrue(message.contains(text), message);
  }

  @Test
  void optionsReachTheClusterAndCloseEndsIt() {
    cluster.withSetting("num.partitions", 4).withSchemaRegistry().withMemoryMb(512).createTopic("orders");
    assertEquals(1, cluster.leader("orders", 3));
    assertTrue(cluster.schemaRegistryUrl().startsWith("http://127.0.0.1:"));
    assertFails(IllegalStateException.class, "has started", () -> cluster.withNodes(3));
    cluster.close();
    assertFails(SeedlogException.class, "was closed", cluster::heal);
  }

  @Test
  void rolesMoveAndMissingNodesAreRefused() {
    cluster.withNodes(3).createTopic("orders", 2, 3, Map.of("retention.ms", 86_400_000));
    for (int node : List.of(2, 3)) {
      cluster.moveLeader("orders", 1, node);
      cluster.moveGroupCoordinator("g", node);
      cluster.moveTransactionCoordinator("t", node);
      assertEquals(List.of(node, node, node), List.of(cluster.leader("orders", 1), cluster.groupCoordinator("g"), cluster.transactionCoordinator("t")));
    }
    List<IntConsumer> calls = List.of(
        cluster::kill, cluster::powerOff, cluster::stopNode, cluster::startNode, cluster::restartNode, cluster::pause, cluster::resume, cluster::isolate);
    calls.forEach(call -> assertFails(SeedlogException.class, "no node 4", () -> call.accept(4)));
  }

  @Test
  void rulesApplyUntilTheyAreRemoved() throws Exception {
    cluster.createTopic("orders");
    Rule failing = cluster.failResponses(Requests.of("Produce").topic("orders").clientId("shop"), "INVALID_RECORD");
    assertFails(ExecutionException.class, "InvalidRecord", () -> send("orders", "a book"));
    failing.remove();
    Rule slow = cluster.delayResponses(Requests.of("Produce"), Duration.ofMillis(10));
    send("orders", "a pen");
    assertEquals(1, slow.hits());
    cluster.startChaos(7, Duration.ofHours(1));
    assertTrue(cluster.stopChaos() <= 1);
  }

  @Test
  void trapHoldsOneSendUntilItIsReleased() throws Exception {
    cluster.createTopic("orders");
    Trap trap = cluster.holdAt("stored", Requests.any().topic("orders"), 1);
    send("orders", "a book");
    var sent = new FutureTask<>(() -> send("orders", "a pen"));
    new Thread(sent).start();
    assertEquals(new Moment("stored", "shop", "orders", 0, 1, 2), trap.await(Duration.ofMinutes(2)));
    trap.release();
    assertEquals(1, sent.get());
  }

  @Test
  void ruleRefusesOneSendAndExpectationMatchesByField() throws Exception {
    cluster.abortTransactions(Requests.any());
    cluster.refuseSends(Requests.any().count(1));
    assertFails(ExecutionException.class, "TopicAuthorization", () -> send("orders", "a book"));
    send("orders", "{\"id\":1}");
    send("rejected", "{\"id\":2}");
    cluster.expect(Expectation.atLeastOnce("orders", "invoices", "rejected").match("json=id").ordered());
    assertFails(AssertionError.class, "missing-keys", cluster::close);
  }

  @Test
  void failedOrSlowStartSaysWhy() {
    assertFails(SeedlogException.class, "absent.yaml", new SeedlogCluster().withApply(Path.of("absent.yaml"))::bootstrapServers);
    assertFails(SeedlogException.class, "did not finish", () -> new SeedlogCluster().withNodes(3).withTimeout(Duration.ofMillis(1)).restartNode(1));
  }

  @Test
  void abandonedWaitsAreCancelled() throws Exception {
    cluster.createTopic("orders");
    Runnable wait = () -> cluster.waitUntilAssigned("billing", Duration.ofMinutes(10));
    assertFails(AssertionError.class, "timed out", () -> assertTimeoutPreemptively(Duration.ofMillis(200), wait::run));
    assertEquals(0, cluster.produce("orders", "order 1", "a book").offset());

    var left = new FutureTask<>(wait, null);
    Thread thread = new Thread(left);
    thread.start();
    while (thread.isAlive() && thread.getState() != Thread.State.TIMED_WAITING) {
      Thread.sleep(1);
    }
    cluster.close();
    assertFails(ExecutionException.class, "cancelled", left::get);
  }

  @Test
  void argumentsOfWrongTypesNeverBecomeText() {
    for (Object value : new Object[] {null, new byte[1], List.of("a"), Duration.ZERO}) {
      assertFails(IllegalArgumentException.class, "broker.rack", () -> cluster.withSetting("broker.rack", value));
    }
    assertFails(NullPointerException.class, "password", () -> cluster.withUser("shop", null));
    Map<String, ?> fields = Map.of("topic", "orders", "records", List.of(Map.of("value", new byte[1])));
    assertFails(IllegalArgumentException.class, "byte[]", () -> cluster.command("produce", fields));
  }

  @Test
  void deadProcessFailsTheTest() {
    ProcessHandle.of(cluster.pid()).orElseThrow().destroyForcibly();
    assertFails(SeedlogException.class, "ended unexpectedly", cluster::close);
  }

  @Test
  void platformsHaveTheNamesOfTheJars() {
    assertEquals("darwin-arm64", Binary.platform("Mac OS X", "aarch64"));
    assertEquals("darwin-amd64", Binary.platform("Mac OS X", "x86_64"));
    assertEquals("windows-amd64", Binary.platform("Windows Server 2025", "amd64"));
  }
}
