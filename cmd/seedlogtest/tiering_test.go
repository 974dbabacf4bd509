package seedlogtest_test

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"seedlog/cmd/seedlogtest"
)

func TestATopicIsTieredToADirectory(t *testing.T) {
	needsDisk(t)
	dir := filepath.Join(t.TempDir(), "new")
	c := seedlogtest.Start(t, seedlogtest.Setting("remote.log.storage.system.enable", "true"), seedlogtest.Setting("remote.storage.dir", dir),
		seedlogtest.Setting("remote.log.manager.task.interval.ms", "50"), seedlogtest.Setting("log.retention.check.interval.ms", "50"))
	cl, err := kgo.NewClient(kgo.SeedBrokers(c.Brokers()...))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	settings := map[string]*string{"remote.storage.enable": new("true"), "local.retention.ms": new("1")}
	if _, err := kadm.NewClient(cl).CreateTopic(t.Context(), 1, 1, settings, "t"); err != nil {
		t.Fatal(err)
	}
	if err := cl.ProduceSync(t.Context(), &kgo.Record{Topic: "t"}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	for until := time.Now().Add(2 * time.Minute); time.Now().Before(until); time.Sleep(10 * time.Millisecond) {
		if segments, _ := filepath.Glob(filepath.Join(dir, "topics/*/0/0/*.log")); len(segments) > 0 {
			return
		}
	}
	t.Error("no segment was uploaded")
}
