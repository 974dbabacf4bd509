package seedlog.junit;

import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.extension.AfterAllCallback;
import org.junit.jupiter.api.extension.AfterEachCallback;
import org.junit.jupiter.api.extension.BeforeAllCallback;
import org.junit.jupiter.api.extension.BeforeEachCallback;
import org.junit.jupiter.api.extension.ExtensionContext;

/**
 * A Kafka-compatible cluster in memory, which starts at its first use. Node IDs begin at 1.
 *
 * <pre>
 * &#64;RegisterExtension
 * final SeedlogCluster cluster = new SeedlogCluster().withNodes(3);
 * </pre>
 *
 * <p>An instance field gives each test a new cluster. With a static field, the tests of a class share one: topics stay, and faults and
 * expectations end with each test. Without the extension, write {@code try (var cluster = new SeedlogCluster().start())}.
 */
public final class SeedlogCluster implements BeforeAllCallback, BeforeEachCallback, AfterEachCallback, AfterAllCallback, AutoCloseable {
  private final List<String> flags = new ArrayList<>();
  private Duration timeout = Duration.ofMinutes(3);
  private boolean keepRunning;
  private FixtureProcess process;
  private boolean closed;
  private volatile boolean managed; // whether JUnit or the caller of start() will end the test
  private int runningClasses; // nested classes and subclasses share a static field

  /** Describes a cluster of one node. */
  public SeedlogCluster() {}

  /** Sets the number of nodes, which is 1 or 3. */
  public SeedlogCluster withNodes(int nodes) {
    return withFlag("--nodes=" + nodes);
  }

  /** Sets a broker setting on every node. */
  public SeedlogCluster withSetting(String name, Object value) {
    return withFlag("--set=" + name + "=" + value);
  }

  /** Creates what a file for {@code seedlog apply} declares. */
  public SeedlogCluster withApply(Path file) {
    return withFlag("--apply=" + file);
  }

  /** Also runs a schema registry. */
  public SeedlogCluster withSchemaRegistry() {
    return withFlag("--schema-registry");
  }

  /** Sets the memory limit in MiB, at which the nodes refuse records. */
  public SeedlogCluster withMemoryMb(int limit) {
    return withFlag("--memory-mb=" + limit);
  }

  /** Kills the cluster if its start or a call takes longer. The default is three minutes. */
  public synchronized SeedlogCluster withTimeout(Duration timeout) {
    requireNotStarted();
    this.timeout = timeout;
    return this;
  }

  /** Keeps the cluster until the JVM exits. Spring needs that, because it keeps an application running after its test class. */
  public synchronized SeedlogCluster keepRunning() {
    keepRunning = true;
    return this;
  }

  /** Starts a cluster that is not registered as an extension. The caller must close it, which checks the expectations. */
  public SeedlogCluster start() {
    process();
    managed = true;
    return this;
  }

  private synchronized SeedlogCluster withFlag(String flag) {
    requireNotStarted();
    flags.add(flag);
    return this;
  }

  private void requireNotStarted() {
    if (process != null) {
      throw new IllegalStateException("the cluster has started, so its options cannot change");
    }
  }

  private synchronized FixtureProcess process() {
    if (closed) {
      throw new SeedlogException("the cluster was closed; to use it after its test or class, create it with keepRunning()");
    }
    if (process == null) {
      process = new FixtureProcess(flags, timeout);
    }
    return process;
  }

  @Override
  public synchronized void beforeAll(ExtensionContext context) {
    runningClasses++;
    beforeEach(context);
  }

  @Override
  public synchronized void beforeEach(ExtensionContext context) {
    managed = true;
    closed = false;
  }

  @Override
  public synchronized void afterEach(ExtensionContext context) {
    endTest(context.getExecutionException().orElse(null), keepRunning || runningClasses > 0);
  }

  @Override
  public synchronized void afterAll(ExtensionContext context) {
    runningClasses = Math.max(0, runningClasses - 1); // JUnit skips beforeAll if an earlier extension has failed
    afterEach(context);
  }

  /** Ends the cluster. Throws an AssertionError if an expectation does not hold or a node has failed. */
  @Override
  public synchronized void close() {
    endTest(null, false);
  }

  private void endTest(Throwable failure, boolean reuse) {
    if (process == null) {
      return;
    }
    try {
      Map<?, ?> verdict = process.call("end_test", Map.of("failed", failure != null));
      String text = (String) verdict.get("text");
      if (failure == null && !(Boolean) verdict.get("passed")) {
        throw new AssertionError(text);
      }
      if (failure != null && !text.isEmpty()) {
        Throwable diagnostics = new SeedlogException(text);
        diagnostics.setStackTrace(new StackTraceElement[0]);
        failure.addSuppressed(diagnostics);
      }
    } finally {
      if (reuse) {
        process.call("reset", Map.of());
      } else {
        process.close();
        process = null;
        closed = true;
      }
    }
  }

  /** Returns the value for {@code bootstrap.servers}. */
  public String bootstrapServers() {
    return (String) process().greeting.get("bootstrap_servers");
  }

  /** Returns the value for {@code schema.registry.url}. */
  public String schemaRegistryUrl() {
    if (process().greeting.get("schema_registry_url") instanceof String url) {
      return url;
    }
    throw new IllegalStateException("the cluster has no schema registry; create it with withSchemaRegistry()");
  }

  /** Returns the ID of the process that runs all nodes. */
  public long pid() {
    return process().pid();
  }

  /** Sends any command of the fixture protocol, and returns its result. */
  public Map<?, ?> command(String name, Map<String, ?> fields) {
    return process().call(name, fields);
  }

  /** Creates a topic with the brokers' defaults, and waits until its partitions have leaders. */
  public void createTopic(String topic) {
    command("create_topic", Map.of("topic", topic));
  }

  /** Creates a topic with a number of partitions. */
  public void createTopic(String topic, int partitions) {
    command("create_topic", Map.of("topic", topic, "partitions", partitions));
  }

  /** Creates a topic with a replication factor and topic settings. */
  public void createTopic(String topic, int partitions, int replicas, Map<String, ?> settings) {
    command("create_topic", Map.of("topic", topic, "partitions", partitions, "replicas", replicas, "settings", settings));
  }

  /** Deletes a topic. */
  public void deleteTopic(String topic) {
    command("delete_topic", Map.of("topic", topic));
  }

  /** Returns the node that leads a partition, after a failover that is under way. */
  public int leader(String topic, int partition) {
    return Json.integer(command("leader", Map.of("topic", topic, "partition", partition)), "node");
  }

  /** Makes a node the leader of a partition. */
  public void moveLeader(String topic, int partition, int to) {
    command("move_leader", Map.of("topic", topic, "partition", partition, "to", to));
  }

  /** Returns the node that coordinates a group. */
  public int groupCoordinator(String group) {
    return Json.integer(command("group_coordinator", Map.of("group", group)), "node");
  }

  /** Makes a node the coordinator of a group. */
  public void moveGroupCoordinator(String group, int to) {
    command("move_group_coordinator", Map.of("group", group, "to", to));
  }

  /** Returns the node that coordinates a transactional ID. */
  public int transactionCoordinator(String transactionalId) {
    return Json.integer(command("transaction_coordinator", Map.of("transactional_id", transactionalId)), "node");
  }

  /** Makes a node the coordinator of a transactional ID. */
  public void moveTransactionCoordinator(String transactionalId, int to) {
    command("move_transaction_coordinator", Map.of("transactional_id", transactionalId, "to", to));
  }

  /** Ends a node as SIGKILL does. */
  public void kill(int node) {
    command("kill", Map.of("node", node));
  }

  /** Kills a node, whose disk also loses what was not synced. */
  public void powerOff(int node) {
    command("power_off", Map.of("node", node));
  }

  /** Stops a node cleanly. */
  public void stopNode(int node) {
    command("stop", Map.of("node", node));
  }

  /** Starts a stopped or killed node, and waits until it serves. */
  public void startNode(int node) {
    command("start", Map.of("node", node));
  }

  /** Stops a node cleanly, and starts it again. */
  public void restartNode(int node) {
    command("restart", Map.of("node", node));
  }

  /** Freezes a node as SIGSTOP does. */
  public void pause(int node) {
    command("pause", Map.of("node", node));
  }

  /** Lets a paused node continue. */
  public void resume(int node) {
    command("resume", Map.of("node", node));
  }

  /** Cuts a node off from the other nodes. Clients still reach it. */
  public void isolate(int node) {
    command("isolate", Map.of("node", node));
  }

  /** Reconnects all isolated nodes. */
  public void heal() {
    command("heal", Map.of());
  }

  /** Closes the connection after a request has taken effect. */
  public Rule dropResponses(Requests requests) {
    return new Rule(this, command("drop_responses", requests.fields));
  }

  /** Delays responses. */
  public Rule delayResponses(Requests requests, Duration delay) {
    return new Rule(this, command("delay_responses", Json.with(requests.fields, "delay_ms", delay.toMillis())));
  }

  /** Responds with an error, such as {@code REQUEST_TIMED_OUT}, after the request has taken effect. */
  public Rule failResponses(Requests requests, String error) {
    return new Rule(this, command("fail_responses", Json.with(requests.fields, "error", error)));
  }

  /** Fails sends without storing their records, with an error that clients do not retry. */
  public Rule refuseSends(Requests requests) {
    return new Rule(this, command("refuse_sends", requests.fields));
  }

  /** Fails sends with this error, without storing their records. */
  public Rule refuseSends(Requests requests, String error) {
    return new Rule(this, command("refuse_sends", Json.with(requests.fields, "error", error)));
  }

  /** Fails transactional sends so that their transactions must abort. */
  public Rule abortTransactions(Requests requests) {
    return new Rule(this, command("abort_transactions", requests.fields));
  }

  /** Sets a trap for the step {@code fetched}, {@code sending}, {@code stored}, {@code committing} or {@code committed}. */
  public Trap holdAt(String step, Requests requests) {
    return holdAt(step, requests, 0);
  }

  /** Sets a trap for the first matching step after {@code skip} others. */
  public Trap holdAt(String step, Requests requests, int skip) {
    return new Trap(this, command("hold_at", Json.with(Json.with(requests.fields, "step", step), "skip", skip)));
  }

  /** Injects a seeded sequence of faults. Without kinds of faults, it uses all that the cluster tolerates. */
  public void startChaos(long seed, String... faults) {
    command("start_chaos", Map.of("seed", seed, "faults", List.of(faults)));
  }

  /** Starts chaos with a mean pause between its faults. */
  public void startChaos(long seed, Duration interval, String... faults) {
    command("start_chaos", Map.of("seed", seed, "faults", List.of(faults), "interval_ms", interval.toMillis()));
  }

  /** Ends chaos, and returns the number of its faults. */
  public int stopChaos() {
    return Json.integer(command("stop_chaos", Map.of()), "faults");
  }

  /** Fails the test at its end unless each record of the input topic is in one of the outputs. */
  public void expectAtLeastOnce(String input, String... outputs) {
    expect(Expectation.atLeastOnce(input, outputs));
  }

  /** As {@code expectAtLeastOnce}, and also fails the test if the outputs repeat a record. */
  public void expectExactlyOnce(String input, String... outputs) {
    expect(Expectation.exactlyOnce(input, outputs));
  }

  /** Fails the test at its end unless the expectation holds. */
  public void expect(Expectation expectation) {
    if (!managed) {
      throw new IllegalStateException("nothing would check this expectation: annotate the cluster's field with @RegisterExtension and"
          + " set the expectation in a test or in @BeforeEach, or call start() and close()");
    }
    command("expect", expectation.fields);
  }

  /** Says that the test has crashed the application, whose unfinished work is then no finding. */
  public void noteCrash() {
    command("note_crash", Map.of());
  }

  /** Returns the findings. A broken expectation among them is now the caller's to assert on. */
  public Report report() {
    return Report.of(command("report", Map.of()));
  }

  /** Returns the faults and the brokers' errors so far. */
  public String diagnostics() {
    return (String) command("diagnostics", Map.of()).get("text");
  }
}
