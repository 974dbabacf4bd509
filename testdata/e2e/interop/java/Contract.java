import static java.nio.charset.StandardCharsets.UTF_8;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.ListConsumerGroupOffsetsOptions;
import org.apache.kafka.clients.admin.ListConsumerGroupOffsetsSpec;
import org.apache.kafka.clients.admin.RecordsToDelete;
import org.apache.kafka.clients.consumer.CommitFailedException;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerConfig;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.clients.producer.RecordMetadata;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.InvalidProducerEpochException;
import org.apache.kafka.common.errors.ProducerFencedException;
import org.apache.kafka.common.errors.RebalanceInProgressException;
import org.apache.kafka.common.errors.RetriableException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Serves the calls of cmd/internal/campaign/apps/library.go. An instance is one client. Usage: Contract BROKERS */
public final class Contract implements ConsumerRebalanceListener {
    private static final ObjectMapper JSON = new ObjectMapper();

    private final Map<String, Object> config;
    private final List<Future<RecordMetadata>> sends = new ArrayList<>();
    private final Map<TopicPartition, OffsetAndMetadata> offsets = new HashMap<>();
    private ArrayNode events;
    private KafkaProducer<String, String> producer;
    private KafkaConsumer<String, String> consumer;
    private Admin admin;

    private Contract(String brokers, String name) {
        config = new HashMap<>(Map.of("bootstrap.servers", brokers, "client.id", name));
    }

    public static void main(String[] args) throws IOException {
        var clients = new HashMap<String, Contract>();
        var pool = Executors.newCachedThreadPool();
        var in = new BufferedReader(new InputStreamReader(System.in, UTF_8));
        for (String line; (line = in.readLine()) != null; ) {
            JsonNode request = JSON.readTree(line);
            Contract client = clients.computeIfAbsent(request.get("client").asText(), name -> new Contract(args[0], name));
            pool.execute(() -> System.out.println(client.serve(request)));
        }
        System.exit(0);
    }

    private synchronized ObjectNode serve(JsonNode request) {
        ObjectNode response = JSON.createObjectNode().put("client", request.get("client").asText());
        String method = request.get("method").asText();
        try {
            call(method, request, response);
        } catch (Exception e) {
            fail(method, e, response);
        }
        return response;
    }

    private void call(String method, JsonNode request, ObjectNode response) throws ExecutionException, InterruptedException {
        var partition = new TopicPartition(request.get("topic").asText(), request.get("partition").asInt());
        String group = request.get("group").asText();
        long offset = request.get("offset").asLong();
        switch (method) {
            case "open-producer" -> openProducer();
            case "open-member" -> {
                config.put("group.id", group);
                openConsumer(request).subscribe(List.of(JSON.convertValue(request.get("topics"), String[].class)), this);
                if (!request.get("transactional_id").asText().isEmpty()) {
                    config.put("transactional.id", request.get("transactional_id").asText());
                    openProducer();
                }
            }
            case "open-reader" -> openConsumer(request).assign(List.of(partition));
            case "open-admin" -> admin = Admin.create(config);
            case "close" -> close();
            case "send" -> send(partition, request.get("timestamp").asLong(), request.get("record"));
            case "flush" -> flush(response.putArray("results"));
            case "poll" -> poll(response.putArray("events"));
            case "commit" -> {
                if (producer == null) consumer.commitSync(offsets);
                else producer.sendOffsetsToTransaction(Map.copyOf(offsets), consumer.groupMetadata());
            }
            case "init-txn" -> {
                producer.initTransactions();
                response.put("timeout_ms", (Integer) ProducerConfig.configDef().defaultValues().get("transaction.timeout.ms"));
            }
            case "begin-txn" -> producer.beginTransaction();
            case "commit-txn" -> producer.commitTransaction();
            case "abort-txn" -> producer.abortTransaction();
            case "delete-records" -> admin.deleteRecords(Map.of(partition, RecordsToDelete.beforeOffset(offset))).all().get();
            case "alter-offset" -> admin.alterConsumerGroupOffsets(group, Map.of(partition, new OffsetAndMetadata(offset))).all().get();
            case "fetch-offset" -> response.put("offset", fetchOffset(group, partition));
            default -> throw new IllegalArgumentException("unknown method " + method);
        }
    }

    private void fail(String method, Exception thrown, ObjectNode result) {
        Throwable e = thrown instanceof ExecutionException ? thrown.getCause() : thrown;
        // A transactional application aborts after an error. The abort fails if the error was fatal.
        boolean abortable = config.containsKey("transactional.id") && !method.equals("poll");
        boolean goesOn = e instanceof CommitFailedException || e instanceof RebalanceInProgressException
                || e instanceof KafkaException && (abortable || admin != null);
        String failure = e instanceof RetriableException ? "retriable" : goesOn ? "rejected" : "fatal";
        var causes = new ArrayList<String>();
        for (Throwable cause = e; cause != null; cause = cause.getCause()) {
            causes.add(cause.toString());
            if (cause instanceof ProducerFencedException || cause instanceof InvalidProducerEpochException) failure = "fenced";
        }
        result.put("failure", failure).put("error", String.join(": ", causes));
        System.err.println(Instant.now() + " " + config.get("client.id") + " " + method + " " + causes);
    }

    private void openProducer() {
        producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
    }

    private KafkaConsumer<String, String> openConsumer(JsonNode request) {
        config.putAll(Map.of("enable.auto.commit", false, "auto.offset.reset", "earliest",
                "isolation.level", request.get("read_committed").asBoolean() ? "read_committed" : "read_uncommitted"));
        consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer());
        return consumer;
    }

    private void close() {
        if (consumer != null) consumer.close();
        if (producer != null) producer.close();
        if (admin != null) admin.close();
    }

    private void send(TopicPartition to, long timestamp, JsonNode record) {
        String id = record.get("id").asText();
        var r = new ProducerRecord<>(to.topic(), to.partition(), timestamp, record.path("key").textValue(), record.has("tombstone") ? null : id);
        r.headers().add("id", id.getBytes(UTF_8));
        sends.add(producer.send(r));
    }

    private void flush(ArrayNode results) throws InterruptedException {
        for (var send : sends) {
            ObjectNode result = results.addObject();
            try {
                result.put("offset", send.get().offset());
            } catch (ExecutionException e) {
                fail("send", e, result);
            }
        }
        sends.clear();
    }

    private void poll(ArrayNode into) {
        events = into;
        offsets.clear();
        for (var r : consumer.poll(Duration.ofMillis(200))) {
            var partition = new TopicPartition(r.topic(), r.partition());
            addEvent(partition).putObject("record").put("id", new String(r.headers().lastHeader("id").value(), UTF_8))
                    .put("offset", r.offset()).put("key", r.key()).put("tombstone", r.value() == null);
            offsets.put(partition, new OffsetAndMetadata(r.offset() + 1, r.leaderEpoch(), ""));
        }
    }

    private ObjectNode addEvent(TopicPartition partition) {
        return events.addObject().put("topic", partition.topic()).put("partition", partition.partition());
    }

    @Override
    public void onPartitionsAssigned(Collection<TopicPartition> partitions) {
        partitions.forEach(this::addEvent);
    }

    @Override
    public void onPartitionsRevoked(Collection<TopicPartition> partitions) {}

    private long fetchOffset(String group, TopicPartition partition) throws ExecutionException, InterruptedException {
        var spec = Map.of(group, new ListConsumerGroupOffsetsSpec().topicPartitions(List.of(partition)));
        var fetched = admin.listConsumerGroupOffsets(spec, new ListConsumerGroupOffsetsOptions().requireStable(true)).partitionsToOffsetAndMetadata().get();
        // The admin client leaves out a partition that has an error.
        if (!fetched.containsKey(partition)) throw new KafkaException("no stable offset for " + partition);
        return fetched.get(partition) == null ? -1 : fetched.get(partition).offset();
    }
}
