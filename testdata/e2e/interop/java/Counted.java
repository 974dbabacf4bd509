import java.io.DataInputStream;
import java.io.DataOutputStream;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ExecutionException;
import javax.management.ObjectName;
import javax.management.remote.JMXConnectorFactory;
import javax.management.remote.JMXServiceURL;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.admin.OffsetSpec;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.compress.Compression;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.message.*;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.protocol.ApiMessage;
import org.apache.kafka.common.record.internal.MemoryRecords;
import org.apache.kafka.common.record.internal.SimpleRecord;
import org.apache.kafka.common.requests.RequestHeader;
import org.apache.kafka.common.requests.RequestUtils;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** The client of the case "metrics". Usage: workload ADDRESS | transactions ADDRESS | jmx ADDRESS... */
public final class Counted {
    private static final long TIME = System.currentTimeMillis();
    private static final int ROUNDS = 7;
    private static Socket socket;

    public static void main(String[] args) throws Exception {
        switch (args[0]) {
            case "workload" -> workload(args[1]);
            case "transactions" -> transactions(args[1]);
            case "jmx" -> printMBeans(List.of(args).subList(1, args.length));
            default -> throw new IllegalArgumentException(args[0]);
        }
    }

    /** Sends most requests without a client library, whose batching and retries would differ between two runs. */
    private static void workload(String address) throws Exception {
        try (Admin admin = Admin.create(Map.of("bootstrap.servers", address))) {
            create(admin, "plain", List.of(1, 2), Map.of("max.message.bytes", "1000", "retention.bytes", "10000"));
            create(admin, "compacted", List.of(1, 2), Map.of("cleanup.policy", "compact"));
            create(admin, "recompressed", List.of(1), Map.of("compression.type", "uncompressed"));
            create(admin, "elsewhere", List.of(2, 1), Map.of());
            create(admin, "transactional", List.of(1, 2), Map.of());
        }
        socket = new Socket("127.0.0.1", Integer.parseInt(address.split(":")[1]));
        for (int round = 0; round < ROUNDS; round++) {
            write(round);
            read();
        }
        try (var producer = producer(address)) {
            producer.beginTransaction();
            producer.send(new ProducerRecord<>("transactional", "value")).get();
            producer.commitTransaction();
        }
        try (Admin admin = Admin.create(Map.of("bootstrap.servers", address))) {
            commit(address, "classic");
            commit(address, "consumer");
            admin.deleteConsumerGroupOffsets("classic", Set.of(new TopicPartition("plain", 0), new TopicPartition("compacted", 0))).all().get();
            var earliest = new AlterConfigOp(new ConfigEntry("share.auto.offset.reset", "earliest"), AlterConfigOp.OpType.SET);
            admin.incrementalAlterConfigs(Map.of(new ConfigResource(ConfigResource.Type.GROUP, "share"), List.of(earliest))).all().get();
            acknowledge(address);
        }
    }

    /** Joins a group that is named after its protocol, commits two offsets three times, and leaves. */
    private static void commit(String address, String protocol) {
        Map<String, Object> settings = Map.of("bootstrap.servers", address, "group.id", protocol, "group.protocol", protocol, "enable.auto.commit", false);
        try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of("plain", "elsewhere"));
            while (consumer.assignment().isEmpty()) {
                consumer.poll(Duration.ofMillis(100));
            }
            var offset = new OffsetAndMetadata(1);
            consumer.assignment().forEach(consumer::position); // first, or the consumer would read from the committed offset
            for (int i = 0; i < 3; i++) {
                consumer.commitSync(Map.of(new TopicPartition("plain", 0), offset, new TopicPartition("elsewhere", 0), offset));
            }
        }
    }

    private static void acknowledge(String address) {
        Map<String, Object> settings = Map.of("bootstrap.servers", address, "group.id", "share");
        try (var consumer = new KafkaShareConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of("plain"));
            for (int records = 0; records < 3 * ROUNDS; ) {
                records += consumer.poll(Duration.ofMillis(100)).count();
            }
            consumer.commitSync();
        }
    }

    private static void create(Admin admin, String topic, List<Integer> replicas, Map<String, String> settings) throws Exception {
        admin.createTopics(List.of(new NewTopic(topic, Map.of(0, replicas)).configs(settings))).all().get();
        while (true) {
            try {
                admin.listOffsets(Map.of(new TopicPartition(topic, 0), OffsetSpec.latest())).all().get(); // waits for the leader
                return;
            } catch (ExecutionException notKnownYet) {
                Thread.sleep(100);
            }
        }
    }

    private static void write(int round) throws Exception {
        var small = new SimpleRecord(TIME, new byte[100]);
        for (String topic : List.of("plain", "compacted", "elsewhere", "missing")) {
            produce(topic, MemoryRecords.withRecords(Compression.NONE, small, small, small));
        }
        produce("recompressed", MemoryRecords.withRecords(Compression.gzip().build(), small, small));
        produce("plain", MemoryRecords.withRecords(Compression.NONE, new SimpleRecord(TIME, new byte[2000])));
        produce("plain", MemoryRecords.withRecords(Compression.NONE, new SimpleRecord(2 * TIME, new byte[1])));
        for (int sequence : List.of(round, round, round + 5)) { // a batch, its duplicate, and a gap
            produce("compacted", MemoryRecords.withIdempotentRecords(Compression.NONE, 77, (short) 0, sequence, new SimpleRecord(TIME, new byte[1], null)));
        }
        var corrupt = MemoryRecords.withRecords(Compression.NONE, small);
        corrupt.buffer().put(100, (byte) 1);
        produce("plain", corrupt);
    }

    private static void produce(String name, MemoryRecords records) throws Exception {
        var request = new ProduceRequestData().setAcks((short) -1).setTimeoutMs(120_000);
        var partition = new ProduceRequestData.PartitionProduceData().setRecords(records);
        request.topicData().add(new ProduceRequestData.TopicProduceData().setName(name).setPartitionData(List.of(partition)));
        send(request, 11);
    }

    private static void read() throws Exception {
        for (String name : List.of("plain", "compacted", "recompressed")) {
            for (long offset : List.of(0, 1000)) {
                var partition = new FetchRequestData.FetchPartition().setFetchOffset(offset).setPartitionMaxBytes(1 << 20);
                send(new FetchRequestData().setTopics(List.of(new FetchRequestData.FetchTopic().setTopic(name).setPartitions(List.of(partition)))), 12);
            }
        }
        var partitions = new DescribeProducersRequestData.TopicRequest().setName("missing").setPartitionIndexes(List.of(0, 1, 2));
        var producers = new DescribeProducersRequestData();
        producers.topics().add(partitions);
        send(producers, 0);
        var resource = new DescribeConfigsRequestData.DescribeConfigsResource().setResourceType((byte) 2).setResourceName("missing");
        send(new DescribeConfigsRequestData().setResources(List.of(resource)), 4);
        send(new InitProducerIdRequestData().setTransactionalId(""), 4);
        send(new HeartbeatRequestData().setGroupId("missing"), 4);
        send(new SaslHandshakeRequestData().setMechanism("PLAIN"), 1);
    }

    private static void send(ApiMessage request, int version) throws Exception {
        var header = new RequestHeader(ApiKeys.forId(request.apiKey()), (short) version, "counted", 1);
        ByteBuffer frame = RequestUtils.serialize(header.data(), header.headerVersion(), request, (short) version);
        var out = new DataOutputStream(socket.getOutputStream());
        out.writeInt(frame.remaining());
        out.write(frame.array(), 0, frame.remaining());
        var in = new DataInputStream(socket.getInputStream());
        in.readFully(new byte[in.readInt()]);
    }

    private static KafkaProducer<String, String> producer(String address) {
        Map<String, Object> settings = Map.of("bootstrap.servers", address, "transactional.id", "counted", "transaction.timeout.ms", 900_000);
        var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
        producer.initTransactions();
        return producer;
    }

    /** Commits transactions until a byte arrives on standard input. It then leaves one open, and keeps sending oversized records among others. */
    private static void transactions(String address) throws Exception {
        var producer = producer(address);
        while (true) {
            producer.beginTransaction();
            for (int key = 0; key < 20; key++) {
                producer.send(new ProducerRecord<>("orders", "" + key, "value"));
                Thread.sleep(20);
            }
            if (System.in.available() > 0) {
                break;
            }
            producer.commitTransaction();
        }
        var plain = new KafkaProducer<>(Map.of("bootstrap.servers", address), new StringSerializer(), new StringSerializer());
        while (true) {
            plain.send(new ProducerRecord<>("orders", "x".repeat(100_000)));
            plain.flush();
            for (int i = 0; i < 10; i++) {
                plain.send(new ProducerRecord<>("orders", "value"));
            }
            Thread.sleep(500);
        }
    }

    /** Prints a line with the MBean, the attribute and its value for all of Kafka's metrics. */
    private static void printMBeans(List<String> addresses) throws Exception {
        for (String address : addresses) {
            try (var connector = JMXConnectorFactory.connect(new JMXServiceURL("service:jmx:rmi:///jndi/rmi://" + address + "/jmxrmi"))) {
                var server = connector.getMBeanServerConnection();
                for (ObjectName bean : server.queryNames(new ObjectName("kafka.*:*"), null)) {
                    String[] names = {"Count", "Value"};
                    if (bean.getKeyProperty("name") == null) {
                        names = List.of(server.getMBeanInfo(bean).getAttributes()).stream().map(a -> a.getName()).toArray(String[]::new);
                    }
                    for (var attribute : server.getAttributes(bean, names).asList()) {
                        System.out.println(bean + "\t" + attribute.getName() + "\t" + attribute.getValue());
                    }
                }
            }
        }
    }
}
