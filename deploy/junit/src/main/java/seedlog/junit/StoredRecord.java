package seedlog.junit;

import java.nio.charset.StandardCharsets;
import java.time.Instant;
import java.util.List;
import java.util.Map;

/** A record that was read. Its key and its value may be null. */
public record StoredRecord(int partition, long offset, Instant timestamp, byte[] keyBytes, byte[] valueBytes, List<Header> headers) {
  /** A header of a record. Its value may be null. */
  public record Header(String name, byte[] valueBytes) {
    /** Returns the value as text in UTF-8. */
    public String value() {
      return text(valueBytes);
    }

    @Override
    public String toString() {
      return name + "=" + value();
    }
  }

  static StoredRecord of(Map<?, ?> fields) {
    return new StoredRecord(
        Json.integer(fields, "partition"),
        Json.longInteger(fields, "offset"),
        Instant.ofEpochMilli(Json.longInteger(fields, "timestamp_ms")),
        Json.bytes(fields, "key"),
        Json.bytes(fields, "value"),
        Json.objects(fields, "headers", header -> new Header((String) header.get("name"), Json.bytes(header, "value"))));
  }

  /** Returns the key as text in UTF-8. */
  public String key() {
    return text(keyBytes);
  }

  /** Returns the value as text in UTF-8. */
  public String value() {
    return text(valueBytes);
  }

  /** Returns the text of the last header with this name, or null. */
  public String header(String name) {
    return headers.stream().filter(header -> header.name().equals(name)).reduce((first, last) -> last).map(Header::value).orElse(null);
  }

  private static String text(byte[] data) {
    return data == null ? null : new String(data, StandardCharsets.UTF_8);
  }

  @Override
  public String toString() {
    return "StoredRecord[partition=" + partition + ", offset=" + offset + ", key=" + key() + ", value=" + value() + ", headers=" + headers + "]";
  }
}
