import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.ConsumerGroupMetadata;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Writes an invoice for each order exactly once, in any number of instances. The bug is "group-id-only".
 * It needs no shutdown hook, because its next start aborts an unfinished transaction.
 */
public class ScaledBilling {
  public static void main(String[] args) {
    var servers = System.getenv("SEEDLOG_BOOTSTRAP_SERVERS");
    var name = "billing-" + System.getenv("SEEDLOG_INSTANCE");
    Map<String, Object> reading = Map.of("bootstrap.servers", servers, "group.id", "billing",
        "auto.offset.reset", "earliest", "enable.auto.commit", false, "isolation.level", "read_committed");
    Map<String, Object> writing = Map.of("bootstrap.servers", servers, "transactional.id", name);
    try (var consumer = new KafkaConsumer<>(reading, new StringDeserializer(), new StringDeserializer());
        var producer = new KafkaProducer<>(writing, new StringSerializer(), new StringSerializer())) {
      producer.initTransactions();
      consumer.subscribe(List.of("orders"));
      while (true) {
        var orders = consumer.poll(Duration.ofSeconds(1));
        if (orders.isEmpty()) {
          continue;
        }
        try {
          producer.beginTransaction();
          orders.forEach(order -> producer.send(new ProducerRecord<>("invoices", order.key(), "invoice for " + order.value())));
          var group = List.of(args).contains("group-id-only") ? groupIdOnly() : consumer.groupMetadata();
          producer.sendOffsetsToTransaction(orders.nextOffsets(), group);
          producer.commitTransaction();
        } catch (KafkaException error) {
          System.err.println("aborting after " + error);
          producer.abortTransaction(); // throws after a fatal error, which ends the service
          orders.partitions().forEach(partition -> consumer.seek(partition, orders.records(partition).get(0).offset()));
        }
      }
    }
  }

  /** Without the member's ID and generation, the group cannot fence an instance that has lost its partitions. */
  @SuppressWarnings("removal")
  private static ConsumerGroupMetadata groupIdOnly() {
    return new ConsumerGroupMetadata("billing");
  }
}
