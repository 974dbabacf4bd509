package shim;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.Properties;

/** Replaces a test's Java plugins by Seedlog's built-in features, where the test is about something else. See also {@link Logins}. */
final class Plugins {
  private static final String AUTHORIZER = "authorizer.class.name";
  private static final String PRINCIPAL_BUILDER = "principal.builder.class";
  private static final String STANDARD_AUTHORIZER = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";

  private static final String SERVER_RULES = "RULE:^O=A server,CN=.*$/server/,RULE:^.*,CN=super-user$/server/,";
  /** Mapping rules that give certificates the same principals as these builders do. */
  private static final Map<String, String> MAPPING_RULES = Map.of(
      "kafka.api.SslEndToEndAuthorizationTest$TestPrincipalBuilder", SERVER_RULES + "DEFAULT",
      "kafka.api.SslAdminIntegrationTest$TestPrincipalBuilder", SERVER_RULES + "RULE:^.*,CN=client$/client/,RULE:^.*$/ANONYMOUS/");

  private Plugins() {}

  static void replace(Properties file, String clusterId) throws IOException {
    replaceAuthorizer(file);
    replacePrincipalBuilder(file);
    replaceUnsignedToken(file);
    if (Boolean.parseBoolean(file.getProperty("remote.log.storage.system.enable"))) {
      file.put("remote.storage.dir", Files.createDirectories(Path.of("store-" + clusterId)).toAbsolutePath().toString());
    }
    // Seedlog always stores the state of share groups, and a test without a persister may have only one broker.
    if ("".equals(file.getProperty("group.share.persister.class.name"))) {
      file.putIfAbsent("share.coordinator.state.topic.replication.factor", "1");
      file.putIfAbsent("share.coordinator.state.topic.min.isr", "1");
    }
  }

  private static void replaceAuthorizer(Properties file) {
    // This one only adds a way to delay the changes of ACLs.
    file.replace(AUTHORIZER, "kafka.api.SslAdminIntegrationTest$TestableStandardAuthorizer", STANDARD_AUTHORIZER);
    // This one lets only the anonymous user alter credentials.
    if (file.replace(AUTHORIZER, "kafka.server.AlterCredentialsTest$TestStandardAuthorizer", STANDARD_AUTHORIZER)) {
      file.put("super.users", "User:ANONYMOUS");
      file.remove(PRINCIPAL_BUILDER, "kafka.server.AlterCredentialsTest$TestPrincipalBuilderReturningAuthorized");
    }
  }

  private static void replacePrincipalBuilder(Properties file) {
    String rules = MAPPING_RULES.get(file.getProperty(PRINCIPAL_BUILDER, ""));
    if (rules != null) {
      file.remove(PRINCIPAL_BUILDER);
      file.put("ssl.principal.mapping.rules", rules);
    }
  }

  /** In the tests with an OAuth server, the only broker would log in with an unsigned token. It asks that server instead. */
  private static void replaceUnsignedToken(Properties file) {
    String keys = file.getProperty("listener.name.sasl_plaintext.oauthbearer.sasl.oauthbearer.jwks.endpoint.url");
    if (keys != null) {
      file.put("sasl.oauthbearer.token.endpoint.url", keys.replace("/jwks", "/token"));
      file.put("sasl.oauthbearer.client.credentials.client.id", "broker");
      file.put("sasl.oauthbearer.client.credentials.client.secret", "test");
    }
  }
}
