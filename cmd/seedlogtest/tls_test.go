package seedlogtest_test

import (
	"crypto/tls"
	"os"
	"path/filepath"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"seedlog/cmd/internal/harness/testca"
	"seedlog/cmd/seedlogtest"
)

func TestAClusterWithTLSServesAndRefusesFaults(t *testing.T) {
	ca := testca.New()
	keyStore := filepath.Join(t.TempDir(), "key.pem")
	if err := os.WriteFile(keyStore, []byte(ca.KeyStore("broker", "127.0.0.1")), 0o600); err != nil {
		t.Fatal(err)
	}
	expectFailure(t, "do not work with TLS", func(r *recorder) {
		c := seedlogtest.Start(r, seedlogtest.Setting("listener.security.protocol.map", "PLAINTEXT:SSL,CONTROLLER:PLAINTEXT"),
			seedlogtest.Setting("ssl.keystore.type", "PEM"), seedlogtest.Setting("ssl.keystore.location", keyStore),
			seedlogtest.Setting("ssl.truststore.type", "PEM"), seedlogtest.Setting("ssl.truststore.certificates", ca.TrustStore()))
		client, err := kgo.NewClient(kgo.SeedBrokers(c.Brokers()...), kgo.DialTLSConfig(&tls.Config{RootCAs: ca.Pool()}))
		if err == nil {
			defer client.Close()
			err = client.Ping(t.Context())
		}
		if err != nil {
			t.Error(err)
		}
		c.Node(1).Kill()
	})
}
