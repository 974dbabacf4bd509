import java.io.IOException;
import java.util.Map;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;

/** Writes one record to each partition in a transaction, and commits when its input ends. Usage: PausedCommit BROKERS TOPIC */
public final class PausedCommit {
    private PausedCommit() {}

    public static void main(String[] args) throws IOException {
        String topic = args[1];
        Map<String, Object> settings = Map.of("bootstrap.servers", args[0], "transactional.id", topic, "transaction.timeout.ms", 600_000);
        try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
            producer.initTransactions();
            producer.beginTransaction();
            for (var partition : producer.partitionsFor(topic)) {
                producer.send(new ProducerRecord<>(topic, partition.partition(), null, "record-" + partition.partition()));
            }
            producer.flush();
            System.out.println("written");
            System.in.readAllBytes();
            producer.commitTransaction();
        }
    }
}
