import java.util.List;
import java.util.Properties;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse;

/** Writes an invoice for each order exactly once, with Kafka Streams. The bug is "default-guarantee". */
public class StreamsBilling {
  public static void main(String[] args) {
    var settings = new Properties();
    settings.put("bootstrap.servers", System.getenv("SEEDLOG_BOOTSTRAP_SERVERS"));
    settings.put("application.id", "billing");
    settings.put("state.dir", System.getenv("SEEDLOG_SCRATCH"));
    settings.put("default.key.serde", Serdes.StringSerde.class);
    settings.put("default.value.serde", Serdes.StringSerde.class);
    if (!List.of(args).contains("default-guarantee")) {
      settings.put("processing.guarantee", "exactly_once_v2");
    }

    var builder = new StreamsBuilder();
    builder.stream("orders").mapValues(order -> "invoice for " + order).to("invoices");
    var streams = new KafkaStreams(builder.build(), settings);
    streams.setUncaughtExceptionHandler(error -> StreamThreadExceptionResponse.REPLACE_THREAD);
    Runtime.getRuntime().addShutdownHook(new Thread(streams::close));
    streams.start();
  }
}
