// Package expect runs the examples, and checks that they fail and pass as the manual says.
package expect

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"seedlog/cmd/seedlogtest"
)

// buggySeeds is the number of seeds on which a buggy application runs. It is required to fail on only half of
// them, because a seed does not determine what the application is doing when a fault hits.
const buggySeeds = 6

// App runs the buggy or the fixed version of an application, and returns an error if its result is wrong.
type App func(t *testing.T, cluster *seedlogtest.Cluster, buggy bool) error

// BugOnlyUnderChaos checks that the buggy version passes on a healthy cluster and fails under chaos, and
// that the fixed version passes 100 seeds.
func BugOnlyUnderChaos(t *testing.T, app App) {
	t.Run("buggy on a healthy cluster", func(t *testing.T) {
		InCluster(t, func(t *testing.T, cluster *seedlogtest.Cluster) { passes(t, cluster, app(t, cluster, true)) })
	})
	t.Run("buggy under chaos", func(t *testing.T) {
		failures := 0
		for seed := range buggySeeds {
			InCluster(t, func(t *testing.T, cluster *seedlogtest.Cluster) {
				if err := app(t, cluster, true); err != nil {
					t.Logf("seed %d: %v", seed, err)
					failures++
				}
			}, seedlogtest.Chaos(seed))
		}
		if 2*failures < buggySeeds {
			t.Errorf("the bug showed on %d of %d seeds", failures, buggySeeds)
		}
	})
	t.Run("fixed", func(t *testing.T) {
		Survives(t, 100, func(t *testing.T, cluster *seedlogtest.Cluster) error { return app(t, cluster, false) })
	})
}

// namedWithin is the number of seeds within which the report must name a bug.
const namedWithin = 20

// Named checks that the buggy version gets a finding with the given kind and text within namedWithin seeds,
// and that the fixed version [Survives] two seeds, or up to 100 with SEEDS. Topics have three partitions, so
// that every node leads one.
func Named(t *testing.T, kind seedlogtest.FindingKind, text string, app App, opts ...seedlogtest.Option) {
	opts = append(opts, seedlogtest.Setting("num.partitions", "3"))
	t.Run("buggy", func(t *testing.T) {
		first := fromEnvironment(t, "FIRST_SEED", 0)
		named := false
		for seed := first; seed < first+namedWithin && !named; seed++ {
			InCluster(t, func(t *testing.T, cluster *seedlogtest.Cluster) {
				if err := app(t, cluster, true); err != nil {
					t.Error(err)
				}
				for _, finding := range cluster.Report() {
					t.Logf("seed %d: %v", seed, finding)
					named = named || (finding.Kind == kind && strings.Contains(finding.String(), text))
				}
			}, append([]seedlogtest.Option{seedlogtest.Chaos(seed)}, opts...)...)
		}
		if !named {
			t.Errorf("none of %d seeds gave a finding %s with %q", namedWithin, kind, text)
		}
	})
	t.Run("fixed", func(t *testing.T) {
		survives(t, min(fromEnvironment(t, "SEEDS", 2), 100), func(t *testing.T, cluster *seedlogtest.Cluster) error { return app(t, cluster, false) }, opts...)
	})
}

// Survives runs app under seedlogtest.Chaos with the given number of seeds. Each run must succeed and leave
// the cluster's report empty. The environment variable SEEDS overrides that number, and FIRST_SEED sets the
// first seed.
func Survives(t *testing.T, seeds int, app func(*testing.T, *seedlogtest.Cluster) error, opts ...seedlogtest.Option) {
	survives(t, fromEnvironment(t, "SEEDS", seeds), app, opts...)
}

func survives(t *testing.T, seeds int, app func(*testing.T, *seedlogtest.Cluster) error, opts ...seedlogtest.Option) {
	first := fromEnvironment(t, "FIRST_SEED", 0)
	for i := range seeds {
		t.Run(fmt.Sprint("seed ", first+i), func(t *testing.T) {
			t.Parallel()
			InCluster(t, func(t *testing.T, cluster *seedlogtest.Cluster) { passes(t, cluster, app(t, cluster)) },
				append([]seedlogtest.Option{seedlogtest.Chaos(first + i)}, opts...)...)
		})
	}
}

func fromEnvironment(t *testing.T, name string, usual int) int {
	if os.Getenv(name) == "" {
		return usual
	}
	n, err := strconv.Atoi(os.Getenv(name))
	if err != nil {
		t.Fatalf("%s: %v", name, err)
	}
	return n
}

// InCluster runs a test on three nodes in virtual time. The test fails if it leaves a goroutine running.
func InCluster(t *testing.T, test func(*testing.T, *seedlogtest.Cluster), opts ...seedlogtest.Option) {
	synctest.Test(t, func(t *testing.T) {
		test(t, seedlogtest.Start(t, append(opts, seedlogtest.Nodes(3), seedlogtest.InMemory())...))
	})
}

func passes(t *testing.T, cluster *seedlogtest.Cluster, err error) {
	if err != nil {
		t.Error(err)
	}
	for _, finding := range cluster.Report() {
		t.Error(finding)
	}
}

// OneFinding reports whether report has exactly one finding, with the given kind and clientID and a Problem
// that contains text.
func OneFinding(report []seedlogtest.Finding, kind seedlogtest.FindingKind, clientID, text string) bool {
	return len(report) == 1 && report[0].Kind == kind && report[0].ClientID == clientID && strings.Contains(report[0].Problem, text)
}

// Records returns the sum of a topic's end offsets.
func Records(t *testing.T, cluster *seedlogtest.Cluster, topic string) (n int) {
	client, err := kgo.NewClient(kgo.SeedBrokers(cluster.Brokers()...), kgo.Dialer(cluster.Dial))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	for attempt := 1; ; attempt++ {
		ends, err := kadm.NewClient(client).ListEndOffsets(t.Context(), topic)
		if err == nil && ends.Error() == nil {
			ends.Each(func(end kadm.ListedOffset) { n += int(end.Offset) })
			return n
		}
		if attempt == 20 {
			t.Fatal(err, ends.Error())
		}
		time.Sleep(time.Second)
	}
}
