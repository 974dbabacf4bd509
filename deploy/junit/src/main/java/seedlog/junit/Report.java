package seedlog.junit;

import java.util.List;
import java.util.Map;

/** The mistakes that the brokers saw, and what they could not check. */
public record Report(List<Finding> findings, List<String> notChecked, String text) {
  static Report of(Map<?, ?> result) {
    return new Report(
        Json.objects(result, "findings", Report::finding),
        ((List<?>) result.get("not_checked")).stream().map(String.class::cast).toList(),
        (String) result.get("text"));
  }

  private static Finding finding(Map<?, ?> fields) {
    return new Finding((String) fields.get("kind"), (String) fields.get("client_id"), (String) fields.get("problem"), (String) fields.get("remedy"));
  }

  @Override
  public String toString() {
    return text;
  }
}
