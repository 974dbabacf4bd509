import java.io.*;
import java.security.*;
import java.security.cert.CertificateFactory;
import javax.crypto.spec.SecretKeySpec;

/** Writes the stores that keytool cannot, or only slowly. See generate-rare. */
public class Stores {
    static final char[] STORE = "store-secret".toCharArray(), KEY = "key-secret".toCharArray();
    static KeyStore server;

    public static void main(String[] args) throws Exception {
        server = KeyStore.getInstance(new File("../server.p12"), STORE);
        char[] unicode = "p\u00e4ssw\u00f6rd\u20ac".toCharArray();
        char[] latin1 = new String(new String(unicode).getBytes("UTF-8"), "ISO-8859-1").toCharArray();
        save(keys("JKS", unicode, "a"), "unicode.jks", unicode);
        save(keys("JKS", latin1, "a"), "latin1.jks", latin1);
        save(keys("PKCS12", KEY, "a"), "key-password.p12", STORE);
        KeyStore two = keys("PKCS12", STORE, "a", "b");
        two.setKeyEntry("secret", new SecretKeySpec(new byte[16], "AES"), STORE, null);
        save(two, "two-keys.p12", STORE);
        save(roots("JCEKS"), "roots.jceks", STORE);
        save(roots("JKS"), "roots.jks", STORE);
        System.setProperty("keystore.pkcs12.certProtectionAlgorithm", "NONE");
        save(roots("PKCS12"), "mac-only.p12", STORE);
        System.setProperty("keystore.pkcs12.macAlgorithm", "NONE");
        save(roots("PKCS12"), "cacerts.p12", null);
    }

    static KeyStore keys(String type, char[] password, String... aliases) throws Exception {
        KeyStore store = KeyStore.getInstance(type);
        store.load(null, null);
        for (String alias : aliases)
            store.setKeyEntry(alias, server.getKey("server", STORE), password, server.getCertificateChain("server"));
        return store;
    }

    static KeyStore roots(String type) throws Exception {
        KeyStore store = keys(type, null);
        for (String file : new String[] {"../ca.pem", "brainpool.pem"})
            store.setCertificateEntry(file, CertificateFactory.getInstance("X.509").generateCertificate(new FileInputStream(file)));
        return store;
    }

    static void save(KeyStore store, String file, char[] password) throws Exception {
        try (OutputStream out = new FileOutputStream(file)) {
            store.store(out, password);
        }
    }
}
