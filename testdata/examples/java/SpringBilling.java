import java.util.List;
import java.util.Properties;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.boot.builder.SpringApplicationBuilder;
import org.springframework.kafka.annotation.KafkaListener;
import org.springframework.kafka.core.KafkaTemplate;

/** Writes an invoice for each order exactly once, with Spring Boot. The bug is "local-transaction". */
@EnableAutoConfiguration
public class SpringBilling {
  private static boolean localTransaction;
  private final KafkaTemplate<String, String> template;

  SpringBilling(KafkaTemplate<String, String> template) {
    this.template = template;
  }

  @KafkaListener(topics = "orders", groupId = "billing")
  void bill(ConsumerRecord<String, String> order) {
    var invoice = "invoice for " + order.value();
    if (localTransaction) {
      // This transaction is separate from the listener's, which has the order's offset.
      template.executeInTransaction(local -> local.send("invoices", order.key(), invoice));
    } else {
      template.send("invoices", order.key(), invoice);
    }
  }

  public static void main(String[] args) {
    localTransaction = List.of(args).contains("local-transaction");
    var settings = new Properties();
    settings.put("spring.kafka.bootstrap-servers", System.getenv("SEEDLOG_BOOTSTRAP_SERVERS"));
    settings.put("spring.kafka.consumer.auto-offset-reset", "earliest");
    settings.put("spring.kafka.consumer.isolation-level", "read_committed");
    settings.put("spring.kafka.producer.transaction-id-prefix", "billing-");
    new SpringApplicationBuilder(SpringBilling.class).properties(settings).run();
  }
}
