package shim;

import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.IOException;
import java.io.PrintStream;
import java.io.PrintWriter;
import java.io.StringWriter;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import org.junit.platform.engine.TestExecutionResult;
import org.junit.platform.engine.TestSource;
import org.junit.platform.engine.support.descriptor.MethodSource;
import org.junit.platform.launcher.TestExecutionListener;
import org.junit.platform.launcher.TestIdentifier;
import org.junit.platform.launcher.TestPlan;

/** Turns JUnit's events into one result for each method, and saves the stack traces and node logs of failures. */
final class Recorder implements TestExecutionListener {
  private static final ObjectMapper JSON = new ObjectMapper();

  private final PrintStream replies;
  private final Path failures;
  private final Map<String, Result> results = new LinkedHashMap<>();
  private Result current; // null between methods
  private long lastProgress = System.nanoTime();

  /** What all variants of a method have shown so far. */
  private static final class Result {
    final String method;
    final Set<String> problems = new LinkedHashSet<>();
    Duration time = Duration.ZERO;
    int nodes;
    long unfinished; // the variants, and the containers that produce them
    boolean ran;
    boolean reported;

    Result(String method) {
      this.method = method;
    }
  }

  Recorder(PrintStream replies, Path failures) {
    this.replies = replies;
    this.failures = failures;
  }

  static Optional<String> methodOf(Optional<TestSource> source) {
    return source.map(found -> found instanceof MethodSource method ? method.getClassName() + "#" + method.getMethodName() : null);
  }

  synchronized void expect(List<String> methods) {
    results.clear();
    methods.forEach(method -> results.put(method, new Result(method)));
  }

  synchronized Duration sinceProgress() {
    return Duration.ofNanos(System.nanoTime() - lastProgress);
  }

  /** Fails the test that hangs. */
  synchronized void abandon(Throwable cause) {
    List<Result> affected = current == null ? unreported() : List.of(current);
    collect(affected, "time limit", cause);
    affected.forEach(this::report);
  }

  @Override
  public synchronized void testPlanExecutionStarted(TestPlan plan) {
    plan.getRoots().forEach(root -> plan.getDescendants(root).forEach(this::dynamicTestRegistered));
  }

  @Override
  public synchronized void testPlanExecutionFinished(TestPlan plan) {
    // JUnit does not find a test that a subclass overrides without the annotation. It counts as skipped.
    unreported().stream().filter(result -> result.unfinished == 0).forEach(this::report);
  }

  @Override
  public synchronized void dynamicTestRegistered(TestIdentifier test) {
    resultOf(test).ifPresent(result -> result.unfinished++);
  }

  @Override
  public synchronized void executionStarted(TestIdentifier test) {
    current = resultOf(test).orElse(null);
    lastProgress = System.nanoTime();
  }

  @Override
  public synchronized void executionSkipped(TestIdentifier test, String reason) {
    resultOf(test).ifPresentOrElse(this::finishVariant, () -> unreported().forEach(this::report));
  }

  @Override
  public synchronized void executionFinished(TestIdentifier test, TestExecutionResult outcome) {
    Throwable failure = outcome.getStatus() == TestExecutionResult.Status.FAILED ? outcome.getThrowable().orElseThrow() : null;
    Result result = resultOf(test).orElse(null);
    if (result != null) {
      result.ran |= test.isTest() && outcome.getStatus() != TestExecutionResult.Status.ABORTED;
      collect(List.of(result), test.getDisplayName(), failure);
      finishVariant(result);
    } else if (failure != null) {
      failClass(test, failure);
    }
  }

  /**
   * A failed set-up fails the methods that could not run. A failed clean-up replaces the results of all methods, unless one of
   * them has failed: the class then finds that test's leftovers.
   */
  private void failClass(TestIdentifier type, Throwable failure) {
    boolean noneFailed = results.values().stream().allMatch(result -> result.problems.isEmpty());
    List<Result> affected = noneFailed ? List.copyOf(results.values()) : unreported();
    collect(affected, type.getDisplayName(), failure);
    affected.forEach(this::report);
  }

  private void collect(List<Result> affected, String title, Throwable failure) {
    var details = new StringWriter();
    if (failure != null) {
      Problems.noteFailure(failure);
      failure.printStackTrace(new PrintWriter(details));
    }
    try {
      List<String> logs = Nodes.takeLogs(); // notes crashes, so it comes before the problems are taken
      List<String> problems = Problems.take();
      for (Result result : affected) {
        result.problems.addAll(problems);
        result.time = result.time.plus(sinceProgress());
        result.nodes += logs.size();
        if (!problems.isEmpty()) {
          var text = List.of("======== " + title, String.join("\n", problems), details.toString(), String.join("\n", logs));
          Files.write(failures.resolve(result.method + ".txt"), text, StandardOpenOption.CREATE, StandardOpenOption.APPEND);
        }
      }
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
    lastProgress = System.nanoTime();
  }

  private void finishVariant(Result result) {
    result.unfinished--;
    if (result.unfinished == 0) {
      report(result);
    }
  }

  private void report(Result result) {
    if (!result.ran && result.problems.isEmpty()) {
      result.problems.add("skipped");
    }
    var fields = Map.of("method", result.method, "problems", result.problems, "seconds", result.time.toMillis() / 1000.0, "nodes", result.nodes);
    replies.println(JSON.valueToTree(fields).toString());
    result.reported = true;
    current = null;
  }

  private Optional<Result> resultOf(TestIdentifier test) {
    return methodOf(test.getSource()).map(results::get);
  }

  private List<Result> unreported() {
    return results.values().stream().filter(result -> !result.reported).toList();
  }
}
