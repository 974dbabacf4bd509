package shim;

import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import kafka.server.ControllerServer;
import kafka.server.SharedServer;
import org.apache.kafka.server.ProcessRole;

/** The nodes of the running tests. Kafka's patched servers call this class instead of doing their work. */
public final class Nodes {
  private static final Pattern CRASH = Pattern.compile("(?m)^(panic|fatal error): .*");

  // In Kafka, the broker and the controller of a combined node have the same SharedServer.
  private static final Map<SharedServer, Node> all = new ConcurrentHashMap<>();

  private Nodes() {}

  /** Handles a call of a method of a BrokerServer, a ControllerServer or a SharedServer. */
  public static Object call(SharedServer shared, Object server, String name, Class<?>[] types, Object[] args) throws Exception {
    Node node = all.computeIfAbsent(shared, Node::new);
    switch (name) {
      case "startup" -> {
        if (server instanceof ControllerServer controller) {
          node.startController(controller.socketServerFirstBoundPortFuture());
        } else {
          node.startBroker();
        }
      }
      case "shutdown" -> {
        if (server instanceof ControllerServer) {
          node.stop();
        } else {
          node.stopBroker();
        }
      }
      case "awaitShutdown" -> {
        // shutdown has already waited.
      }
      default -> {
        return new ServerView(node).answer(server.getClass().getMethod(name, types), args);
      }
    }
    return null;
  }

  /** Kills the nodes of a cluster whose directories are about to be deleted. */
  public static void killCluster(String clusterId) {
    all.forEach((shared, node) -> {
      if (shared.clusterId().equals(clusterId)) {
        node.kill();
      }
    });
  }

  /** Sums one of Seedlog's metrics over the running controllers. */
  public static long total(String metric) {
    return controllers().mapToLong(node -> node.metric(metric).orElse(0)).sum();
  }

  /** Waits until all running nodes have applied the metadata that any controller has applied. */
  public static void awaitMetadata() throws InterruptedException {
    long committed = controllers().mapToLong(Node::metadataOffset).max().orElse(-1);
    while (all.values().stream().anyMatch(node -> node.alive() && node.metadataOffset() < committed)) {
      Thread.sleep(30);
    }
  }

  static Stream<Node> controllers() {
    return all.values().stream().filter(node -> node.alive() && node.config.processRoles().contains(ProcessRole.ControllerRole));
  }

  static void killAll() {
    all.values().forEach(Node::kill);
    all.clear();
  }

  /** Returns the logs of the nodes that have run, notes their crashes, and forgets the nodes that have stopped. */
  static List<String> takeLogs() throws IOException {
    List<String> logs = new ArrayList<>();
    for (Node node : all.values()) {
      String log = node.log();
      if (!log.isEmpty()) {
        logs.add("==== node " + node.config.nodeId() + "\n" + log);
      }
      CRASH.matcher(log).results().forEach(crash -> Problems.note("crash: " + crash.group()));
    }
    all.values().removeIf(node -> !node.alive());
    return logs;
  }
}
