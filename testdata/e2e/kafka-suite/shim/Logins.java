package shim;

import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.Set;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.stream.Collectors;
import org.apache.kafka.common.message.SaslAuthenticateRequestData;
import org.apache.kafka.common.message.SaslHandshakeRequestData;
import org.apache.kafka.common.network.ListenerName;
import org.apache.kafka.common.requests.SaslAuthenticateRequest;
import org.apache.kafka.common.requests.SaslHandshakeRequest;
import org.apache.kafka.common.security.auth.KafkaPrincipalBuilder;
import org.apache.kafka.common.security.auth.PlaintextAuthenticationContext;
import org.apache.kafka.common.security.plain.PlainLoginModule;
import org.apache.kafka.common.utils.Utils;

/**
 * Stands in for the principal builders of the authorizer tests, which give each plaintext listener a fixed principal. Seedlog loads
 * no Java classes, so the listener moves behind a relay that logs in as that principal.
 *
 * <pre>
 * client --plaintext-- relay on the advertised port --SASL/PLAIN-- Seedlog
 * </pre>
 */
final class Logins {
  private static final String NODE_LISTENER = "NODES";
  private static final String NODE_USER = "nodes";
  private static final String PASSWORD = "test";

  private final List<ServerSocket> relays = new CopyOnWriteArrayList<>();
  private KafkaPrincipalBuilder builder; // null if the test has none that can be replaced

  /** Changes the settings and starts the relays, if the test has such a builder. */
  void replacePrincipalBuilder(Properties file, Map<String, Integer> ports, String controllerListener) throws Exception {
    boolean authorizerTest = file.getProperty("principal.builder.class", "").contains("Authorizer");
    boolean secure = file.getProperty("listener.security.protocol.map", "").matches(".*(SSL|SASL).*");
    if (!authorizerTest || secure) {
      return;
    }
    builder = Utils.newInstance((String) file.remove("principal.builder.class"), KafkaPrincipalBuilder.class);

    // The nodes log in by themselves, so brokers need a listener without a relay.
    Map<String, Integer> advertised = new LinkedHashMap<>(ports);
    file.remove("inter.broker.listener.name");
    if (file.getProperty("process.roles").contains("broker")) {
      advertised.put(NODE_LISTENER, Wire.freePort());
      file.remove("security.inter.broker.protocol");
      file.put("inter.broker.listener.name", NODE_LISTENER);
    }
    Map<String, Integer> bound = new LinkedHashMap<>(advertised);
    for (String listener : ports.keySet()) {
      if (!listener.equals(controllerListener)) {
        bound.put(listener, Wire.freePort());
        startRelay(ports.get(listener), bound.get(listener), userOf(listener));
      }
    }
    file.put("listeners", endpoints(bound));
    file.put("advertised.listeners", endpoints(advertised));

    Set<String> listeners = new LinkedHashSet<>(bound.keySet());
    listeners.add(controllerListener);
    enablePlain(file, listeners);
  }

  /** Connects to a listener without a relay. */
  Socket connectAsNode(int port) throws IOException {
    return builder == null ? Wire.connect(port) : logIn(port, NODE_USER);
  }

  void closeRelays() {
    relays.forEach(relay -> Utils.closeQuietly(relay, "relay"));
    relays.clear();
  }

  private void enablePlain(Properties file, Set<String> listeners) {
    for (String listener : listeners) {
      String jaas = "%1$s required username=\"%2$s\" password=\"%3$s\" user_%2$s=\"%3$s\"".formatted(PlainLoginModule.class.getName(), NODE_USER, PASSWORD);
      if (!listener.equals(NODE_LISTENER)) {
        jaas += " user_%s=\"%s\"".formatted(userOf(listener), PASSWORD);
      }
      file.put(new ListenerName(listener).configPrefix() + "plain.sasl.jaas.config", jaas + ";");
    }
    file.put("listener.security.protocol.map", listeners.stream().map(name -> name + ":SASL_PLAINTEXT").collect(Collectors.joining(",")));
    file.put("sasl.enabled.mechanisms", "PLAIN");
    file.put("sasl.mechanism.inter.broker.protocol", "PLAIN");
    file.put("sasl.mechanism.controller.protocol", "PLAIN");
    file.merge("super.users", "User:" + NODE_USER, (others, nodes) -> others + ";" + nodes);
  }

  private String userOf(String listener) {
    return builder.build(new PlaintextAuthenticationContext(InetAddress.getLoopbackAddress(), listener)).getName();
  }

  private void startRelay(int from, int to, String user) throws IOException {
    var relay = new ServerSocket(from, 50, InetAddress.getLoopbackAddress());
    relays.add(relay);
    Wire.spawn(() -> {
      while (!relay.isClosed()) {
        Socket client = relay.accept();
        Wire.spawn(() -> serve(client, to, user));
      }
    });
  }

  private static void serve(Socket client, int port, String user) throws IOException {
    try (client; Socket node = logIn(port, user)) {
      client.setTcpNoDelay(true);
      Wire.spawn(() -> copy(node, client));
      copy(client, node);
    }
  }

  private static void copy(Socket from, Socket to) throws IOException {
    try (from; to) {
      from.getInputStream().transferTo(to.getOutputStream());
    }
  }

  private static Socket logIn(int port, String user) throws IOException {
    Socket socket = Wire.connect(port);
    byte[] credentials = Utils.utf8("\0" + user + "\0" + PASSWORD);
    Wire.ask(socket, new SaslHandshakeRequest(new SaslHandshakeRequestData().setMechanism("PLAIN"), (short) 1));
    Wire.ask(socket, new SaslAuthenticateRequest(new SaslAuthenticateRequestData().setAuthBytes(credentials), (short) 1));
    return socket;
  }

  private static String endpoints(Map<String, Integer> ports) {
    return ports.entrySet().stream().map(port -> port.getKey() + "://localhost:" + port.getValue()).collect(Collectors.joining(","));
  }
}
