//go:build linux

package bench

import (
	"bytes"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"seedlog/cmd/internal/adapter/livenode"
	"seedlog/cmd/internal/load/driver"
	"seedlog/cmd/internal/testsize"
)

func TestHistogramErrorIsAtMostOnePartIn32(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	var h histogram
	var all []float64
	for range 10_000 {
		d := time.Duration(r.Int64N(1<<r.Int64N(40)+1)) * time.Microsecond
		h.add(d)
		all = append(all, float64(d.Microseconds())/1000)
	}
	slices.Sort(all)
	for _, q := range []float64{0, 0.5, 0.95, 0.99, 0.999} {
		want, got := all[int(q*float64(len(all)))], h.quantile(q)
		if got > want || got < want*31/32-0.001 {
			t.Errorf("quantile %v: %v, really %v", q, got, want)
		}
	}
	for i := range bucketOf(math.MaxUint64) + 1 {
		if bucketOf(bucketStart(i)) != i {
			t.Fatalf("bucket %d begins at %d, which lies in bucket %d", i, bucketStart(i), bucketOf(bucketStart(i)))
		}
	}
}

func TestBenchBatchesAreAsLargeAsTheyMayBe(t *testing.T) {
	for _, c := range []struct{ size, records int }{{1, 1}, {16 << 10, 15}, {1 << 20, 1014}} {
		b, n, err := driver.Batch(c.size, 1024)
		if err != nil || n != c.records {
			t.Errorf("%d records for %d bytes, want %d (%v)", n, c.size, c.records, err)
		}
		if len(b) > max(c.size, 1100) {
			t.Errorf("%d bytes, at most %d were asked for", len(b), c.size)
		}
	}
}

// A short run of `bench limits` must print every figure. The values are not checked.
func TestBenchLimitsMeasuresEverything(t *testing.T) {
	testsize.FullOnly(t)
	c := benchLimitsCommand()
	var out bytes.Buffer
	c.SetOut(&out)
	dir, err := os.MkdirTemp("/dev/shm", "seedlog-test-*")
	if err != nil {
		dir = t.TempDir()
	}
	defer os.RemoveAll(dir)
	c.SetArgs([]string{"--dir", dir, "--memory-dir", dir, "--rounds", "1", "--starts", "1", "--bytes", "4194304", "--format", "markdown"})
	if err := c.ExecuteContext(t.Context()); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		"| produce | 1048473 |", "| produce | 15556 |", "| produce | 1094 |", "| fetch | 1048473 |",
		"| flush.messages=1, 5 each | 1048473 |", "| flush.messages=1, 5 each | 15556 |", "| flush.messages=1, 5 each | 1094 |",
		"| flush.messages=1, 1 each | 1048473 |", "| flush.messages=1, 1 each | 15556 |", "| flush.messages=1, 1 each | 1094 |",
		"a server that only reads", "per produce", "per fetch", "exec to first acknowledged produce", "resident memory",
	} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("no %q in\n%s", want, out.String())
		}
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) != 0 {
		t.Errorf("it leaves %v behind (%v)", left, err)
	}
}

// A short run of `bench cluster` must print every table.
func TestBenchClusterMeasuresEverything(t *testing.T) {
	testsize.FullOnly(t)
	t.Parallel()
	c := benchClusterCommand()
	var out bytes.Buffer
	c.SetOut(&out)
	dir, err := os.MkdirTemp("/dev/shm", "seedlog-test-*")
	if err != nil {
		dir = t.TempDir()
	}
	defer os.RemoveAll(dir)
	c.SetArgs([]string{"--memory-dir", dir, "--rounds", "1", "--bytes", "4194304", "--requests", "100", "--window", "50ms", "--format", "markdown"})
	if err := c.ExecuteContext(t.Context()); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"| 1048473 |", "| 15556 |", "| 1094 |", "one node, acks=1", "cluster, acks=all", "cluster acks=all MB/s", "without it MB/s"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("no %q in\n%s", want, out.String())
		}
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("it left %v behind (%v)", left, err)
	}
}

func TestBenchMeasuresOnlyWhatIsSelected(t *testing.T) {
	for want, tc := range map[string]struct {
		command *cobra.Command
		args    []string
	}{
		"exec to first acknowledged produce": {benchLimitsCommand(), []string{"--only", "start", "--starts", "1", "--dir", t.TempDir()}},
		"cluster, acks=all":                  {benchClusterCommand(), []string{"--only", "latency", "--requests", "10"}},
	} {
		var out bytes.Buffer
		tc.command.SetOut(&out)
		tc.command.SetArgs(append(tc.args, "--rounds", "1", "--memory-dir", t.TempDir()))
		if err := tc.command.ExecuteContext(t.Context()); err != nil {
			t.Fatal(err)
		}

		if !strings.Contains(out.String(), want) || strings.Contains(out.String(), " 1048473 ") {
			t.Errorf("want %q and no row for 1 MiB requests in\n%s", want, &out)
		}
	}
}

func TestLoadToolsReadWhatTheyWrote(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "data")
	err := livenode.Run(dir, func(addr string) error {
		var out bytes.Buffer
		produce, consume := benchProduceCommand(), benchConsumeCommand()
		produce.SetOut(&out)
		consume.SetOut(&out)
		produce.SetArgs([]string{"load", "-b", addr, "-n", "5000", "--record-size", "100", "--partitions", "2", "-z", "lz4"})
		consume.SetArgs([]string{"load", "-b", addr, "-n", "5000"})
		if err := produce.ExecuteContext(t.Context()); err != nil {
			return err
		}
		if err := consume.ExecuteContext(t.Context()); err != nil {
			return err
		}
		if n := strings.Count(out.String(), "5000 records, 0.5 MB"); n != 2 || !strings.Contains(out.String(), "p99 ") {
			t.Errorf("printed\n%s", out.String())
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}
