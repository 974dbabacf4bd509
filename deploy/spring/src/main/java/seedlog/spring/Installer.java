package seedlog.spring;

import java.io.IOException;
import java.io.InputStream;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.invoke.MethodHandles;
import java.net.URL;
import java.net.URLClassLoader;
import org.junit.platform.launcher.LauncherSession;
import org.junit.platform.launcher.LauncherSessionListener;

/**
 * Makes this jar's classes replace those of Kafka and Spring, wherever the jar is on the class path.
 *
 * <p>Spring has no hook for another broker, so this jar has classes with the names of those that start Kafka. A class loader takes the first
 * one that it finds, and the tests would silently run on Kafka if this jar came later. JUnit calls this listener before it loads any test.
 */
public final class Installer implements LauncherSessionListener {
  private static final ClassLoader LOADER = Installer.class.getClassLoader();
  private static final URL JAR = Installer.class.getProtectionDomain().getCodeSource().getLocation();
  private static final String SPRING = "org.springframework.kafka.test.";

  @Override
  public void launcherSessionOpened(LauncherSession session) {
    if (!exists(SPRING + "EmbeddedKafkaBroker")) {
      return;
    }
    if (!exists(SPRING + "EmbeddedKafkaKraftBroker")) {
      throw new IllegalStateException("seedlog-spring needs Spring Boot 3.2 or later, which has spring-kafka-test 3.1");
    }

    if (exists("org.apache.kafka.common.test.TestKitNodes")) {
      replaceTestKit("org.apache.kafka.common.test.");
    }
    if (exists("kafka.testkit.TestKitNodes")) {
      replaceTestKit("kafka.testkit."); // first, because the next class uses it
      replace(SPRING + "EmbeddedKafkaZKBroker", SPRING + "EmbeddedKafkaBroker");
    }
  }

  private static void replaceTestKit(String prefix) {
    replace(prefix + "KafkaClusterTestKit", prefix + "TestKitNodes");
    replace(prefix + "KafkaClusterTestKit$Builder", prefix + "TestKitNodes");
  }

  /** Loads a class from this jar. Java allows that only through a neighbour, which is another class of the same package. */
  private static void replace(String name, String neighbour) {
    String failure = "seedlog-spring cannot replace " + name + ": make it the first dependency in the build file";
    try (var jar = new URLClassLoader(new URL[] {JAR}, null); InputStream code = jar.getResourceAsStream(fileOf(name))) {
      try {
        MethodHandles.privateLookupIn(LOADER.loadClass(neighbour), MethodHandles.lookup()).defineClass(code.readAllBytes());
      } catch (LinkageError alreadyLoaded) { // which is harmless if an earlier session has loaded it from this jar
        if (!LOADER.loadClass(name).isAnnotationPresent(Replacement.class)) {
          throw new IllegalStateException(failure, alreadyLoaded);
        }
      }
    } catch (IOException | ReflectiveOperationException e) {
      throw new IllegalStateException(failure, e);
    }
  }

  private static boolean exists(String name) {
    return LOADER.getResource(fileOf(name)) != null;
  }

  private static String fileOf(String name) {
    return name.replace('.', '/') + ".class";
  }

  /** Marks a class that stands in for one of Kafka or Spring. */
  @Retention(RetentionPolicy.RUNTIME)
  public @interface Replacement {}
}
