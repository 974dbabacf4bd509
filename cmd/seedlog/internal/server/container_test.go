package server

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// The naming rules and the SSL variables are those of the apache/kafka image's usage guide.
func TestContainerSettings(t *testing.T) {
	secrets := t.TempDir()
	if err := os.WriteFile(filepath.Join(secrets, "creds"), []byte("s3cret\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	got, err := containerSettings(map[string]string{"node.id": "1", "process.roles": "broker"}, []string{
		"PATH=/bin", "KAFKA_NODE_ID=4", "KAFKA_ABC_DEF=a=b", "KAFKA_ABC__DEF=2", "KAFKA_ABC___DEF=3",
		"KAFKA_ADVERTISED_LISTENERS=SSL://kafka-1:9093,HOST://[::1]:29092",
		"KAFKA_SSL_KEYSTORE_FILENAME=broker.jks", "KAFKA_SSL_KEYSTORE_CREDENTIALS=creds",
	}, secrets)
	if err != nil {
		t.Fatal(err)
	}
	want := map[string]string{
		"node.id": "4", "process.roles": "broker", "abc.def": "a=b", "abc_def": "2", "abc-def": "3",
		"advertised.listeners":  "SSL://kafka-1:9093,HOST://[::1]:29092",
		"listeners":             "SSL://0.0.0.0:9093,HOST://0.0.0.0:29092",
		"ssl.keystore.location": filepath.Join(secrets, "broker.jks"),
		"ssl.keystore.password": "s3cret",
		"log.dirs":              "/var/lib/kafka/data",
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	if _, err := containerSettings(nil, []string{"KAFKA_SSL_KEY_CREDENTIALS=missing"}, secrets); err == nil {
		t.Error("a missing credentials file is accepted")
	}
}
