import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.serialization.StringDeserializer;

/**
 * Consumes numbers as a member of a share group until its input ends, and prints each acceptance that the broker confirms.
 * It releases multiples of 10 at their first delivery, and rejects negative numbers.
 *
 * <p>Usage: ShareWorker BROKERS GROUP TOPIC
 */
public final class ShareWorker {
    private ShareWorker() {}

    public static void main(String[] args) throws Exception {
        var input = new Thread(() -> new java.util.Scanner(System.in).hasNext());
        input.start();
        var settings = ClientSettings.load();
        settings.putAll(Map.of("bootstrap.servers", args[0], "group.id", args[1], "share.acknowledgement.mode", "explicit",
            "share.acquire.mode", "record_limit", "max.poll.records", 50));
        try (var consumer = new KafkaShareConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of(args[2]));
            while (input.isAlive()) {
                var accepted = new StringBuilder();
                for (var record : consumer.poll(Duration.ofMillis(500))) {
                    consumer.acknowledge(record, verdict(record));
                    if (verdict(record) == AcknowledgeType.ACCEPT) {
                        accepted.append(record.value()).append(' ').append(record.deliveryCount().orElseThrow()).append('\n');
                    }
                }
                consumer.commitSync().values().forEach(failure -> failure.ifPresent(e -> {
                    throw e;
                }));
                System.out.print(accepted);
            }
        }
    }

    private static AcknowledgeType verdict(ConsumerRecord<String, String> record) {
        int n = Integer.parseInt(record.value());
        if (n < 0) {
            return AcknowledgeType.REJECT;
        }
        return n % 10 == 0 && record.deliveryCount().orElseThrow() == 1 ? AcknowledgeType.RELEASE : AcknowledgeType.ACCEPT;
    }
}
