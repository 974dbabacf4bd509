import java.time.Duration;
import java.util.List;
import java.util.Properties;
import java.util.Scanner;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.SubscriptionPattern;
import org.apache.kafka.common.serialization.StringDeserializer;

/**
 * Consumes a topic in a group and prints each value, until its input ends. With the consumer protocol it subscribes by
 * regular expression. Usage: Member BROKERS GROUP TOPIC classic|consumer
 */
public final class Member {
    public static void main(String[] args) {
        boolean classic = args[3].equals("classic");
        Properties config = new Properties();
        config.put("bootstrap.servers", args[0]);
        config.put("client.id", "java");
        config.put("group.id", args[1]);
        config.put("group.protocol", args[3]);
        config.put("auto.offset.reset", "earliest");
        config.put("auto.commit.interval.ms", "200");
        if (classic) {
            config.put("heartbeat.interval.ms", "500");
        }
        Thread input = new Thread(() -> new Scanner(System.in).hasNext());
        input.setDaemon(true);
        input.start();
        try (var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
            if (classic) {
                consumer.subscribe(List.of(args[2]));
            } else {
                consumer.subscribe(new SubscriptionPattern(args[2] + ".*"));
            }
            while (input.isAlive()) {
                consumer.poll(Duration.ofMillis(100)).forEach(record -> System.out.println(record.value()));
            }
        }
    }
}
