package seedlog.junit;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.HashSet;
import java.util.List;
import java.util.Set;
import org.junit.jupiter.api.Nested;
import org.junit.jupiter.api.RepeatedTest;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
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
    LauncherFactory.create().execute(LauncherDiscoveryRequestBuilder.request().selectors(DiscoverySelectors.selectClass(tests)).build(), listener);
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
