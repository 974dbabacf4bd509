package seedlog.junit;

import java.io.IOException;
import java.io.InputStream;
import java.net.JarURLConnection;
import java.net.URL;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.Locale;
import java.util.jar.JarEntry;

/** Finds the seedlog binary. A program cannot run from inside a jar, so it is unpacked into the user's cache once. */
final class Binary {
  private static Path unpacked;

  private Binary() {}

  static synchronized Path path() {
    String override = System.getenv().getOrDefault("SEEDLOG_BINARY", "");
    if (!override.isEmpty()) {
      return Path.of(override);
    }
    if (unpacked == null) {
      unpacked = unpack(platform(System.getProperty("os.name"), System.getProperty("os.arch")));
    }
    return unpacked;
  }

  /** Translates Java's names of a platform to Go's. */
  static String platform(String system, String architecture) {
    String family = system.toLowerCase(Locale.ROOT).split(" ")[0];
    return family.replace("mac", "darwin") + "-" + architecture.replace("x86_64", "amd64").replace("aarch64", "arm64");
  }

  private static Path unpack(String platform) {
    String name = platform.startsWith("windows") ? "seedlog.exe" : "seedlog";
    URL resource = Binary.class.getResource(platform + "/" + name);
    if (resource == null) {
      throw new SeedlogException("the class path has no seedlog binary for this platform: use seedlog-junit-VERSION-" + platform + ".jar");
    }
    try {
      return inCache(resource, name);
    } catch (IOException noCache) { // the user of a container often has no home directory
      try {
        return inTemporaryFolder(resource, name);
      } catch (IOException e) {
        throw new SeedlogException("cannot unpack the seedlog binary: " + noCache + "; " + e, e);
      }
    }
  }

  private static Path inCache(URL resource, String name) throws IOException {
    String configured = System.getenv().getOrDefault("XDG_CACHE_HOME", "");
    Path cache = configured.isEmpty() ? Path.of(System.getProperty("user.home"), ".cache") : Path.of(configured);
    if (!cache.isAbsolute() || !(resource.openConnection() instanceof JarURLConnection jar)) {
      throw new IOException("cannot cache " + resource + " in " + cache);
    }
    JarEntry entry = jar.getJarEntry();
    Path binary = cache.resolve(Path.of("seedlog", "junit", String.format("%x-%x", entry.getSize(), entry.getCrc()), name));
    if (Files.isExecutable(binary) && Files.size(binary) == entry.getSize()) {
      return binary;
    }
    // Other JVMs may unpack at the same time, and must never run half a file.
    Path partial = Files.createTempFile(Files.createDirectories(binary.getParent()), name, ".partial");
    try {
      return Files.move(copy(resource, partial), binary, StandardCopyOption.ATOMIC_MOVE);
    } finally {
      Files.deleteIfExists(partial);
    }
  }

  private static Path inTemporaryFolder(URL resource, String name) throws IOException {
    Path folder = Files.createTempDirectory("seedlog");
    folder.toFile().deleteOnExit();
    folder.resolve(name).toFile().deleteOnExit();
    return copy(resource, folder.resolve(name));
  }

  private static Path copy(URL resource, Path file) throws IOException {
    try (InputStream bytes = resource.openStream()) {
      Files.copy(bytes, file, StandardCopyOption.REPLACE_EXISTING);
    }
    if (!file.toFile().setExecutable(true) || !Files.isExecutable(file)) {
      throw new IOException(file + " cannot be made executable");
    }
    return file;
  }
}
