package shim;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import java.util.regex.Pattern;
import java.util.zip.ZipFile;
import javassist.ClassPool;
import javassist.CtClass;
import javassist.bytecode.AnnotationsAttribute;
import javassist.bytecode.ClassFile;
import javassist.bytecode.MethodInfo;

/** Prints CLASS#METHOD for each test method in the given jars that has a cluster. */
public final class Inventory {
  private static final Pattern HARNESS = Pattern.compile(".*/(QuorumTestHarness|KafkaClusterTestKit|EmbeddedKafkaCluster|EmbeddedConnect\\w*)");
  private static final Pattern CLUSTER_TEST = Pattern.compile(".*\\.Cluster(Tests?|Template)");
  private static final Pattern PLAIN_TEST = Pattern.compile(".*\\.(Parameterized|Repeated)?Test");

  private Inventory() {}

  /** Reads the class files without loading them, because some need libraries that are not installed. */
  public static void main(String[] jars) throws Exception {
    Set<String> methods = new TreeSet<>();
    for (String jar : jars) {
      try (var zip = new ZipFile(jar)) {
        for (var entry : Collections.list(zip.entries())) {
          if (entry.getName().matches("[^$]*\\.class")) {
            addMethods(entry.getName().replaceAll("\\.class$", "").replace('/', '.'), methods);
          }
        }
      }
    }
    methods.forEach(System.out::println);
  }

  private static void addMethods(String type, Set<String> methods) {
    List<ClassFile> lineage = lineage(type);
    if (lineage.get(0).isAbstract()) {
      return;
    }
    boolean usesHarness = lineage.stream().flatMap(file -> file.getConstPool().getClassNames().stream()).anyMatch(HARNESS.asMatchPredicate());
    for (ClassFile file : lineage) {
      for (MethodInfo method : file.getMethods()) {
        if (annotated(method, CLUSTER_TEST) || (usesHarness && annotated(method, PLAIN_TEST))) {
          methods.add(type + "#" + method.getName());
        }
      }
    }
  }

  /** Returns a class and its superclasses. */
  private static List<ClassFile> lineage(String name) {
    List<ClassFile> files = new ArrayList<>();
    CtClass type = name == null ? null : ClassPool.getDefault().getOrNull(name);
    if (type != null) {
      files.add(type.getClassFile2());
      files.addAll(lineage(type.getClassFile2().getSuperclass()));
    }
    return files;
  }

  private static boolean annotated(MethodInfo method, Pattern name) {
    var attribute = (AnnotationsAttribute) method.getAttribute(AnnotationsAttribute.visibleTag);
    return attribute != null && Arrays.stream(attribute.getAnnotations()).anyMatch(found -> name.matcher(found.getTypeName()).matches());
  }
}
