import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import seedlog.junit.SeedlogCluster;

/** A test for kill_runner.py. */
class Hang {
  @RegisterExtension
  final SeedlogCluster cluster = new SeedlogCluster();

  @Test
  void hangs() throws Exception {
    Files.createFile(Path.of(cluster.pid() + ".pid"));
    Thread.sleep(600_000);
  }
}
