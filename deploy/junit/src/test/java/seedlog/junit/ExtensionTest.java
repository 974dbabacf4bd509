package seedlog.junit;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Nested;
import org.junit.jupiter.api.RepeatedTest;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;
import org.junit.platform.engine.discovery.DiscoverySelectors;
import org.junit.platform.launcher.core.LauncherDiscoveryRequestBuilder;
import org.junit.platform.launcher.core.LauncherFactory;
import org.junit.platform.launcher.listeners.SummaryGeneratingListener;

/** Runs the static classes below as a user's tests, and checks what JUnit reports. Maven does not run them by itself. */
class ExtensionTest {
  private static final Set<Long> pids = new HashSet<>();

  private static List<Throwable> failuresOf(Class<?> tests) {
    pids.clear();
    var listener = new SummaryGeneratingListener();
    var request = LauncherDiscoveryRequestBuilder.request().selectors(DiscoverySelectors.selectClass(tests))
        .configurationParameter("junit.jupiter.execution.parallel.enabled", "true") // only for classes with @Execution
        .configurationParameter("junit.jupiter.execution.parallel.config.dynamic.factor", "3");
    LauncherFactory.create().execute(request.build(), listener);
    assertTrue(pids.stream().allMatch(pid -> ProcessHandle.of(pid).isEmpty()), "a cluster is still running");
    return listener.getSummary().getFailures().stream().map(failure -> failure.getException()).toList();
  }

  static class Separate {
    @RegisterExtension
    final SeedlogCluster cluster = new SeedlogCluster();

    @RepeatedTest(2)
    void fails() {
      pids.add(cluster.pid());
      cluster.kill(1);
      throw new AssertionError("its own");
    }
  }

  @Test
  void failureKeepsItsErrorAndShowsTheFaults() {
    Throwable failure = failuresOf(Separate.class).get(0);
    assertEquals("its own", failure.getMessage());
    assertTrue(failure.getSuppressed()[0].getMessage().contains("kill node=1"));
    assertEquals(2, pids.size());
  }

  @Test
  void expectationThatNothingWouldCheckIsRefused() {
    SeedlogCluster cluster = new SeedlogCluster();
    assertThrows(IllegalStateException.class, () -> cluster.expectExactlyOnce("orders", "invoices"));
    cluster.start().expectExactlyOnce("orders", "invoices");
    assertThrows(AssertionError.class, cluster::close);
  }

  @Execution(ExecutionMode.CONCURRENT)
  static class Parallel {
    @RegisterExtension
    static final SeedlogCluster cluster = new SeedlogCluster();
    static final CountDownLatch started = new CountDownLatch(1);

    @Test
    void waitsForItsWholeTimeout() {
      pids.add(cluster.pid());
      started.countDown();
      var error = assertThrows(SeedlogException.class, () -> cluster.waitUntilAssigned("billing", Duration.ofSeconds(1)));
      assertTrue(error.getMessage().contains("after 1s"), error::getMessage);
    }

    @Test
    void fails() throws InterruptedException {
      assertTrue(started.await(1, TimeUnit.MINUTES));
      Thread.sleep(200);
      throw new AssertionError("its own");
    }
  }

  @Test
  void failureDoesNotCancelTheWaitOfAnotherTest() {
    assertEquals(List.of("its own"), failuresOf(Parallel.class).stream().map(Throwable::getMessage).toList());
  }

  static class Shared {
    @RegisterExtension
    static final SeedlogCluster cluster = new SeedlogCluster();

    @Test
    void breaksAnExpectation() {
      pids.add(cluster.pid());
      cluster.expectExactlyOnce("orders", "invoices");
    }

    @Nested
    class Later {
      @RepeatedTest(2)
      void killsTheNode() {
        pids.add(cluster.pid());
        cluster.kill(1);
      }
    }
  }

  @Test
  void sharedClusterFailsOnlyTheTestWithTheBrokenExpectation() {
    List<Throwable> failures = failuresOf(Shared.class);
    assertEquals(1, failures.size(), failures::toString);
    assertTrue(failures.get(0).getMessage().contains("unverifiable-expectation"));
    assertEquals(1, pids.size());
  }
}
