package shim;

import java.io.File;
import java.io.IOException;
import java.lang.reflect.Method;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;
import kafka.cluster.Partition;
import kafka.server.KafkaConfig;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.network.ListenerName;
import org.apache.kafka.common.security.token.delegation.internals.DelegationTokenCache;
import org.apache.kafka.controller.ResultOrError;
import org.apache.kafka.image.MetadataImage;
import org.apache.kafka.metadata.BrokerState;
import org.apache.kafka.metadata.KRaftMetadataCache;
import org.apache.kafka.raft.LogOffsetMetadata;
import org.apache.kafka.storage.internals.log.UnifiedLog;
import scala.Option;

/** A broker or a controller, and its components. Their methods have distinct names, so one view serves them all. */
record ServerView(Node node) implements View {
  @Override
  public Object answer(Method method, Object[] args) throws Exception {
    KafkaConfig config = node.config;
    return switch (method.getName()) {
      case "socketServer", "replicaManager", "logManager", "groupCoordinator", "dataPlaneRequestProcessor", "controller",
          "raftManager", "raftLog", "lifecycleManager", "client" -> View.proxy(method.getReturnType(), this);
      case "loader" -> node.alive() ? View.proxy(method.getReturnType(), this) : null;

      // The process and its settings
      case "isShutdown" -> !node.brokerRunning();
      case "brokerState" -> node.brokerRunning() ? BrokerState.RUNNING : BrokerState.NOT_RUNNING;
      case "waitForReadyBrokers" -> CompletableFuture.completedFuture(null); // each broker's start has waited
      case "boundPort" -> node.settings.port(((ListenerName) args[0]).value());
      case "config" -> config;
      case "brokerId", "localBrokerId" -> config.nodeId();
      case "groupMetadataTopicConfigs" -> offsetsTopicSettings();

      // Metadata
      case "metadataCache" -> View.proxy(KRaftMetadataCache.class, (query, values) -> query.invoke(node.metadata.cache(), values));
      case "brokerEpoch" -> image().cluster().broker(config.nodeId()).epoch();
      case "lastAppliedOffset" -> image().offset();
      case "endOffset" -> new LogOffsetMetadata(image().offset() + 1);
      case "leaderAndEpoch" -> node.metadata.quorumLeader();
      case "isActive" -> node.alive() && node.metadata.quorumLeader().isLeader(config.nodeId());
      case "findAllTopicIds" -> topicIds(id -> id);
      case "findTopicIds" -> topicIds(ResultOrError::of);
      case "isConsumerGroupProtocolEnabled" -> consumerProtocolEnabled();

      // Logs
      case "liveLogDirs" -> config.logDirs().stream().map(File::new).toList();
      case "getLog", "localLog" -> optionalLog(method, args);
      case "localLogOrException" -> LogView.find(node, (TopicPartition) args[0]).orElseThrow();
      case "onlinePartition" -> Option.apply(partition((TopicPartition) args[0]));

      // Security
      case "authorizerPlugin" -> SecurityView.authorizer(node);
      case "tokenCache" -> View.proxy(DelegationTokenCache.class, new SecurityView(node));
      case "credentialProvider" -> SecurityView.credentials(node);

      default -> throw View.unknown(method);
    };
  }

  private MetadataImage image() throws IOException {
    return node.metadata.image();
  }

  /** Many tests create __consumer_offsets themselves, with these settings. */
  private Map<String, String> offsetsTopicSettings() {
    return Map.of("cleanup.policy", "compact", "compression.type", "producer", "segment.bytes", node.config.getInt("offsets.topic.segment.bytes").toString());
  }

  private CompletableFuture<Map<String, Object>> topicIds(Function<Uuid, Object> wrap) throws IOException {
    Map<String, Object> ids = new HashMap<>();
    image().topics().topicNameToIdView().forEach((name, id) -> ids.put(name, wrap.apply(id)));
    return CompletableFuture.completedFuture(ids);
  }

  private boolean consumerProtocolEnabled() throws IOException {
    return image().features().finalizedVersions().getOrDefault("group.version", (short) 0) > 0
        && node.config.getList("group.coordinator.rebalance.protocols").contains("consumer");
  }

  private Object optionalLog(Method method, Object[] args) {
    boolean futureReplica = args.length > 1 && (Boolean) args[1];
    if (futureReplica) {
      throw View.unknown(method);
    }
    Optional<UnifiedLog> log = LogView.find(node, (TopicPartition) args[0]);
    return method.getReturnType() == Optional.class ? log : Option.apply(log.orElse(null));
  }

  /** Returns null unless the broker has a replica of the partition. */
  private Partition partition(TopicPartition name) throws IOException {
    var topic = image().topics().getTopic(name.topic());
    var state = topic == null ? null : topic.partitions().get(name.partition());
    Optional<UnifiedLog> log = LogView.find(node, name);
    if (state == null || log.isEmpty() || !node.brokerRunning()) {
      return null;
    }
    boolean leads = state.leader == node.config.nodeId();
    return View.proxy(Partition.class, (method, args) -> {
      return switch (method.getName()) {
        case "isLeader" -> leads;
        case "leaderLogIfLocal" -> Option.apply(leads ? log.get() : null);
        case "leaderReplicaIdOpt" -> Option.apply(state.leader < 0 ? null : state.leader);
        case "getLeaderEpoch" -> state.leaderEpoch;
        default -> throw View.unknown(method);
      };
    });
  }
}
