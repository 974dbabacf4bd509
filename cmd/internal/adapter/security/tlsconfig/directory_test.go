package tlsconfig

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"seedlog/cmd/internal/harness/testca"
)

func TestAKubernetesSecretIsReloadedOnceBothFilesAreRenewed(t *testing.T) {
	ca, dir := testca.New(), t.TempDir()
	s := settings(t, "", ca.TrustStore(), "ssl.keystore.location", dir)
	var current *Config
	for range 2 {
		pem := ca.KeyStore("node")
		at := strings.Index(pem, "-----BEGIN CERTIFICATE")
		if err := os.WriteFile(filepath.Join(dir, "tls.key"), []byte(pem[:at]), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := Load(s, current); err == nil {
			t.Fatal("a key was loaded without its certificate")
		}
		if err := os.WriteFile(filepath.Join(dir, "tls.crt"), []byte(pem[at:]), 0o600); err != nil {
			t.Fatal(err)
		}
		next, err := Load(s, current)
		if err != nil || next == current {
			t.Fatalf("the new pair was not loaded: %v", err)
		}
		current = next
	}
}
