package shop;

import static org.junit.jupiter.api.Assertions.assertEquals;

import org.junit.jupiter.api.Test;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.test.context.SpringBootTest;
import org.springframework.kafka.core.ConsumerFactory;
import org.springframework.kafka.core.KafkaTemplate;
import org.springframework.kafka.test.EmbeddedKafkaBroker;
import org.springframework.kafka.test.context.EmbeddedKafka;
import org.springframework.kafka.test.utils.KafkaTestUtils;
import org.springframework.test.annotation.DirtiesContext;

@SpringBootTest(properties = {"spring.kafka.consumer.auto-offset-reset=earliest", "spring.kafka.producer.transaction-id-prefix=billing-"})
@EmbeddedKafka(topics = {"orders", "invoices"}, adminTimeout = 120,
    brokerProperties = {"transaction.state.log.replication.factor=1", "transaction.state.log.min.isr=1"})
@DirtiesContext
class BillingTest {
  @Autowired EmbeddedKafkaBroker broker;
  @Autowired KafkaTemplate<String, String> kafka;
  @Autowired ConsumerFactory<String, String> consumers;

  @Test
  void billsAnOrder() {
    kafka.executeInTransaction(transaction -> transaction.send("orders", "order 1", "a book"));
    try (var consumer = consumers.createConsumer("test", null)) {
      broker.consumeFromAnEmbeddedTopic(consumer, "invoices");
      assertEquals("invoice for a book", KafkaTestUtils.getSingleRecord(consumer, "invoices").value());
    }
  }
}
