package monitor

import (
	"bytes"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"seedlog/clock"
	"seedlog/clock/live"
	"seedlog/clock/task"
	"seedlog/cmd/internal/adapter/livenode"
	"seedlog/node"
	"seedlog/node/config"
	"seedlog/node/event"
	"seedlog/node/group"
)

// testNode is a node whose HTTP monitoring endpoint is already serving, at url. The node itself runs only
// after start is called.
type testNode struct {
	*testing.T
	rt   *live.Runtime
	node *node.Node
	url  string
	log  bytes.Buffer
}

// newTestNode takes the names and values of settings in turn.
func newTestNode(t *testing.T, settings ...string) *testNode {
	n := &testNode{T: t, rt: live.New(live.Options{Profiled: slices.Contains(settings, "http.pprof.enable")})}
	values := map[string]string{
		"listeners": "PLAINTEXT://127.0.0.1:0", "http.address": "127.0.0.1:0", "log.dirs": t.TempDir(),
		"offsets.topic.replication.factor": "1", "offsets.topic.num.partitions": "1",
	}
	for i := 0; i < len(settings); i += 2 {
		values[settings[i]] = settings[i+1]
	}
	cfg, _, err := config.Parse(values)
	n.must(err)
	log := slog.New(slog.NewTextHandler(&n.log, nil))
	host := livenode.Host(n.rt, log)
	host.Format = true
	metrics := Instrument(&host)
	n.node = node.New(host, *cfg)
	server, err := metrics.Serve(n.rt, n.node, cfg, log)
	n.must(err)
	t.Cleanup(func() { server.Close() })
	n.url = "http://" + server.Addr
	return n
}

func (n *testNode) must(err error) {
	n.Helper()
	if err != nil {
		n.Fatal(err)
	}
}

func (n *testNode) run() (stop func()) {
	ended := make(chan error, 1)
	go live.Main(n.rt, func(t *task.T) { ended <- n.node.Run(t) })
	stop = sync.OnceFunc(func() {
		n.node.Stop()
		if err := <-ended; err != nil {
			n.Error(err)
		}
	})
	n.Cleanup(stop)
	live.Main(n.rt, func(t *task.T) { n.node.Ready().Wait(t, clock.Instant(time.Minute)) })
	n.must(n.node.CheckReady())
	return stop
}

// start runs the node, produces five records to topic "t", and commits offset 2 for each of the groups.
func (n *testNode) start(groups ...string) (stop func()) {
	stop = n.run()
	client, err := kgo.NewClient(kgo.SeedBrokers(n.node.Addr()), kgo.DefaultProduceTopic("t"))
	n.must(err)
	defer client.Close()
	admin := kadm.NewClient(client)
	_, err = admin.CreateTopic(n.Context(), 1, 1, nil, "t")
	n.must(err)
	for range 5 {
		n.must(client.ProduceSync(n.Context(), kgo.StringRecord("v")).FirstErr())
	}
	var offsets kadm.Offsets
	offsets.AddOffset("t", 0, 2, -1)
	for _, group := range groups {
		n.must(admin.CommitAllOffsets(n.Context(), group, offsets))
	}
	return stop
}

func (n *testNode) expect(path string, status int, lines ...string) string {
	n.Helper()
	resp, err := http.Get(n.url + path)
	n.must(err)
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	n.must(err)
	if resp.StatusCode != status {
		n.Errorf("%s: status %d, want %d", path, resp.StatusCode, status)
	}
	for _, line := range lines {
		if !strings.Contains("\n"+string(body), "\n"+line+"\n") {
			n.Errorf("%s lacks the line %s", path, line)
		}
	}
	return string(body)
}

func TestEndpointFromStartToStop(t *testing.T) {
	n := newTestNode(t, "http.pprof.enable", "true")
	n.expect("/healthz", 200, "ok")
	n.expect("/readyz", 503, "starting")
	n.expect("/readyz/in-sync", 503, "starting")
	n.expect("/metrics", 200, "seedlog_ready 0", "seedlog_active_controller 0")
	n.expect("/debug/pprof/heap", 200)
	n.expect("/debug/pprof/cmdline", 404)
	stop := n.start("a\"b\n")
	n.expect("/readyz", 200, "ok")
	n.expect("/readyz/in-sync", 200, "ok")
	n.expect("/metrics", 200, "seedlog_ready 1", "seedlog_active_controller 1", "seedlog_under_replicated_partitions 0",
		`seedlog_partition_high_watermark{partition="0",topic="t"} 5`,
		`seedlog_group_committed_offset{group="a\"b\n",partition="0",topic="t"} 2`,
		`seedlog_group_local_lag_records{group="a\"b\n",partition="0",topic="t"} 3`,
		`seedlog_group_lag_records{group="a\"b\n",partition="0",topic="t"} 3`,
		"seedlog_quorum_vote 1", "seedlog_quorum_silent_voters 0",
		`seedlog_request_duration_seconds_count{api="Produce",listener="PLAINTEXT"} 5`)
	stop()
	n.expect("/readyz", 503, "stopping")
	n.expect("/readyz/in-sync", 503, "stopping")
	if log := n.log.String(); strings.Contains(log, "level=WARN") || !strings.Contains(log, "stage=serving took-ms=") {
		t.Errorf("want named fields and no warning:\n%s", log)
	}
}

func TestSeriesAreLimited(t *testing.T) {
	n := newTestNode(t, "http.metrics.max.series", "1")
	n.start("a", "b", "c")
	body := n.expect("/metrics", 200, "seedlog_replicas 2", `seedlog_series_truncated{kind="group"} 1`, `seedlog_series_truncated{kind="partition"} 1`)
	for _, name := range []string{"seedlog_group_committed_offset", "seedlog_group_members", "seedlog_partition_size_bytes"} {
		if got := strings.Count(body, name+"{"); got != 1 {
			t.Errorf("%s has %d series, want 1", name, got)
		}
	}
	n.expect("/debug/pprof/", 404)
}

func TestGroupsWithMembersAndOlderGroupsKeepTheirSeries(t *testing.T) {
	var order groupOrder
	sorted := func(members map[string]int, names ...string) (out []string) {
		var list []group.Summary
		for _, name := range names {
			var g group.Summary
			g.Group, g.Members = name, members[name]
			if name == "flink" {
				g.LastCommitMs = time.Now().UnixMilli()
			}
			list = append(list, g)
		}
		order.sort(list)
		for _, g := range list {
			out = append(out, g.Group)
		}
		return out
	}
	sorted(map[string]int{"dies": 1}, "dies")
	got := sorted(map[string]int{"live": 1}, "abandoned", "dies", "flink", "live")
	if want := []string{"live", "flink", "dies", "abandoned"}; !slices.Equal(got, want) {
		t.Errorf("the order is %v, want %v", got, want)
	}
}

func TestLabelsAreValidShortAndDistinct(t *testing.T) {
	long, seen := strings.Repeat("€", 10_000), map[string]bool{}
	for _, text := range []string{"?", "\xff", "\xfe", long + "a", long + "b"} {
		label := labelValue(text)
		if seen[label] || !utf8.ValidString(label) || len(label) > 300 {
			t.Errorf("bad label %q", label)
		}
		seen[label] = true
	}
}

func TestBlockedCoordinatorDoesNotBlockScrapes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		results := make(chan []committed, 1)
		defer close(results)
		results <- []committed{{group: "g"}}
		r := backgroundReader[committed]{read: func() []committed { return <-results }}
		fresh, previous := r.recent(), r.recent()
		time.Sleep(readMaxAge)
		if got := fmt.Sprint(len(fresh), len(previous), len(r.recent())); got != "1 1 0" {
			t.Errorf("fresh, previous and expired offsets: %s, want 1 1 0", got)
		}
	})
}

// syncedProduce returns a function that records the same metrics as one Produce request with flush.messages=1.
func syncedProduce() func() {
	host := livenode.Host(live.New(live.Options{}), slog.New(slog.DiscardHandler))
	metrics := Instrument(&host)
	meter := host.Meter("PLAINTEXT")
	var flushed event.Event = event.Storage{Kind: "log-flushed"}
	return func() {
		metrics.SyncDone(time.Millisecond)
		host.Events.Emit(flushed)
		meter.RequestDone(0, time.Millisecond, 1000, 50)
	}
}

func TestDataPathDoesNotAllocate(t *testing.T) {
	if n := testing.AllocsPerRun(100, syncedProduce()); n != 0 {
		t.Errorf("%v allocations per request", n)
	}
}

func BenchmarkSyncedProduce(b *testing.B) {
	measure := syncedProduce()
	for b.Loop() {
		measure()
	}
}
