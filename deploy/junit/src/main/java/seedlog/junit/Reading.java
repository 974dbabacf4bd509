package seedlog.junit;

import java.time.Duration;
import java.util.Map;

/** Selects the records to read, as in {@code Reading.of("invoices").partition(0).count(2)}. It is immutable. */
public final class Reading {
  final Map<String, ?> fields;

  private Reading(Map<String, ?> fields) {
    this.fields = fields;
  }

  /** Selects all committed records of a topic. */
  public static Reading of(String topic) {
    return new Reading(Map.of("topic", topic, "base64", true)).timeout(SeedlogCluster.DEFAULT_WAIT);
  }

  /** Waits until there are at least this many records. */
  public Reading count(int count) {
    return new Reading(Json.with(fields, "count", count));
  }

  /** Selects only this partition. */
  public Reading partition(int partition) {
    return new Reading(Json.with(fields, "partition", partition));
  }

  /** Leaves out the records before this offset, in each partition. */
  public Reading offset(long offset) {
    return new Reading(Json.with(fields, "offset", offset));
  }

  /** Turns keys in the format of the schema registry into JSON. */
  public Reading decodeKeys() {
    return new Reading(Json.with(fields, "decode_keys", true));
  }

  /** Turns values in the format of the schema registry into JSON. */
  public Reading decodeValues() {
    return new Reading(Json.with(fields, "decode_values", true));
  }

  /** Fails after this time. The default is a minute. */
  public Reading timeout(Duration timeout) {
    return new Reading(Json.with(fields, "timeout_ms", timeout.toMillis()));
  }
}
