package seedlog.junit;

import java.util.Map;

/** Where a record was written. */
public record Position(int partition, long offset) {
  static Position of(Map<?, ?> fields) {
    return new Position(Json.integer(fields, "partition"), Json.longInteger(fields, "offset"));
  }
}
