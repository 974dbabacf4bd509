import java.util.Properties;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;
import org.apache.kafka.common.utils.Utils;

/** Produces with each client properties file among the arguments, and prints "ok" or the error. */
public final class Login {
    private Login() {}

    public static void main(String[] files) throws Exception {
        for (String file : files) {
            Properties properties = Utils.loadProps(file);
            System.setProperty("org.apache.kafka.sasl.oauthbearer.allowed.urls",
                properties.getProperty("sasl.oauthbearer.token.endpoint.url", ""));
            try (var producer = new KafkaProducer<>(properties, new StringSerializer(), new StringSerializer())) {
                do {
                    producer.send(new ProducerRecord<>("t", "java")).get();
                    Thread.sleep(100);
                } while (file.contains("re-authentication") && !reauthenticated(producer));
                System.out.println("ok");
            } catch (Exception e) {
                System.out.println((e + " " + e.getCause()).replace('\n', ' '));
            }
        }
    }

    private static boolean reauthenticated(KafkaProducer<?, ?> producer) {
        return producer.metrics().values().stream().anyMatch(
            m -> m.metricName().name().equals("successful-reauthentication-total") && (double) m.metricValue() > 0);
    }
}
