package shim;

import java.util.List;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.apache.kafka.common.test.api.ClusterConfig;
import org.junit.jupiter.api.extension.TestTemplateInvocationContext;

/** Chooses among the clusters that a test method is declared for. */
public final class Variants {
  private Variants() {}

  /** Prefers dedicated controllers to combined ones, and share groups that store their state to those that do not. */
  public static Stream<TestTemplateInvocationContext> choose(Stream<TestTemplateInvocationContext> all) {
    var persistent = prefer(all.toList(), Variants::hasSharePersister);
    return prefer(persistent, variant -> variant.getDisplayName(0).contains("Raft-Isolated")).stream();
  }

  private static <T> List<T> prefer(List<T> all, Predicate<T> wanted) {
    List<T> chosen = all.stream().filter(wanted).toList();
    return chosen.isEmpty() ? all : chosen;
  }

  private static boolean hasSharePersister(TestTemplateInvocationContext variant) {
    try {
      var field = variant.getClass().getDeclaredField("clusterConfig");
      field.setAccessible(true);
      var config = (ClusterConfig) field.get(variant);
      return !"".equals(config.serverProperties().get("group.share.persister.class.name"));
    } catch (ReflectiveOperationException e) {
      throw new IllegalStateException(e);
    }
  }
}
