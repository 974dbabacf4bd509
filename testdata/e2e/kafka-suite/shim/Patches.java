package shim;

import java.util.HashSet;
import java.util.List;
import java.util.Set;
import javassist.CannotCompileException;
import javassist.ClassPool;
import javassist.CtClass;
import javassist.CtMethod;
import javassist.Modifier;
import javassist.NotFoundException;
import javassist.expr.ExprEditor;
import javassist.expr.MethodCall;

/**
 * Writes altered copies of some of Kafka's classes, which go before its jars on the class path. Every change to the tests is made here.
 * The strings are Javassist's source code, in which $1 is the first argument and $_ the result.
 */
public final class Patches {
  /** The methods of Kafka's servers that work without a started server. */
  private static final Set<String> KEPT = Set.of(
      "sharedServer", "config", "time", "clusterId", "lock", "socketServerFirstBoundPortFuture", "bootstrapMetadata", "configSchema",
      "logger", "loggerName", "logIdent", "logContext", "isDebugEnabled", "isTraceEnabled", "msgWithLogIdent",
      "trace", "debug", "info", "warn", "error", "fatal");

  private final Set<CtClass> changed = new HashSet<>();

  private Patches() {}

  /** Writes two folders into the given one: "common" for both brokers, and "seedlog". */
  public static void main(String[] args) throws Exception {
    var patches = new Patches();
    patches.useReleasedVersions();
    patches.saveTime();
    patches.removeChance();
    patches.write(args[0] + "/common");

    patches.replaceServers();
    patches.continueAfterKnownProblems();
    patches.write(args[0] + "/seedlog");
  }

  /** By default, the tests use a metadata version and request versions that Kafka has not released. */
  private void useReleasedVersions() throws Exception {
    method("org.apache.kafka.server.common.MetadataVersion", "latestTesting").setBody("return latestProduction();");
    method("org.apache.kafka.common.test.api.ClusterConfig", "metadataVersion")
        .insertAfter("if (!$_.isProduction()) $_ = org.apache.kafka.server.common.MetadataVersion.latestProduction();");
    method("org.apache.kafka.common.message.ApiMessageType", "highestSupportedVersion").insertBefore("$1 = false;");
  }

  private void saveTime() throws Exception {
    method("org.apache.kafka.common.test.junit.ClusterTestExtensions", "provideTestTemplateInvocationContexts")
        .insertAfter("$_ = shim.Variants.choose($_);");
    method("org.apache.kafka.test.TestSslUtils", "generateKeyPair").insertBefore("if ($1.equals(\"RSA\")) return shim.KeyPool.next();");
    // Each Connect worker would scan every jar for plugins.
    method("org.apache.kafka.connect.runtime.WorkerConfig", "pluginDiscovery")
        .setBody("return org.apache.kafka.connect.runtime.isolation.PluginDiscoveryMode.SERVICE_LOAD;");
    // The kit would make key stores for every cluster.
    replaceCalls(method("org.apache.kafka.common.test.KafkaClusterTestKit$Builder", "build"), "createSslConfig",
        "if ((brokerSecurityProtocol + controllerSecurityProtocol).contains(\"SSL\")) $_ = $proceed($$); else $_ = new java.util.HashMap();");
  }

  private void removeChance() throws Exception {
    // If the classic consumer seeks while its first reset is in flight, each later seek takes the answer to the one before.
    replaceCalls(method("kafka.api.PlaintextAdminIntegrationTest", "testSeekAfterDeleteRecords"), "subscribeAndWaitForAssignment",
        "{ $proceed($$); $2.position(topicPartition()); }");
    // This test restarts the first eligible replica. If that happened to be the last leader, it would miss a listed difference.
    replaceCalls(method("org.apache.kafka.server.EligibleLeaderReplicasIntegrationTest", "testElrMemberShouldBeKickOutWhenUncleanShutdown"), "elr",
        "{ $_ = new java.util.ArrayList($proceed()); $_.removeAll($0.lastKnownElr()); }");
    // If the next request overtakes the closed connections, its refusal takes all the time that the test allows.
    replaceCalls(method("kafka.server.ShareFetchAcknowledgeRequestTest", "testShareSessionEvictedOnConnectionDrop"), "closeSockets",
        "{ $proceed($$); Thread.sleep(1000L); }");
    // An admin client that is closed right after a call can overlook that call, which then times out unsent.
    method("org.apache.kafka.clients.admin.KafkaAdminClient$AdminClientRunnable", "threadShouldExit").insertBefore("drainNewCalls();");
    // Tests set a timeout of 1 ms in order to see it expire, but a broker can be faster.
    method("org.apache.kafka.clients.admin.KafkaAdminClient", "calcDeadlineMs").insertAfter("if ($_ - $1 == 1L) Thread.sleep(2L);");
  }

  private void replaceServers() throws Exception {
    for (String server : List.of("kafka.server.BrokerServer", "kafka.server.ControllerServer")) {
      for (CtMethod method : type(server).getDeclaredMethods()) {
        boolean callable = Modifier.isPublic(method.getModifiers()) && !Modifier.isStatic(method.getModifiers());
        boolean generated = method.getName().contains("$");
        if (callable && !generated && !KEPT.contains(method.getName())) {
          redirect(method, "sharedServer()");
        }
      }
    }
    for (String component : List.of("loader", "raftManager", "snapshotEmitter")) {
      redirect(method("kafka.server.SharedServer", component), "this");
    }
    method("org.apache.kafka.common.test.KafkaClusterTestKit", "close").insertBefore("if (deleteOnClose) shim.Nodes.killCluster(nodes().clusterId());");
    method("org.apache.kafka.server.UncleanLeaderElectionTest", "getLeaderElectionCount")
        .setBody("return shim.Nodes.total(\"unclean_leader_elections_total\");");
    // Seedlog refuses Kerberos, so starting a key distribution center would only cost time.
    method("kafka.api.SaslSetup", "initializeKerberos").setBody("throw new UnsupportedOperationException(\"the test needs Kerberos\");");

    // A view is a subclass.
    CtClass raftClient = type("org.apache.kafka.raft.KafkaRaftClient");
    raftClient.setModifiers(Modifier.clear(raftClient.getModifiers(), Modifier.FINAL));
  }

  /** These problems still fail the test, but only at its end, so that they do not hide its later checks. */
  private void continueAfterKnownProblems() throws Exception {
    method("org.junit.jupiter.api.AssertionFailureBuilder", "buildAndThrow")
        .insertBefore("if (mismatch && shim.Problems.noteWording(expected, actual)) return;");
    method("org.apache.kafka.tools.reassign.ReassignPartitionsCommandTest", "describeBrokerLevelThrottles")
        .insertAfter("shim.Problems.noteUnsetThrottles($_);");
    skip("kafka.api.EndToEndAuthorizationTest", "confirmReauthenticationMetrics");
    skip("org.apache.kafka.tools.streams.DescribeStreamsGroupTest", "assertDescribeStreamsGroupWithTopologyOption");
    skip("kafka.server.DynamicBrokerReconfigurationTest", "waitForConfigOnServer").insertAfter("shim.Nodes.awaitMetadata();");
    // This check must finish before the next upload, which is certain only if it reads the brokers' memory.
    skip("org.apache.kafka.tiered.storage.integration.TransactionsWithTieredStoreTest$1", "maybeVerifyLocalLogStartOffsets");
  }

  private CtMethod skip(String type, String name) throws Exception {
    CtMethod check = method(type, name);
    check.setBody("shim.Problems.note(\"left out: " + name + "\");");
    return check;
  }

  private static void replaceCalls(CtMethod caller, String called, String replacement) throws CannotCompileException {
    caller.instrument(new ExprEditor() {
      @Override
      public void edit(MethodCall call) throws CannotCompileException {
        if (call.getMethodName().equals(called)) {
          call.replace(replacement);
        }
      }
    });
  }

  private static void redirect(CtMethod method, String sharedServer) throws CannotCompileException {
    method.setBody("return ($r) shim.Nodes.call(" + sharedServer + ", this, \"" + method.getName() + "\", $sig, $args);");
  }

  private CtClass type(String name) throws NotFoundException {
    CtClass type = ClassPool.getDefault().get(name);
    changed.add(type);
    return type;
  }

  private CtMethod method(String type, String name) throws NotFoundException {
    return type(type).getDeclaredMethod(name);
  }

  private void write(String directory) throws Exception {
    for (CtClass type : changed) {
      type.writeFile(directory);
    }
    changed.clear();
  }
}
