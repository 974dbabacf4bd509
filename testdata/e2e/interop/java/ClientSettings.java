import java.io.FileReader;
import java.io.IOException;
import java.util.Properties;

/** The settings for TLS and SASL, from the file that the system property "client.settings" names, if it is set. */
final class ClientSettings {
    private ClientSettings() {}

    static Properties load() throws IOException {
        var settings = new Properties();
        String file = System.getProperty("client.settings");
        if (file != null) {
            try (var reader = new FileReader(file)) {
                settings.load(reader);
            }
        }
        return settings;
    }
}
