package seedlog.junit;

import java.util.Map;

/** Selects the requests of a rule, as in {@code Requests.of("Produce").topic("orders").count(1)}. It is immutable. */
public final class Requests {
  final Map<String, ?> fields;

  private Requests(Map<String, ?> fields) {
    this.fields = fields;
  }

  /** Selects the requests of an API, by Kafka's name. */
  public static Requests of(String api) {
    return new Requests(Map.of("api", api));
  }

  /** Selects requests for a call that implies its API: {@code refuseSends}, {@code abortTransactions} or {@code holdAt}. */
  public static Requests any() {
    return new Requests(Map.of());
  }

  /** Selects only the requests for this topic. */
  public Requests topic(String topic) {
    return new Requests(Json.with(fields, "topic", topic));
  }

  /** Selects only the requests of this client. */
  public Requests clientId(String clientId) {
    return new Requests(Json.with(fields, "client_id", clientId));
  }

  /** Ends the rule after this many requests. */
  public Requests count(int count) {
    return new Requests(Json.with(fields, "count", count));
  }
}
