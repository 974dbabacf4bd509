package seedlog.junit;

/** The cluster refused a call, or its process has ended or hangs. */
public final class SeedlogException extends RuntimeException {
  private static final long serialVersionUID = 1;

  SeedlogException(String message) {
    super(message);
  }

  SeedlogException(String message, Throwable cause) {
    super(message, cause);
  }
}
