package seedlog.junit;

import java.io.BufferedReader;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.locks.ReentrantLock;

/** Runs {@code seedlog fixture}, and speaks the protocol of docs/fixture-protocol.md. */
final class FixtureProcess {
  private static final int PROTOCOL = 1;
  private static final int MAX_OUTPUT_CHARACTERS = 8192;
  private static final String CANCEL_ID = "{\"id\":\"cancel\""; // the start of both the request and its reply
  private static final long CANCEL_INTERVAL_MS = 100;

  final Map<?, ?> greeting;
  private final Process child;
  private final BufferedReader replies;
  private final Duration timeout;
  // A thread of its own uses the pipes, so that a caller can time out or be interrupted without leaving a reply unread.
  private final ExecutorService pipes = Executors.newSingleThreadExecutor(task -> {
    Thread thread = new Thread(task, "seedlog-fixture");
    thread.setDaemon(true);
    return thread;
  });
  private final ReentrantLock turn = new ReentrantLock(true); // held by the thread whose call is running
  private volatile String ended; // why the process takes no more commands

  FixtureProcess(List<String> flags, Duration timeout) {
    List<String> command = new ArrayList<>(List.of(Binary.path().toString(), "fixture", "--protocol=" + PROTOCOL));
    command.add("--owner-pid=" + ProcessHandle.current().pid());
    command.addAll(flags);
    try {
      child = new ProcessBuilder(command).redirectErrorStream(true).start();
    } catch (IOException e) {
      throw new SeedlogException(e.getMessage(), e);
    }
    this.timeout = timeout;
    replies = child.inputReader(StandardCharsets.UTF_8);
    try {
      greeting = await("the start", "", timeout.toMillis());
    } catch (RuntimeException e) {
      close();
      throw e;
    }
  }

  long pid() {
    return child.pid();
  }

  Map<?, ?> call(String command, Map<String, ?> fields) {
    long waitMs = fields.get("timeout_ms") instanceof Number number ? number.longValue() : 0;
    String request = Json.write(Json.with(fields, "command", command)) + "\n";
    try {
      turn.lockInterruptibly();
    } catch (InterruptedException e) {
      throw interrupted(command, e);
    }
    try {
      return await(command, request, timeout.toMillis() + waitMs);
    } finally {
      turn.unlock();
    }
  }

  /** Ends the waits that a test has left in other threads. The lock is fair, so this thread gets it only after all of them. */
  void cancelWaits() {
    try {
      while (!turn.tryLock(CANCEL_INTERVAL_MS, TimeUnit.MILLISECONDS)) {
        cancel();
      }
      turn.unlock();
    } catch (InterruptedException e) {
      throw interrupted("the end of the test", e);
    }
  }

  private void cancel() {
    send(CANCEL_ID + ",\"command\":\"cancel\"}\n");
  }

  private static SeedlogException interrupted(String name, InterruptedException cause) {
    Thread.currentThread().interrupt();
    return new SeedlogException("interrupted during " + name, cause);
  }

  /** Kills the process, which has no files. */
  void close() {
    kill("the cluster was closed");
  }

  private String kill(String reason) {
    if (ended == null) {
      ended = reason;
    }
    child.destroyForcibly().onExit().join();
    pipes.shutdown();
    return ended;
  }

  private Map<?, ?> await(String name, String request, long limitMs) {
    if (ended != null) {
      throw new SeedlogException(ended);
    }
    CompletableFuture<Void> sent = CompletableFuture.runAsync(() -> send(request), pipes);
    Map<?, ?> reply;
    try {
      reply = pipes.submit(this::readReply).get(limitMs, TimeUnit.MILLISECONDS);
    } catch (TimeoutException e) {
      throw new SeedlogException(kill("the seedlog process did not finish " + name + " within " + limitMs / 1000.0 + " s, and was killed"));
    } catch (ExecutionException e) {
      throw new SeedlogException(kill(e.getCause().getMessage()));
    } catch (InterruptedException e) {
      sent.thenRun(this::cancel); // it ends only the requests that were sent before it
      throw interrupted(name, e);
    }
    if (reply.get("error") instanceof Map<?, ?> error) {
      throw new SeedlogException((String) error.get("message"));
    }
    return (Map<?, ?>) reply.get("result");
  }

  private synchronized void send(String request) {
    try {
      child.getOutputStream().write(request.getBytes(StandardCharsets.UTF_8));
      child.getOutputStream().flush();
    } catch (IOException e) {
      // The process has ended, and its output says why.
    }
  }

  private Map<?, ?> readReply() throws IOException, InterruptedException {
    StringBuilder standardError = new StringBuilder();
    for (String line = replies.readLine(); line != null; line = replies.readLine()) {
      if (line.startsWith(CANCEL_ID)) {
        continue;
      }
      if (line.startsWith("{")) {
        return Json.read(line);
      }
      if (standardError.length() < MAX_OUTPUT_CHARACTERS) {
        standardError.append('\n').append(line);
      }
    }
    throw new IOException("the seedlog process ended unexpectedly with the code " + child.waitFor() + standardError);
  }
}
