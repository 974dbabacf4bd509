import com.fasterxml.jackson.databind.ObjectMapper;
import java.lang.reflect.Field;
import java.lang.reflect.Modifier;
import java.lang.reflect.ParameterizedType;
import java.lang.reflect.Type;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.compress.Compression;
import org.apache.kafka.common.errors.UnsupportedVersionException;
import org.apache.kafka.common.metadata.MetadataRecordType;
import org.apache.kafka.common.protocol.ApiMessage;
import org.apache.kafka.common.protocol.ByteBufferAccessor;
import org.apache.kafka.common.protocol.Message;
import org.apache.kafka.common.protocol.MessageUtil;
import org.apache.kafka.common.protocol.ObjectSerializationCache;
import org.apache.kafka.common.record.internal.MemoryRecords;
import org.apache.kafka.common.record.internal.SimpleRecord;
import org.apache.kafka.common.utils.Utils;
import org.apache.kafka.metadata.MetadataRecordSerde;
import org.apache.kafka.server.common.ApiMessageAndVersion;
import org.apache.kafka.server.common.MetadataVersion;

/** Writes test vectors with Kafka's own encoders into the directory given as the argument. */
public final class Vectors {
    private final short version;
    private int counter = 1;

    private Vectors(short version) {
        this.version = version;
    }

    public static void main(String[] args) throws Exception {
        write(Path.of(args[0], "metadata-records.json"), metadataRecords());
        write(Path.of(args[0], "metadata-versions.json"), metadataVersions());
        write(Path.of(args[0], "record-sets.json"), recordSets());
    }

    private static void write(Path path, List<Map<String, Object>> rows) throws Exception {
        var lines = new ArrayList<String>();
        var json = new ObjectMapper();
        for (var row : rows) {
            lines.add(json.writeValueAsString(new TreeMap<>(row)));
        }
        Files.writeString(path, "[\n" + String.join(",\n", lines) + "\n]\n");
    }

    private static List<Map<String, Object>> recordSets() {
        var rows = new ArrayList<Map<String, Object>>();
        for (byte magic = 0; magic <= 2; magic++) {
            for (String codec : List.of("none", "gzip", "snappy", "lz4", "zstd").subList(0, magic < 2 ? 4 : 5)) {
                var set = MemoryRecords.withRecords(magic, 100L, Compression.of(codec).build(),
                    new SimpleRecord(1000, bytes("a"), bytes("one")),
                    new SimpleRecord(3000, null, bytes("two".repeat(500))),
                    new SimpleRecord(2000, bytes(""), null));
                rows.add(Map.of("magic", magic, "codec", codec, "wire", Utils.toArray(set.buffer())));
            }
        }
        return rows;
    }

    private static byte[] bytes(String text) {
        return text.getBytes(StandardCharsets.UTF_8);
    }

    private static List<Map<String, Object>> metadataVersions() {
        var rows = new ArrayList<Map<String, Object>>();
        for (var v : MetadataVersion.VERSIONS) {
            rows.add(Map.of("name", v.version(), "level", v.featureLevel(), "partition", v.partitionRecordVersion(),
                "partitionChange", v.partitionChangeRecordVersion(), "registerBroker", v.registerBrokerRecordVersion()));
        }
        return rows;
    }

    private static List<Map<String, Object>> metadataRecords() throws Exception {
        var rows = new ArrayList<Map<String, Object>>();
        for (var type : MetadataRecordType.values()) {
            for (short version = type.lowestSupportedVersion(); version <= type.highestSupportedVersion(); version++) {
                ApiMessage message = type.newMetadataRecord();
                var fields = new Vectors(version).fill(message);
                var record = new ApiMessageAndVersion(message, version);
                var cache = new ObjectSerializationCache();
                var buffer = ByteBuffer.allocate(MetadataRecordSerde.INSTANCE.recordSize(record, cache));
                MetadataRecordSerde.INSTANCE.write(record, cache, new ByteBufferAccessor(buffer));
                rows.add(Map.of("type", type.id(), "version", version, "fields", fields, "wire", buffer.array()));
            }
        }
        return rows;
    }

    /** A field's value for Kafka, and the same value for the JSON file. */
    private record Value(Object kafka, Object json) {}

    /** Gives each field that exists in this version its own value, and returns the values by name. */
    private Map<String, Object> fill(Message message) throws Exception {
        var fields = new TreeMap<String, Object>();
        for (Field field : message.getClass().getDeclaredFields()) {
            if ((field.getModifiers() & (Modifier.STATIC | Modifier.PRIVATE)) != 0) {
                continue;
            }
            field.setAccessible(true);
            Object initial = field.get(message);
            Value value = next(field.getGenericType());
            field.set(message, value.kafka);
            if (roundTrips(message)) {
                fields.put(field.getName(), value.json);
            } else {
                field.set(message, initial);
            }
        }
        return fields;
    }

    private boolean roundTrips(Message message) throws Exception {
        try {
            Message copy = message.getClass().getConstructor().newInstance();
            copy.read(MessageUtil.toByteBufferAccessor(message, version), version);
            return copy.equals(message);
        } catch (UnsupportedVersionException e) {
            return false;
        }
    }

    private Value next(Type type) throws Exception {
        int n = ++counter;
        Object scalar = switch (type.getTypeName()) {
            case "boolean" -> n % 2 == 0;
            case "byte" -> (byte) n;
            case "short" -> (short) n;
            case "int", "java.lang.Integer" -> n;
            case "long" -> (long) n;
            case "double" -> n + 0.5;
            case "byte[]" -> bytes("b" + n);
            case "java.lang.String" -> "s" + n;
            default -> null;
        };
        if (scalar != null) {
            return new Value(scalar, scalar);
        }
        if (type == Uuid.class) {
            return new Value(new Uuid((long) n << 56, 0), List.of(n)); // the leading bytes
        }
        if (type instanceof ParameterizedType list) {
            Value element = next(list.getActualTypeArguments()[0]);
            return new Value(List.of(element.kafka), List.of(element.json));
        }
        Object object = ((Class<?>) type).getConstructor().newInstance();
        if (object instanceof Message message) {
            return new Value(message, fill(message));
        }
        Value elements = next(object.getClass().getGenericSuperclass());
        Collection.class.getMethod("addAll", Collection.class).invoke(object, elements.kafka);
        return new Value(object, elements.json);
    }
}
