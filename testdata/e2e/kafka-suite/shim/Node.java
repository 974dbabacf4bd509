package shim;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.time.Instant;
import java.util.OptionalLong;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.locks.LockSupport;
import java.util.regex.Pattern;
import kafka.server.KafkaConfig;
import kafka.server.SharedServer;

/** A process of `seedlog start` that stands in for one of Kafka's servers, in the directories that the test has formatted. */
final class Node {
  private static final Duration PATIENCE = Duration.ofMinutes(2);
  private static final long SHORT_TASK_DELAY_MS = 100; // what Kafka's test harness sets

  final KafkaConfig config;
  final Settings settings;
  final MetadataReplay metadata;

  private volatile Process process;
  private volatile Path logFile;
  private volatile boolean brokerRunning;
  private volatile boolean onlyController; // a combined node whose broker the test has stopped

  Node(SharedServer shared) {
    config = shared.brokerConfig();
    settings = new Settings(shared);
    metadata = new MetadataReplay(config, this::metadataOffset);
  }

  boolean alive() {
    return process != null && process.isAlive();
  }

  boolean brokerRunning() {
    return brokerRunning && alive();
  }

  void startController(CompletableFuture<Integer> boundPort) throws Exception {
    launch();
    boundPort.complete(settings.controllerPort());
    // One of several voters is not ready before the others have started.
    await(config.quorumConfig().voters().size() == 1 ? "/readyz" : "/healthz");
  }

  void startBroker() throws Exception {
    if (onlyController) {
      stop();
      onlyController = false;
    }
    launch();
    await("/readyz");
    // Some tests write timestamps of 1970, and rely on a start that lasts beyond the first check of retention.
    long firstCheckMs = config.getLong("log.initial.task.delay.ms");
    if (firstCheckMs <= SHORT_TASK_DELAY_MS) {
      Thread.sleep(firstCheckMs);
    }
    brokerRunning = true;
  }

  /** Kafka's tests can stop the broker of a combined node alone. Seedlog then starts again without that role. */
  void stopBroker() throws Exception {
    if (onlyController) {
      return;
    }
    boolean combined = config.processRoles().size() == 2;
    onlyController = combined && brokerRunning() && !Teardown.running();
    stop();
    if (onlyController) {
      launch();
    }
  }

  void stop() throws InterruptedException {
    if (alive() && !Teardown.running()) {
      process.destroy();
      if (!process.waitFor(PATIENCE.toSeconds(), TimeUnit.SECONDS)) {
        Problems.note("node " + config.nodeId() + " did not stop");
      }
    }
    kill();
  }

  void kill() {
    brokerRunning = false;
    settings.logins.closeRelays();
    // Process.waitFor would throw in a test that JUnit has interrupted.
    while (alive()) {
      process.destroyForcibly();
      LockSupport.parkNanos(1_000_000);
    }
  }

  /** Returns the settings and the output of each start. */
  String log() throws IOException {
    return logFile == null ? "" : new String(Files.readAllBytes(logFile), StandardCharsets.UTF_8);
  }

  long metadataOffset() {
    return metric("metadata_offset").orElse(-1);
  }

  OptionalLong metric(String series) {
    var line = Pattern.compile("(?m)^seedlog_" + Pattern.quote(series) + " (\\S+)").matcher(get("/metrics"));
    return line.find() ? OptionalLong.of((long) Double.parseDouble(line.group(1))) : OptionalLong.empty();
  }

  private void launch() throws Exception {
    // Nodes start one at a time. A process that is being started shares the sockets that the test kit has bound for the other nodes,
    // so closing one of those would not free its port.
    synchronized (Node.class) {
      if (!alive()) {
        startProcess();
      }
    }
  }

  private void startProcess() throws Exception {
    Path file = Files.createTempFile("node", ".properties");
    try (var out = Files.newOutputStream(file)) {
      settings.translate(onlyController).store(out, null);
    }
    if (logFile == null) {
      logFile = Files.createTempFile("node", ".log");
    }
    Files.write(logFile, Files.readAllBytes(file), StandardOpenOption.APPEND);

    var command = new ProcessBuilder(System.getProperty("seedlog.binary"), "start", "--config", file.toString());
    command.redirectErrorStream(true).redirectOutput(ProcessBuilder.Redirect.appendTo(logFile.toFile()));
    String jaas = System.getProperty("java.security.auth.login.config");
    if (jaas != null && Files.exists(Path.of(jaas))) {
      command.environment().put("KAFKA_OPTS", "-Djava.security.auth.login.config=" + jaas);
    }
    process = command.start();
  }

  private void await(String path) throws Exception {
    Instant deadline = Instant.now().plus(PATIENCE);
    while (!get(path).startsWith("HTTP/1.0 200")) {
      if (!alive()) {
        String lastLine = log().lines().reduce("", (earlier, later) -> later);
        throw new IllegalStateException(Problems.obstacle("refused: " + lastLine));
      }
      if (Instant.now().isAfter(deadline)) {
        throw new TimeoutException("node " + config.nodeId() + " is not ready");
      }
      Thread.sleep(30);
    }
  }

  /** Returns an HTTP response, or "" without one. The JDK's clients would start threads, which the tests report as leaks. */
  private String get(String path) {
    try (var socket = Wire.connect(settings.httpPort)) {
      socket.setSoTimeout((int) PATIENCE.toMillis());
      socket.getOutputStream().write(("GET " + path + " HTTP/1.0\r\nHost: localhost\r\n\r\n").getBytes(StandardCharsets.UTF_8));
      return new String(socket.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
    } catch (IOException e) {
      return "";
    }
  }
}
