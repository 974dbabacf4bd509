package shim;

import java.io.IOException;
import java.lang.reflect.Method;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.message.ListOffsetsRequestData;
import org.apache.kafka.common.record.internal.MemoryRecords;
import org.apache.kafka.common.record.internal.RecordBatch;
import org.apache.kafka.common.requests.ListOffsetsRequest;
import org.apache.kafka.common.requests.ListOffsetsResponse;
import org.apache.kafka.storage.internals.log.UnifiedLog;

/** One broker's replica of a partition. */
record LogView(Node node, TopicPartition partition, Path directory) implements View {
  static Optional<UnifiedLog> find(Node node, TopicPartition partition) {
    return node.config.logDirs().stream()
        .map(parent -> Path.of(parent, partition.toString()).toAbsolutePath())
        .filter(Files::exists)
        .findFirst()
        .map(directory -> View.proxy(UnifiedLog.class, new LogView(node, partition, directory)));
  }

  static List<RecordBatch> batches(Path directory) throws IOException {
    List<RecordBatch> batches = new ArrayList<>();
    for (Path segment : segments(directory)) {
      read(segment).batches().forEach(batches::add);
    }
    return batches;
  }

  @Override
  public Object answer(Method method, Object[] args) throws IOException {
    return switch (method.getName()) {
      case "dir" -> directory.toFile();
      case "parentDir" -> directory.getParent().toString();
      case "numberOfSegments" -> segments(directory).size();
      case "logStartOffset" -> startOffset();
      case "logEndOffset" -> endOffset();
      default -> throw View.unknown(method);
    };
  }

  /** Asks as a debugging client, which followers answer too. */
  private long startOffset() throws IOException {
    var query = new ListOffsetsRequestData.ListOffsetsPartition().setPartitionIndex(partition.partition());
    query.setTimestamp(ListOffsetsRequest.EARLIEST_TIMESTAMP);
    var topic = new ListOffsetsRequestData.ListOffsetsTopic().setName(partition.topic()).setPartitions(List.of(query));
    var request = ListOffsetsRequest.Builder.forReplica((short) 8, ListOffsetsRequest.DEBUGGING_REPLICA_ID).setTargetTimes(List.of(topic));
    try (var socket = Wire.connect(node.settings.firstPort())) {
      var response = (ListOffsetsResponse) Wire.ask(socket, request.build());
      return response.topics().get(0).partitions().get(0).offset();
    }
  }

  private long endOffset() throws IOException {
    long end = 0;
    for (Path segment : segments(directory)) {
      end = Long.parseLong(segment.getFileName().toString().replace(".log", ""));
      for (var batch : read(segment).batches()) {
        end = batch.nextOffset();
      }
    }
    return end;
  }

  private static List<Path> segments(Path directory) throws IOException {
    try (var files = Files.list(directory)) {
      return files.filter(file -> file.toString().endsWith(".log")).sorted().toList();
    } catch (NoSuchFileException deleted) {
      return List.of();
    }
  }

  private static MemoryRecords read(Path segment) throws IOException {
    try {
      return MemoryRecords.readableRecords(ByteBuffer.wrap(Files.readAllBytes(segment)));
    } catch (NoSuchFileException deleted) {
      return MemoryRecords.EMPTY;
    }
  }
}
