package verify

import (
	"bytes"
	"encoding/json"
	"flag"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"seedlog/cmd/internal/adapter/livenode"
	"seedlog/cmd/internal/cli"
)

var external = flag.String("broker", "", "IP:PORT of a single test broker to use instead of an embedded node")

func TestVerifyDetectsAFaultyProxy(t *testing.T) {
	run := func(broker string) error {
		t.Run("faithful", func(t *testing.T) { verifyBehindProxy(t, broker, 1, "") })
		t.Run("drops", func(t *testing.T) { verifyBehindProxy(t, broker, 0, "I4") })
		t.Run("duplicates", func(t *testing.T) { verifyBehindProxy(t, broker, 2, "duplicate") })
		return nil
	}
	if *external != "" {
		_ = run(*external)
	} else if err := livenode.Run(t.TempDir(), run); err != nil {
		t.Fatal(err)
	}
}

func verifyBehindProxy(t *testing.T, broker string, copies int, violation string) {
	var out bytes.Buffer
	c := Command()
	c.SetOut(&out)
	c.SetArgs([]string{"-b", startProxy(t, broker, copies), "--records=500", "--duration=0", "--format=json"})
	code := cli.Execute(c)
	var r report
	if err := json.Unmarshal(out.Bytes(), &r); err != nil {
		t.Fatalf("exit code %d, output %q: %v", code, &out, err)
	}
	t.Log(r)
	faulty := violation != ""
	if r.Acknowledged != 500 || (code == 1) != faulty || (r.Stored != 500) != faulty || (faulty && r.Violations[violation] == nil) {
		t.Errorf("exit code %d, want violation %q", code, violation)
	}
	cl, err := kgo.NewClient(kgo.SeedBrokers(broker))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	if _, err := kadm.NewClient(cl).DeleteTopic(t.Context(), r.Topic); (err == nil) != faulty {
		t.Errorf("only a failure should keep the topic, and deleting it returned %v", err)
	}
}

func TestInvalidFlagsAreUsageErrors(t *testing.T) {
	for _, arg := range []string{"--records=0", "--records=2000001", "--partitions=0", "--clients=33", "--timeout=0", "--duration=-1s"} {
		c := Command()
		c.SetArgs([]string{arg, "-b", startProxy(t, "", 1)})
		if code := cli.Execute(c); code != 2 {
			t.Errorf("%s: exit code %d, want 2", arg, code)
		}
	}
}
