package seedlog.junit;

import static java.util.Objects.requireNonNull;

import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.function.BiConsumer;
import java.util.function.Supplier;
import org.junit.jupiter.api.extension.AfterAllCallback;
import org.junit.jupiter.api.extension.AfterEachCallback;
import org.junit.jupiter.api.extension.BeforeAllCallback;
import org.junit.jupiter.api.extension.BeforeEachCallback;
import org.junit.jupiter.api.extension.ExtensionContext;

/**
 * A Kafka-compatible cluster in memory, which starts at its first use.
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
  static final Duration DEFAULT_WAIT = Duration.ofMinutes(1);

  private final List<String> flags = new ArrayList<>();
  private final List<Acl> firstAcls = new ArrayList<>();
  private final List<String> running = new ArrayList<>(); // the unique IDs of the tests and classes that use the cluster now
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
    return withFlag("--set=" + name + "=" + Json.text("the setting " + name, value));
  }

  /** Creates what a file for {@code seedlog apply} declares. */
  public SeedlogCluster withApply(Path file) {
    return withFlag("--apply=" + requireNonNull(file, "file"));
  }

  /** Also runs a schema registry. */
  public SeedlogCluster withSchemaRegistry() {
    return withFlag("--schema-registry");
  }

  /** Sets the memory limit in MiB, at which the nodes refuse records. */
  public SeedlogCluster withMemoryMb(int limit) {
    return withFlag("--memory-mb=" + limit);
  }

  /** Sets the first node's port, which the other ports follow. By default, the ports are free ones. */
  public SeedlogCluster withPort(int port) {
    return withFlag("--port=" + port);
  }

  /** Sets the ID of the first node. The default is 1. */
  public SeedlogCluster withFirstNodeId(int id) {
    return withFlag("--first-node-id=" + id);
  }

  /** Sets the host that clients are told to connect to. */
  public SeedlogCluster withAdvertisedHost(String host) {
    return withFlag("--advertised-host=" + requireNonNull(host, "host"));
  }

  /** Sets the IP address on which clients are accepted. The default is 127.0.0.1. */
  public SeedlogCluster withBindAddress(String address) {
    return withFlag("--bind-address=" + address);
  }

  /** Adds a user. Clients must then use SASL. */
  public SeedlogCluster withUser(String name, String password) {
    if (name.contains("=")) {
      throw new IllegalArgumentException("the name of a user must not contain '=': " + name);
    }
    return withFlag("--user=" + name + "=" + requireNonNull(password, "password"));
  }

  /** Makes clients use TLS. The certificate is generated. */
  public SeedlogCluster withTls() {
    return withFlag("--tls");
  }

  /** Adds a listener for each protocol, such as {@code SASL_SSL}, instead of the one that the users and {@code withTls} imply. */
  public SeedlogCluster withSecurityProtocols(String... protocols) {
    List.of(protocols).forEach(protocol -> withFlag("--security-protocol=" + protocol));
    return this;
  }

  /** Allows clients only what an ACL allows. */
  public SeedlogCluster withAuthorizer() {
    return flags.contains("--authorizer") ? this : withFlag("--authorizer");
  }

  /** Turns the authorizer on, and names users that need no ACL. */
  public SeedlogCluster withSuperUsers(String... names) {
    List.of(names).forEach(name -> withFlag("--super-user=" + name));
    return withAuthorizer();
  }

  /** Turns the authorizer on, and adds ACLs at the start. */
  public synchronized SeedlogCluster withAcls(Acl... acls) {
    requireNotStarted();
    firstAcls.addAll(List.of(acls));
    return withAuthorizer();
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

  /** Adds any flag of {@code seedlog fixture}, such as {@code --lenient}. */
  public synchronized SeedlogCluster withFlag(String flag) {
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
      process = launch();
    }
    return process;
  }

  private FixtureProcess launch() {
    FixtureProcess started = new FixtureProcess(flags, timeout);
    try {
      if (!firstAcls.isEmpty()) {
        started.call("add_acls", Acl.fieldsOf(firstAcls));
      }
    } catch (RuntimeException e) {
      started.close();
      throw e;
    }
    return started;
  }

  @Override
  public synchronized void beforeAll(ExtensionContext context) {
    runningClasses++;
    beforeEach(context);
  }

  @Override
  public synchronized void beforeEach(ExtensionContext context) {
    running.add(context.getUniqueId());
    managed = true;
    closed = false;
  }

  @Override
  public synchronized void afterEach(ExtensionContext context) {
    running.remove(context.getUniqueId());
    boolean alone = running.stream().allMatch(context.getUniqueId()::startsWith); // an ID begins with those of the enclosing classes
    endTest(context.getExecutionException().orElse(null), keepRunning || runningClasses > 0, alone);
  }

  @Override
  public synchronized void afterAll(ExtensionContext context) {
    runningClasses = Math.max(0, runningClasses - 1); // JUnit skips beforeAll if an earlier extension has failed
    afterEach(context);
  }

  /** Ends the cluster. Throws an AssertionError if an expectation does not hold or a node has failed. */
  @Override
  public synchronized void close() {
    endTest(null, false, true);
  }

  private void endTest(Throwable failure, boolean reuse, boolean alone) {
    if (process == null) {
      return;
    }
    try {
      if ((failure != null && alone) || !reuse) { // otherwise, a wait may belong to a test that runs in parallel
        process.cancelWaits();
      }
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

  /** Returns the version of Seedlog that the nodes run. */
  public String version() {
    return (String) process().greeting.get("version");
  }

  /** Returns the ID of the process that runs all nodes. */
  public long pid() {
    return process().pid();
  }

  /** Sends any command of the fixture protocol, and returns its result. */
  public Map<?, ?> command(String name, Map<String, ?> fields) {
    return process().call(name, fields);
  }

  /** Returns the properties for a Java client, as the cluster's first user. The caller may add to the map. */
  public Map<String, Object> clientProperties() {
    return clientProperties(Login.byDefault());
  }

  /** Returns the properties for a Java client with a chosen user, mechanism or security protocol. */
  public Map<String, Object> clientProperties(Login login) {
    Map<String, Object> properties = new LinkedHashMap<>();
    ((Map<?, ?>) command("client_settings", login.fields).get("java")).forEach((name, value) -> properties.put((String) name, value));
    return properties;
  }

  /** Points Spring Boot at the cluster. In a {@code @DynamicPropertySource} method, pass {@code registry::add}. */
  public void registerSpringProperties(BiConsumer<String, Supplier<Object>> registry) {
    registerSpringProperties(registry, Login.byDefault());
  }

  /** Points Spring Boot at the cluster, with a chosen user, mechanism or security protocol. */
  public void registerSpringProperties(BiConsumer<String, Supplier<Object>> registry, Login login) {
    clientProperties(login).forEach((name, value) -> {
      String springName = switch (name) {
        case "bootstrap.servers" -> "bootstrap-servers";
        case "security.protocol" -> name;
        default -> "properties." + name;
      };
      registry.accept("spring.kafka." + springName, () -> value);
      if (name.equals("security.protocol")) { // the application's own file may have set it in this form
        registry.accept("spring.kafka.properties." + name, () -> value);
      }
    });
    if (process().greeting.get("schema_registry_url") instanceof String url) {
      registry.accept("spring.kafka.properties.schema.registry.url", () -> url);
    }
  }

  /** Adds a user that logs in with SCRAM, or changes the password of such a user. */
  public void createUser(String name, String password) {
    command("create_user", Map.of("user", name, "password", password));
  }

  /** Adds ACLs, and waits until the nodes apply them. */
  public void addAcls(Acl... acls) {
    command("add_acls", Acl.fieldsOf(List.of(acls)));
  }

  /** Removes ACLs, and waits until no node applies them. */
  public void removeAcls(Acl... acls) {
    command("remove_acls", Acl.fieldsOf(List.of(acls)));
  }

  /** Writes a record of text. The key and the value may be null. No rule, trap or ACL applies to it. */
  public Position produce(String topic, String key, String value) {
    return produce(topic, Message.of(value).key(key));
  }

  /** Writes a record. */
  public Position produce(String topic, Message message) {
    return produce(topic, List.of(message)).get(0);
  }

  /** Writes several records. */
  public List<Position> produce(String topic, List<Message> messages) {
    return produce(topic, messages, DEFAULT_WAIT);
  }

  /** Writes several records, and fails if they are not confirmed in time. */
  public List<Position> produce(String topic, List<Message> messages, Duration timeout) {
    List<Position> positions = new ArrayList<>();
    for (List<Map<String, ?>> batch : Message.batchesOf(messages)) {
      Map<?, ?> result = command("produce", Map.of("topic", topic, "records", batch, "base64", true, "timeout_ms", timeout.toMillis()));
      positions.addAll(Json.objects(result, "records", Position::of));
    }
    return positions;
  }

  /** Returns all committed records of a topic, by partition and offset. */
  public List<StoredRecord> consume(String topic) {
    return consume(Reading.of(topic));
  }

  /** Waits up to a minute until a topic has at least {@code count} committed records, and returns all. */
  public List<StoredRecord> consume(String topic, int count) {
    return consume(Reading.of(topic).count(count));
  }

  /** Returns the committed records that a reading selects. */
  public List<StoredRecord> consume(Reading reading) {
    return Json.objects(command("consume", reading.fields), "records", StoredRecord::of);
  }

  /** Waits up to a minute until a group is stable, and its members have all partitions of their topics or of the given ones. */
  public void waitUntilAssigned(String group, String... topics) {
    waitUntilAssigned(group, DEFAULT_WAIT, topics);
  }

  /** Waits for the assignment for a chosen time. */
  public void waitUntilAssigned(String group, Duration timeout, String... topics) {
    command("wait_until_assigned", groupWait(group, timeout, topics));
  }

  /** Waits up to a minute for the assignment, and until the group has exactly this many members. */
  public void waitUntilAssigned(String group, int members, String... topics) {
    waitUntilAssigned(group, members, DEFAULT_WAIT, topics);
  }

  /** Waits for the assignment and the members for a chosen time. */
  public void waitUntilAssigned(String group, int members, Duration timeout, String... topics) {
    command("wait_until_assigned", Json.with(groupWait(group, timeout, topics), "members", members));
  }

  /** Waits up to a minute until a group has committed all records that are now in its topics, or in the given ones. */
  public void waitUntilCaughtUp(String group, String... topics) {
    waitUntilCaughtUp(group, DEFAULT_WAIT, topics);
  }

  /** Waits for the commits for a chosen time. */
  public void waitUntilCaughtUp(String group, Duration timeout, String... topics) {
    command("wait_until_caught_up", groupWait(group, timeout, topics));
  }

  private static Map<String, ?> groupWait(String group, Duration timeout, String... topics) {
    return Map.of("group", group, "topics", List.of(topics), "timeout_ms", timeout.toMillis());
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

  /** Starts a stopped or killed node. It waits until the node serves, unless most nodes are still down. */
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

  /** Kills all nodes at once. */
  public void startOutage() {
    command("start_outage", Map.of());
  }

  /** Kills all nodes at once. With {@code powerOff}, their disks also lose what was not synced. */
  public void startOutage(boolean powerOff) {
    command("start_outage", Map.of("power_off", powerOff));
  }

  /** Brings all nodes back, and waits until all replicas are in sync. */
  public void endOutage() {
    command("end_outage", Map.of());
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
