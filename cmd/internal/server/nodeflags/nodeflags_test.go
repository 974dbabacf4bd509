package nodeflags

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// loadFile loads text as a properties file, and returns the log output and the error as one string.
func loadFile(t *testing.T, text string) string {
	f := Flags{File: filepath.Join(t.TempDir(), "server.properties")}
	if err := os.WriteFile(f.File, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	var log strings.Builder
	_, err := f.Load(slog.New(slog.NewTextHandler(&log, nil)))
	return fmt.Sprint(log.String(), err)
}

func TestLinesOfASecretAreNotLoggedAsSettings(t *testing.T) {
	got := loadFile(t, "num.partitons=3\nssl.keystore.key=-----BEGIN PRIVATE KEY-----\nMIGHhunter2/+\nhunter2==\n-----END PRIVATE KEY-----\n"+
		"ssl.key.password=\nmy.hunter2\n")
	if strings.Contains(got, "hunter2") || !strings.Contains(got, "num.partitons") || !strings.Contains(got, "line 4") {
		t.Error(got)
	}
}

func TestSettingsThatKafkaReadsDifferentlyAreReported(t *testing.T) {
	t.Setenv("KAFKA_OPTS", "-Dcom.sun.net.ssl.checkRevocation=true")
	for text, want := range map[string]string{
		"listeners=PLAINTEXT://:1": "<nil>",
		"listeners=SSL://:1":       "revocation",
		"ssl.key.password=ü":       "ISO-8859-1",
		"ssl.client.auth=required\nlistener.name.EXT.ssl.client.auth=none": "lower case",
	} {
		if got := loadFile(t, text); !strings.Contains(got, want) {
			t.Errorf("%q: got %s, want %s", text, got, want)
		}
	}
}

func TestSettingsThatCannotWorkOnThisNodeAreReported(t *testing.T) {
	const broker = "process.roles=broker\nnode.id=1\ncontroller.listener.names=CONTROLLER\ncontroller.quorum.bootstrap.servers=127.0.0.1:9093\n"
	for text, want := range map[string]string{
		"listeners=PLAINTEXT://127.0.0.1:1,SASL_PLAINTEXT://127.0.0.1:1": "PLAINTEXT and SASL_PLAINTEXT both use 1",
		"listeners=PLAINTEXT://127.0.0.1:1\nhttp.address=:1":             "PLAINTEXT and http.address both use 1",
		"listeners=PLAINTEXT://127.0.0.1:1\nhttp.address=127.0.0.2:1":    "<nil>",
		broker + "topic.policy.max.partitions=5":                         "only controllers enforce",
	} {
		if got := loadFile(t, text); !strings.Contains(got, want) {
			t.Errorf("%q: got %s, want %s", text, got, want)
		}
	}
}

func TestAMalformedHTTPAddressIsRefusedWithoutBindingIt(t *testing.T) {
	for addr, want := range map[string]string{":9644": "<nil>", "9644": "host:port", "a:99999": "host:port"} {
		if got := loadFile(t, "http.address="+addr); !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", addr, got, want)
		}
	}
}

func TestOnlyMacOSHasSmallInternalTopics(t *testing.T) {
	for system, want := range map[string]int32{"linux": 50, "darwin": 3} {
		f := Flags{Base: QuickStart, Set: LaptopSettings(system)}
		cfg, err := f.Load(slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		if cfg.OffsetsTopicPartitions != want || cfg.TxnTopicPartitions != want {
			t.Errorf("%s has %d and %d partitions, want %d", system, cfg.OffsetsTopicPartitions, cfg.TxnTopicPartitions, want)
		}
	}
}
