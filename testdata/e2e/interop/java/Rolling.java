import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.stream.IntStream;
import org.apache.kafka.clients.consumer.CommitFailedException;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.RebalanceInProgressException;
import org.apache.kafka.common.serialization.LongDeserializer;
import org.apache.kafka.common.serialization.LongSerializer;

/**
 * Writes 0, 1, 2, ... to each partition of the topic "rolling" and consumes them, until its input ends.
 * It prints how far all groups are, and fails if a record or a committed offset is lost or duplicated.
 *
 * <p>Usage: Rolling BROKERS transactional|idempotent GROUP:classic|consumer|share|streams...
 */
public final class Rolling {
    static final String TOPIC = "rolling";
    private static final List<TopicPartition> PARTITIONS = IntStream.range(0, 3).mapToObj(p -> new TopicPartition(TOPIC, p)).toList();
    private static final int TIMEOUT_MS = 300_000;
    private static final long ABORTED = -1;

    private static volatile boolean stopping;
    private static volatile long total = Long.MAX_VALUE;

    private Rolling() {}

    public static void main(String[] args) throws Exception {
        Thread.setDefaultUncaughtExceptionHandler((thread, e) -> {
            e.printStackTrace();
            System.err.println(thread.getName() + ": " + e + ", cause: " + e.getCause());
            Runtime.getRuntime().halt(1);
        });
        var readers = new ArrayList<Member>();
        for (int i = 2; i < args.length; i++) {
            String[] group = args[i].split(":");
            readers.add(switch (group[1]) {
                case "share" -> new RollingGroups.Share(args[0], group[0]);
                case "streams" -> new RollingGroups.Streams(args[0], group[0]);
                default -> new Reader(args[0], args[i]);
            });
        }
        readers.forEach(Thread::start);
        new Thread(() -> produce(args[0], args[1].equals("transactional"), readers), "producer").start();
        System.in.readAllBytes();
        stopping = true;
        for (Member reader : readers) {
            reader.join();
        }
        new Reader(args[0], "from-the-start:classic").run();
        System.out.println(total);
    }

    private static void produce(String brokers, boolean transactional, List<Member> readers) {
        var settings = new HashMap<String, Object>(Map.of("bootstrap.servers", brokers, "max.block.ms", TIMEOUT_MS, "delivery.timeout.ms", TIMEOUT_MS));
        if (transactional) {
            settings.putAll(Map.of("transactional.id", TOPIC, "transaction.timeout.ms", TIMEOUT_MS));
        }
        try (var producer = new KafkaProducer<>(settings, new LongSerializer(), new LongSerializer())) {
            if (transactional) {
                producer.initTransactions();
            }
            long next = 0;
            for (int round = 0; !stopping; round++) {
                if (!transactional) {
                    send(producer, next++);
                } else if (transact(producer, round % 5 == 2 ? ABORTED : next)) {
                    next++;
                }
                System.out.println(readers.stream().mapToLong(r -> r.progress).min().orElseThrow());
            }
            total = next;
        }
    }

    /** Returns whether the transaction committed. */
    private static boolean transact(KafkaProducer<Long, Long> producer, long value) {
        producer.beginTransaction();
        try {
            send(producer, value);
            if (value != ABORTED) {
                producer.commitTransaction();
                return true;
            }
        } catch (KafkaException e) {
            System.err.println("aborting: " + e); // after a fatal error, the abort throws too
        }
        producer.abortTransaction();
        return false;
    }

    private static void send(KafkaProducer<Long, Long> producer, long value) {
        try {
            for (Future<?> sent : PARTITIONS.stream().map(p -> producer.send(new ProducerRecord<>(TOPIC, p.partition(), value, value))).toList()) {
                sent.get();
            }
            Thread.sleep(300); // a node usually stops while a transaction is open
        } catch (ExecutionException | InterruptedException e) {
            throw new KafkaException(e);
        }
    }

    static void require(boolean ok, String otherwise) {
        if (!ok) {
            throw new AssertionError(otherwise);
        }
    }

    /** The only member of a group. */
    abstract static class Member extends Thread {
        volatile long progress;

        Member(String name) {
            super(name);
        }

        boolean finished() {
            return progress >= total;
        }
    }

    /** Reads with a classic or KIP-848 consumer. */
    private static final class Reader extends Member {
        private final KafkaConsumer<Long, Long> consumer;
        private final Map<TopicPartition, Long> counts = new HashMap<>();
        private final Map<TopicPartition, OffsetAndMetadata> read = new HashMap<>();
        private final Map<TopicPartition, OffsetAndMetadata> acknowledged = new HashMap<>();

        Reader(String brokers, String group) {
            super(group);
            String[] parts = group.split(":");
            consumer = new KafkaConsumer<>(Map.of("bootstrap.servers", brokers, "group.id", parts[0], "group.protocol", parts[1],
                "enable.auto.commit", false, "auto.offset.reset", "earliest", "isolation.level", "read_committed",
                "default.api.timeout.ms", TIMEOUT_MS), new LongDeserializer(), new LongDeserializer());
        }

        @Override
        public void run() {
            try (consumer) {
                consumer.subscribe(List.of(TOPIC));
                while (!finished()) {
                    consumer.poll(Duration.ofSeconds(1)).forEach(r -> accept(PARTITIONS.get(r.partition()), r.offset(), r.value()));
                    checkCommitted();
                    commit();
                }
                checkCommitted();
            }
        }

        private void accept(TopicPartition p, long offset, long value) {
            require(offset >= offsetOf(acknowledged, p), p + ": offset " + offset + " was delivered again after its commit");
            if (offset >= offsetOf(read, p)) {
                long expected = counts.merge(p, 1L, Long::sum) - 1;
                require(value == expected, p + ": value " + value + " at offset " + offset + ", expected " + expected);
                read.put(p, new OffsetAndMetadata(offset + 1));
            }
        }

        private void checkCommitted() {
            var stored = consumer.committed(Set.copyOf(PARTITIONS));
            for (TopicPartition p : PARTITIONS) {
                long offset = offsetOf(stored, p);
                require(offsetOf(acknowledged, p) <= offset && offset <= offsetOf(read, p),
                    p + ": the committed offset is " + offset + ", expected " + offsetOf(acknowledged, p));
            }
        }

        private void commit() {
            try {
                consumer.commitSync(Map.copyOf(read));
                acknowledged.putAll(read);
                progress = PARTITIONS.stream().mapToLong(p -> counts.getOrDefault(p, 0L)).min().orElseThrow();
            } catch (CommitFailedException | RebalanceInProgressException e) {
                System.err.println(getName() + " rejoins: " + e);
            }
        }

        private static long offsetOf(Map<TopicPartition, OffsetAndMetadata> offsets, TopicPartition p) {
            return offsets.get(p) == null ? 0 : offsets.get(p).offset();
        }
    }
}
