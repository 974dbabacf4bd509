package seedlog.junit;

import java.nio.charset.StandardCharsets;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Base64;
import java.util.List;
import java.util.Map;

/** A record to write, as in {@code Message.of("a book").key("order 1")}. Text is written as UTF-8. It is immutable. */
public final class Message {
  // A request has at most 1 MiB. This leaves room for its other fields.
  private static final int BATCH_MAX_BYTES = 1_000_000;

  private final Map<String, ?> fields;

  private Message(Map<String, ?> fields) {
    this.fields = fields;
  }

  /** Returns a record with a value of text. */
  public static Message of(String value) {
    return of(bytes(value));
  }

  /** Returns a record with a value of bytes. */
  public static Message of(byte[] value) {
    return new Message(Map.of("headers", List.of())).with("value", base64(value));
  }

  /** Returns a record whose value is null. */
  public static Message tombstone(String key) {
    return of((byte[]) null).key(key);
  }

  /** Sets a key of text. */
  public Message key(String key) {
    return key(bytes(key));
  }

  /** Sets a key of bytes. */
  public Message key(byte[] key) {
    return with("key", base64(key));
  }

  /** Adds a header of text. */
  public Message header(String name, String value) {
    return header(name, bytes(value));
  }

  /** Adds a header of bytes. */
  public Message header(String name, byte[] value) {
    List<Object> headers = new ArrayList<>((List<?>) fields.get("headers"));
    headers.add(Json.with(Map.of("name", name), "value", base64(value)));
    return with("headers", headers);
  }

  /** Sets the partition. By default, the key chooses it as in Kafka's producer. */
  public Message partition(int partition) {
    return with("partition", partition);
  }

  /** Sets the timestamp. The default is the time of the write. */
  public Message timestamp(Instant timestamp) {
    return with("timestamp_ms", timestamp.toEpochMilli());
  }

  /** Takes the key as JSON, and writes it in the format of this subject of the schema registry. */
  public Message keySchema(String subject) {
    return with("key_schema", subject);
  }

  /** Takes the value as JSON, and writes it in the format of this subject of the schema registry. */
  public Message valueSchema(String subject) {
    return with("value_schema", subject);
  }

  private Message with(String name, Object value) {
    return new Message(Json.with(fields, name, value));
  }

  private static byte[] bytes(String text) {
    return text == null ? null : text.getBytes(StandardCharsets.UTF_8);
  }

  private static String base64(byte[] data) {
    return data == null ? null : Base64.getEncoder().encodeToString(data);
  }

  /** Splits the messages into lists that each fit into a request. */
  static List<List<Map<String, ?>>> batchesOf(List<Message> messages) {
    List<List<Map<String, ?>>> batches = new ArrayList<>();
    int size = 0;
    for (Message message : messages) {
      int added = bytes(Json.write(message.fields)).length + ",".length();
      if (batches.isEmpty() || size + added > BATCH_MAX_BYTES) {
        batches.add(new ArrayList<>());
        size = 0;
      }
      batches.get(batches.size() - 1).add(message.fields);
      size += added;
    }
    return batches;
  }
}
