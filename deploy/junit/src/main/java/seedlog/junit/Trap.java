package seedlog.junit;

import java.time.Duration;
import java.util.Map;

/** Holds a client at one step of its work, so that the test can crash the application exactly there. */
public final class Trap {
  private final SeedlogCluster cluster;
  private final Map<String, ?> id;

  Trap(SeedlogCluster cluster, Map<?, ?> result) {
    this.cluster = cluster;
    this.id = Map.of("trap", result.get("trap"));
  }

  /** Waits until the trap holds a client. Other calls to the cluster wait meanwhile. */
  public Moment await(Duration timeout) {
    Map<?, ?> held = cluster.command("await_trap", Json.with(id, "timeout_ms", timeout.toMillis()));
    return new Moment((String) held.get("step"), (String) held.get("client_id"), (String) held.get("topic"), Json.integer(held, "partition"),
        ((Number) held.get("from")).longValue(), ((Number) held.get("to")).longValue());
  }

  /** Lets the client go on, and ends the trap. */
  public void release() {
    cluster.command("release_trap", id);
  }

  /** Closes the client's connection, and ends the trap. */
  public void cut() {
    cluster.command("cut_trap", id);
  }
}
