package shim;

import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.OptionalInt;
import java.util.function.LongSupplier;
import kafka.server.KafkaConfig;
import org.apache.kafka.common.protocol.ByteBufferAccessor;
import org.apache.kafka.common.record.internal.RecordBatch;
import org.apache.kafka.image.MetadataDelta;
import org.apache.kafka.image.MetadataImage;
import org.apache.kafka.image.MetadataProvenance;
import org.apache.kafka.metadata.KRaftMetadataCache;
import org.apache.kafka.metadata.MetadataRecordSerde;
import org.apache.kafka.raft.LeaderAndEpoch;
import org.apache.kafka.server.common.KRaftVersion;

/** The metadata that a node has applied, which Kafka's classes replay from the node's own log. */
final class MetadataReplay {
  private final Path directory;
  private final LongSupplier appliedOffset;
  private final KRaftMetadataCache cache;

  MetadataReplay(KafkaConfig config, LongSupplier appliedOffset) {
    this.appliedOffset = appliedOffset;
    directory = Path.of(config.metadataLogDir(), "__cluster_metadata-0");
    cache = new KRaftMetadataCache(config.nodeId(), () -> KRaftVersion.KRAFT_VERSION_0);
  }

  MetadataImage image() throws IOException {
    return cache().currentImage();
  }

  synchronized KRaftMetadataCache cache() throws IOException {
    MetadataImage old = cache.currentImage();
    List<RecordBatch> batches = LogView.batches(directory);
    batches.removeIf(batch -> batch.lastOffset() <= old.offset());
    if (!batches.isEmpty()) {
      // Tests wait for a change here and then expect the node to act on it, so the cache must not be ahead of the node.
      long applied = appliedOffset.getAsLong();
      batches.removeIf(batch -> batch.lastOffset() > applied);
    }
    if (!batches.isEmpty()) {
      var delta = new MetadataDelta.Builder().setImage(old).build();
      batches.stream().filter(batch -> !batch.isControlBatch()).forEach(batch -> replay(batch, delta));
      cache.setImage(delta.apply(new MetadataProvenance(batches.get(batches.size() - 1).lastOffset(), 0, 0, true)));
    }
    return cache;
  }

  LeaderAndEpoch quorumLeader() throws IOException {
    var state = new ObjectMapper().readTree(directory.resolve("quorum-state").toFile());
    int leader = state.get("leaderId").asInt();
    return new LeaderAndEpoch(leader < 0 ? OptionalInt.empty() : OptionalInt.of(leader), state.get("leaderEpoch").asInt());
  }

  private static void replay(RecordBatch batch, MetadataDelta delta) {
    for (var entry : batch) {
      var message = MetadataRecordSerde.INSTANCE.read(new ByteBufferAccessor(entry.value()), entry.valueSize()).message();
      if (!message.getClass().getSimpleName().endsWith("TransactionRecord")) {
        delta.replay(message);
      }
    }
  }
}
