package seedlog.junit;

import java.util.List;
import java.util.Map;

/** Says what must become of the records of a topic. It is immutable, and takes effect through {@link SeedlogCluster#expect}. */
public final class Expectation {
  final Map<String, ?> fields;

  private Expectation(Map<String, ?> fields) {
    this.fields = fields;
  }

  /** Expects each record of the input topic in one of the outputs. */
  public static Expectation atLeastOnce(String input, String... outputs) {
    return new Expectation(Map.of("guarantee", "at-least-once", "input", input, "outputs", List.of(outputs)));
  }

  /** Also expects that the outputs repeat no record. */
  public static Expectation exactlyOnce(String input, String... outputs) {
    return new Expectation(Map.of("guarantee", "exactly-once", "input", input, "outputs", List.of(outputs)));
  }

  /** Identifies a record by {@code value}, {@code header=NAME}, {@code json=PATH} or {@code key-json=PATH} instead of its key. */
  public Expectation match(String match) {
    return new Expectation(Json.with(fields, "match", match));
  }

  /** Also expects the records of each key in their order. */
  public Expectation ordered() {
    return new Expectation(Json.with(fields, "ordered", true));
  }
}
