package shim;

import java.io.IOException;
import java.io.ObjectInputStream;
import java.io.ObjectOutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.KeyPair;
import java.security.KeyPairGenerator;
import java.util.stream.Stream;

/** RSA keys that are generated once and used in turn. A TLS test needs dozens, and would spend most of its time on generating them. */
public final class KeyPool {
  private static final int SIZE = 61;
  private static KeyPair[] keys;
  private static int used;

  private KeyPool() {}

  /** Writes the keys to the given file. */
  public static void main(String[] args) throws Exception {
    var generator = KeyPairGenerator.getInstance("RSA");
    generator.initialize(1024); // without the optimizing compiler, signing with longer keys is slow too
    try (var out = new ObjectOutputStream(Files.newOutputStream(Path.of(args[0])))) {
      out.writeObject(Stream.generate(generator::generateKeyPair).limit(SIZE).toArray(KeyPair[]::new));
    }
  }

  /** Returns the key that has been unused for the longest time. */
  public static synchronized KeyPair next() throws IOException, ClassNotFoundException {
    if (keys == null) {
      try (var in = new ObjectInputStream(KeyPool.class.getResourceAsStream("/rsa-keys"))) {
        keys = (KeyPair[]) in.readObject();
      }
    }
    return keys[used++ % keys.length];
  }
}
