package seedlog.junit;

import java.util.Map;

/** A fault that applies to matching requests. */
public final class Rule {
  private final SeedlogCluster cluster;
  private final Map<String, ?> id;

  Rule(SeedlogCluster cluster, Map<?, ?> result) {
    this.cluster = cluster;
    this.id = Map.of("rule", result.get("rule"));
  }

  /** Returns how often the rule has applied. */
  public int hits() {
    return Json.integer(cluster.command("rule_hits", id), "hits");
  }

  /** Ends the rule. */
  public void remove() {
    cluster.command("remove_rule", id);
  }
}
