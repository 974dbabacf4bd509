package seedlog.junit;

import java.util.List;
import java.util.Map;

/** Allows or denies operations, as in {@code Acl.allow("User:shop", "read", "write").onTopic("orders")}. It is immutable. */
public final class Acl {
  private final Map<String, ?> fields;

  private Acl(Map<String, ?> fields) {
    this.fields = fields;
  }

  static Map<String, ?> fieldsOf(List<Acl> acls) {
    return Map.of("acls", acls.stream().map(acl -> acl.fields).toList());
  }

  /** Allows a principal some operations, on the resource that a later call names. */
  public static Acl allow(String principal, String... operations) {
    return new Acl(Map.of("principal", principal, "operations", List.of(operations)));
  }

  /** Denies a principal some operations, even if another ACL allows them. */
  public static Acl deny(String principal, String... operations) {
    return new Acl(Json.with(allow(principal, operations).fields, "deny", true));
  }

  /** Names a topic, or all topics with {@code *}. */
  public Acl onTopic(String topic) {
    return on("topic", topic);
  }

  /** Names a group. */
  public Acl onGroup(String group) {
    return on("group", group);
  }

  /** Names a transactional ID. */
  public Acl onTransactionalId(String transactionalId) {
    return on("transactional-id", transactionalId);
  }

  /** Names the cluster. */
  public Acl onCluster() {
    return on("cluster", null);
  }

  /** Names a resource of any type, such as {@code delegation-token}. */
  public Acl on(String resource, String name) {
    return new Acl(Json.with(Json.with(fields, "resource", resource), "name", name));
  }

  /** Takes the resource's name as a prefix. */
  public Acl prefixed() {
    return new Acl(Json.with(fields, "prefixed", true));
  }

  /** Applies only to clients at this IP address. */
  public Acl host(String host) {
    return new Acl(Json.with(fields, "host", host));
  }
}
