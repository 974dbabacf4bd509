package seedlog.junit;

import java.util.Map;

/** Says how a client connects, as in {@code Login.of("shop").mechanism("SCRAM-SHA-512")}. It is immutable. */
public final class Login {
  final Map<String, ?> fields;

  private Login(Map<String, ?> fields) {
    this.fields = fields;
  }

  /** Connects as the cluster's first user, if it has one, and with its first security protocol. */
  public static Login byDefault() {
    return new Login(Map.of());
  }

  /** Connects as this user. With the security protocol {@code SSL}, the client gets a certificate for that name. */
  public static Login of(String user) {
    return new Login(Map.of("user", user));
  }

  /** Uses {@code PLAIN}, {@code SCRAM-SHA-256} or {@code SCRAM-SHA-512}. */
  public Login mechanism(String mechanism) {
    return new Login(Json.with(fields, "mechanism", mechanism));
  }

  /** Uses the listener with this security protocol. */
  public Login securityProtocol(String protocol) {
    return new Login(Json.with(fields, "security_protocol", protocol));
  }
}
