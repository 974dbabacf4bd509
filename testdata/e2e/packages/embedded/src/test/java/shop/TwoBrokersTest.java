package shop;

import static org.awaitility.Awaitility.await;
import static org.junit.jupiter.api.Assertions.assertEquals;

import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.common.Node;
import org.junit.jupiter.api.Test;
import org.springframework.kafka.test.EmbeddedKafkaBroker;
import org.springframework.kafka.test.context.EmbeddedKafka;

/** Uses the annotation without an application context. */
@EmbeddedKafka(count = 2, partitions = 3, topics = "orders", adminTimeout = 120, brokerProperties = {"log.dir=target/kafka", "port=9092"})
class TwoBrokersTest {
  @Test
  void eachBrokerHasAReplica(EmbeddedKafkaBroker broker) throws Exception {
    try (Admin admin = Admin.create(Map.<String, Object>of("bootstrap.servers", broker.getBrokersAsString()))) {
      await().atMost(Duration.ofMinutes(2)).ignoreExceptions().untilAsserted(() -> { // a broker may not know the topic yet
        var partitions = admin.describeTopics(List.of("orders")).allTopicNames().get().get("orders").partitions();
        assertEquals(3, partitions.size());
        assertEquals(List.of(0, 1), partitions.get(0).isr().stream().map(Node::id).sorted().toList());
      });
    }
  }
}
