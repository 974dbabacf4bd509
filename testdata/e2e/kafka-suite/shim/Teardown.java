package shim;

import org.junit.jupiter.api.extension.AfterEachCallback;
import org.junit.jupiter.api.extension.AfterTestExecutionCallback;
import org.junit.jupiter.api.extension.ExtensionContext;

/** Knows whether a test's own code has ended. Its nodes are then killed, because a controlled shutdown would only cost time. */
public final class Teardown implements AfterTestExecutionCallback, AfterEachCallback {
  private static volatile boolean running;

  static boolean running() {
    return running;
  }

  @Override
  public void afterTestExecution(ExtensionContext context) {
    running = true;
  }

  @Override
  public void afterEach(ExtensionContext context) {
    running = false;
  }
}
