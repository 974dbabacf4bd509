package shim;

import java.util.Arrays;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.regex.Pattern;

/** Collects what went wrong in the running test, as the lines that the patterns of cannot-pass.txt match. */
public final class Problems {
  private static final Pattern MESSAGE_FIELD = Pattern.compile("([eE]rrorMessage|statusDetail)=(null|'.*?'(?=, \\w+=|\\)))");
  private static final Pattern SENTENCE = Pattern.compile("\\S+( \\S+){3,}");
  private static final int MAX_TEXT = 1500;

  private static final Set<String> noted = new LinkedHashSet<>();
  private static String obstacle;

  private Problems() {}

  /** Fails the test at its end. */
  public static synchronized void note(String problem) {
    noted.add(problem);
  }

  /** Notes a failed comparison if only the words of a message differ, and returns whether it did. */
  public static boolean noteWording(Object expected, Object actual) {
    String want = String.valueOf(expected);
    String got = String.valueOf(actual);
    boolean strings = expected instanceof String && (actual == null || actual instanceof String);
    boolean sentences = strings && SENTENCE.matcher(want).matches();
    boolean sameOtherFields = MESSAGE_FIELD.matcher(want).replaceAll("").equals(MESSAGE_FIELD.matcher(got).replaceAll(""));
    boolean onlyWords = !want.equals(got) && (sentences || sameOtherFields);
    if (onlyWords) {
      note("wording: expected <" + oneLine(want) + "> but was <" + oneLine(got) + ">");
    }
    return onlyWords;
  }

  /** Notes the throttles that brokers describe with their default, and replaces them by the test's value for a missing one. */
  public static void noteUnsetThrottles(Map<Integer, Map<String, Long>> throttlesByBroker) {
    for (var throttles : throttlesByBroker.values()) {
      for (var throttle : throttles.entrySet()) {
        if (throttle.getValue() == Long.MAX_VALUE) {
          note("an unset throttle is described");
          throttle.setValue(-1L);
        }
      }
    }
  }

  /**
   * Remembers why the shim is about to throw, and returns that text. If the test fails, this counts as the cause, because tests
   * often hide an exception behind a timeout. It is no problem by itself, because some tests expect that a node does not start.
   */
  static synchronized String obstacle(String text) {
    if (obstacle == null) {
      obstacle = text;
    }
    return text;
  }

  /** Notes the exception that has ended a test. */
  static synchronized void noteFailure(Throwable failure) {
    if (obstacle != null) {
      note(obstacle);
      return;
    }
    String place = Arrays.stream(failure.getStackTrace())
        .filter(frame -> frame.getClassName().matches(".*Test(\\$.*)?"))
        .map(frame -> frame.getFileName() + ":" + frame.getLineNumber() + ": ")
        .findFirst().orElse("");
    note(place + oneLine(failure.toString()));
  }

  /** Returns the problems, and starts afresh for the next test. */
  static synchronized List<String> take() {
    List<String> problems = List.copyOf(noted);
    noted.clear();
    obstacle = null;
    return problems;
  }

  private static String oneLine(String text) {
    return text.substring(0, Math.min(text.length(), MAX_TEXT)).replaceAll("\\s+", " ");
  }
}
