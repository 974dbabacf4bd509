package shim;

import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Scanner;
import java.util.concurrent.TimeoutException;
import java.util.regex.Pattern;
import org.junit.platform.engine.FilterResult;
import org.junit.platform.engine.discovery.DiscoverySelectors;
import org.junit.platform.launcher.Launcher;
import org.junit.platform.launcher.LauncherDiscoveryRequest;
import org.junit.platform.launcher.PostDiscoveryFilter;
import org.junit.platform.launcher.core.LauncherDiscoveryRequestBuilder;
import org.junit.platform.launcher.core.LauncherFactory;

/**
 * Runs tests for suite.py. It prints "ready", reads a line with methods of one class, prints a line of JSON for each, and repeats that.
 * It exits if a test hangs or leaves clients running, and suite.py then starts another JVM.
 */
public final class Worker {
  private static final Duration LIMIT = Duration.ofMinutes(6);
  private static final Pattern CLIENT_THREAD = Pattern.compile("kafka-(admin|producer|coordinator).*|consumer_background.*");

  private Worker() {}

  /** Takes the directory for the logs of failed tests. */
  public static void main(String[] args) throws IOException {
    // The tests of the command-line tools use the standard streams themselves.
    final var requests = new Scanner(System.in);
    final var replies = System.out;
    System.setIn(InputStream.nullInputStream());
    System.setOut(System.err);

    var recorder = new Recorder(replies, Files.createDirectories(Path.of(args[0])));
    watch(Thread.currentThread(), recorder);
    Launcher launcher = LauncherFactory.create();
    while (!clientsAreRunning()) {
      replies.println("ready");
      if (!requests.hasNextLine()) {
        break;
      }
      List<String> methods = List.of(requests.nextLine().split(" "));
      recorder.expect(methods);
      launcher.execute(request(methods), recorder);
      Nodes.killAll();
    }
    Runtime.getRuntime().halt(0);
  }

  private static LauncherDiscoveryRequest request(List<String> methods) {
    PostDiscoveryFilter chosen = test -> FilterResult.includedIf(Recorder.methodOf(test.getSource()).filter(methods::contains).isPresent());
    return LauncherDiscoveryRequestBuilder.request()
        .selectors(DiscoverySelectors.selectClass(methods.get(0).split("#")[0]))
        .filters(chosen)
        .configurationParameter("junit.jupiter.extensions.autodetection.enabled", "true")
        // Kafka's harness reads the group protocol from the test's name.
        .configurationParameter("junit.jupiter.params.displayname.default", "{displayName}.{argumentsWithNames}")
        .build();
  }

  /** Kafka's harness would blame the next class for such clients. */
  private static boolean clientsAreRunning() {
    return Thread.getAllStackTraces().keySet().stream().map(Thread::getName).anyMatch(CLIENT_THREAD.asMatchPredicate());
  }

  private static void watch(Thread tests, Recorder recorder) {
    Wire.spawn(() -> {
      while (recorder.sinceProgress().compareTo(LIMIT) < 0) {
        Thread.sleep(1000);
      }
      var stuck = new TimeoutException("no result after " + LIMIT.toMinutes() + " minutes");
      stuck.setStackTrace(tests.getStackTrace());
      try {
        recorder.abandon(stuck);
      } finally {
        Runtime.getRuntime().halt(1);
      }
    });
  }
}
