import static org.junit.jupiter.api.Assertions.assertEquals;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.apache.kafka.common.test.KafkaClusterTestKit;
import org.apache.kafka.common.test.TestKitNodes;
import org.junit.jupiter.api.Test;
import seedlog.junit.SeedlogCluster;

/**
 * Times a test that starts a cluster, writes, reads in a group, commits a transaction and stops. Both brokers get the same Java clients with
 * short backoffs. Kafka gets the usual settings for tests. Each case runs in a new JVM, so its first round includes the loading of classes.
 */
abstract class MeasureTest {
  private static final int WARM_ROUNDS = Integer.parseInt(System.getenv().getOrDefault("SEEDLOG_ROUNDS", "9"));

  record Running(String servers, int nodes, AutoCloseable cluster) {}

  abstract Running start() throws Exception;

  static class SeedlogOneNode extends MeasureTest {
    @Override
    Running start() {
      return seedlog(1);
    }
  }

  static class SeedlogThreeNodes extends MeasureTest {
    @Override
    Running start() {
      return seedlog(3);
    }
  }

  static class KafkaOneNode extends MeasureTest {
    @Override
    Running start() throws Exception {
      return kafka(1);
    }
  }

  static class KafkaThreeNodes extends MeasureTest {
    @Override
    Running start() throws Exception {
      return kafka(3);
    }
  }

  static Running seedlog(int nodes) {
    var cluster = new SeedlogCluster().withNodes(nodes);
    return new Running(cluster.bootstrapServers(), nodes, cluster);
  }

  static Running kafka(int nodes) throws Exception {
    // One controller favours Kafka. With three, the followers' Raft threads in this kit fail on a refused UpdateRaftVoter request.
    var layout = new TestKitNodes.Builder().setCombined(true).setNumBrokerNodes(nodes).setNumControllerNodes(1).build();
    var cluster = new KafkaClusterTestKit.Builder(layout)
        .setConfigProp("group.initial.rebalance.delay.ms", "0")
        .setConfigProp("offsets.topic.num.partitions", "1")
        .setConfigProp("offsets.topic.replication.factor", String.valueOf(nodes))
        .setConfigProp("transaction.state.log.num.partitions", "1")
        .setConfigProp("transaction.state.log.replication.factor", String.valueOf(nodes))
        .setConfigProp("transaction.state.log.min.isr", "1")
        .setConfigProp("controlled.shutdown.enable", "false")
        .build();
    cluster.format();
    cluster.startup();
    cluster.waitForReadyBrokers();
    return new Running(cluster.bootstrapServers(), nodes, cluster);
  }

  @Test
  void measure() throws Exception {
    long first = round()[3];
    List<long[]> rounds = new ArrayList<>();
    for (int i = 0; i < WARM_ROUNDS; i++) {
      rounds.add(round());
    }
    System.out.printf("%s, in ms: first test %d; median (range) of %d more: start %s, clients %s, stop %s, whole test %s%n", getClass().getSimpleName(),
        first, WARM_ROUNDS, summary(rounds, 0), summary(rounds, 1), summary(rounds, 2), summary(rounds, 3));
  }

  private static String summary(List<long[]> rounds, int column) {
    long[] sorted = rounds.stream().mapToLong(round -> round[column]).sorted().toArray();
    return "%d (%d-%d)".formatted(sorted[sorted.length / 2], sorted[0], sorted[sorted.length - 1]);
  }

  private static long nowMs() {
    return System.nanoTime() / 1_000_000;
  }

  /** Returns the durations of the start, the clients' work, the stop and all three. */
  private long[] round() throws Exception {
    long began = nowMs();
    Running running = start();
    long started = nowMs();
    use(running.servers(), running.nodes());
    long used = nowMs();
    running.cluster().close();
    long stopped = nowMs();
    return new long[] {started - began, used - started, stopped - used, stopped - began};
  }

  private static void use(String servers, int nodes) throws Exception {
    Map<String, Object> settings = Map.of("bootstrap.servers", servers, "retry.backoff.ms", 5, "reconnect.backoff.ms", 5, "linger.ms", 0,
        "fetch.max.wait.ms", 5, "transactional.id", "billing", "group.id", "billing", "auto.offset.reset", "earliest", "enable.auto.commit", false);
    try (var admin = Admin.create(settings)) {
      admin.createTopics(List.of(new NewTopic("orders", 1, (short) nodes))).all().get();
    }
    try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
        var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
      producer.initTransactions();
      producer.beginTransaction();
      producer.send(new ProducerRecord<>("orders", "order 1")).get();
      consumer.subscribe(List.of("orders"));
      var records = consumer.poll(Duration.ofMinutes(1));
      assertEquals(1, records.count());
      producer.sendOffsetsToTransaction(records.nextOffsets(), consumer.groupMetadata());
      producer.commitTransaction();
    }
  }
}
