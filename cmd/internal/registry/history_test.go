//go:build synctests

// The build tag lets franz-go run in virtual time.

package registry_test

import (
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/anishathalye/porcupine"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"seedlog/cmd/internal/registry/rest"
	"seedlog/cmd/seedlogtest"
)

var (
	firstSeed = flag.Int("first-seed", 1, "the first seed of TestInstancesShareOneHistory")
	seeds     = flag.Int("seeds", 2, "the number of its seeds")
)

// operation is a request about one of two subjects. A schema is a fixed type, and is known by its size.
type operation struct {
	kind          string // register, resolve, latest, delete or purge
	subject, size int
	id            int
}

func (o operation) request() (request, body string) {
	path := fmt.Sprint("/subjects/", o.subject)
	switch o.kind {
	case "register":
		return "POST " + path + "/versions", fmt.Sprintf(`{"schema":"{\"type\":\"fixed\",\"name\":\"f\",\"size\":%d}"}`, o.size)
	case "resolve":
		return fmt.Sprint("GET /schemas/ids/", o.id), ""
	case "latest":
		return "GET " + path + "/versions/latest", ""
	case "delete":
		return "DELETE " + path, ""
	}
	return "DELETE " + path + "?permanent=true", ""
}

// result has the fields that the operation's response has. A write whose outcome is unknown has no result.
type result struct {
	found             bool
	id, version, size int
}

// model is the registry as its API describes it.
type model struct {
	subjects [2][]modelVersion
	sizes    []int // of the ID i+1
	// numbered has each pair of an ID and a version number that there has been.
	numbered map[[2]int]bool
}

type modelVersion struct {
	id      int
	deleted bool
}

func (m model) inUse(id int) bool {
	return slices.ContainsFunc(slices.Concat(m.subjects[:]...), func(v modelVersion) bool { return v.id == id })
}

func (m model) step(o operation) (model, result) {
	versions := slices.Clone(m.subjects[o.subject])
	live := len(versions) > 0 && !versions[len(versions)-1].deleted
	switch {
	case o.kind == "register":
		id := len(m.sizes) + 1
		for i, size := range m.sizes {
			if size == o.size && m.inUse(i+1) {
				id = i + 1
			}
		}
		if id > len(m.sizes) {
			m.sizes = append(slices.Clone(m.sizes), o.size)
		}
		if !slices.Contains(versions, modelVersion{id: id}) {
			m.subjects[o.subject] = append(versions, modelVersion{id: id})
		}
		number := slices.Index(m.subjects[o.subject], modelVersion{id: id}) + 1
		m.numbered = maps.Clone(m.numbered)
		m.numbered[[2]int{id, number}] = true
		return m, result{true, id, number, o.size}
	case o.kind == "resolve" && m.inUse(o.id):
		return m, result{found: true, size: m.sizes[o.id-1]}
	case o.kind == "latest" && live:
		id := versions[len(versions)-1].id
		return m, result{true, id, len(versions), m.sizes[id-1]}
	case o.kind == "delete" && live:
		for i := range versions {
			versions[i].deleted = true
		}
		m.subjects[o.subject] = versions
		return m, result{found: true}
	case o.kind == "purge" && !live && len(versions) > 0:
		m.subjects[o.subject] = nil
		return m, result{found: true}
	}
	return m, result{}
}

var registryModel = porcupine.Model{
	Init:  func() any { return model{numbered: map[[2]int]bool{}} },
	Equal: reflect.DeepEqual,
	Step: func(state, input, output any) (bool, any) {
		o := input.(operation)
		next, want := state.(model).step(o)
		if got, _ := output.(result); o.kind == "resolve" && got.found {
			// The answer names any version of the ID. An instance may still resolve one that was deleted permanently, but only to its old meaning.
			return next.numbered[[2]int{o.id, got.version}] && got == result{true, 0, got.version, next.sizes[o.id-1]}, next
		}
		return output == nil || output == want, next
	},
}

// history records the operations of several clients on three instances.
type history struct {
	t         *testing.T
	instances [3]atomic.Pointer[instance]
	clock     atomic.Int64
	lastID    atomic.Int64

	mu         sync.Mutex
	operations []porcupine.Operation
}

func (h *history) run(to *instance, o operation) {
	recorded := porcupine.Operation{Input: o, Call: h.clock.Add(1)}
	response := to.call(o.request())
	recorded.Return = h.clock.Add(1)
	var body struct {
		ID, Version int
		Schema      string
	}
	var fixed struct{ Size int }
	_ = json.Unmarshal(response.Body.Bytes(), &body) // a deletion returns a list
	_ = json.Unmarshal([]byte(body.Schema), &fixed)
	switch {
	case response.Code == 503 || response.Header().Get(rest.StaleHeader) != "":
		return
	case strings.Contains(response.Body.String(), "50002"):
		recorded.Return = math.MaxInt64
	case response.Code == 200 || response.Code == 404:
		recorded.Output = result{response.Code == 200, body.ID, body.Version, fixed.Size}
	default:
		h.t.Errorf("%+v: %d %s", o, response.Code, response.Body)
		return
	}
	if o.kind == "register" && body.ID > 0 {
		h.lastID.Store(int64(body.ID))
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.operations = append(h.operations, recorded)
}

// client sends requests until a time. All clients pause until the same instants, so that their writes collide.
func (h *history) client(r *rand.Rand, until time.Time) {
	kinds := strings.Fields("register register register resolve resolve latest latest delete purge purge")
	for time.Now().Before(until) {
		time.Sleep(time.Until(time.Now().Truncate(500 * time.Millisecond).Add(500*time.Millisecond + time.Duration(r.IntN(8))*time.Millisecond)))
		o := operation{kinds[r.IntN(len(kinds))], r.IntN(2), 1 + r.IntN(6), max(1, int(h.lastID.Load())+1-r.IntN(3))}
		h.run(h.instances[r.IntN(3)].Load(), o)
	}
}

// disturb kills instances, often during a write, isolates the leader of the topic, pauses nodes, and causes power losses.
func (h *history) disturb(cluster *seedlogtest.Cluster, r *rand.Rand, until time.Time) {
	for time.Now().Before(until) {
		time.Sleep(time.Until(time.Now().Truncate(time.Second).Add(3*time.Second + time.Duration(r.IntN(16))*time.Millisecond)))
		h.instances[r.IntN(3)].Swap(startInstance(h.t, cluster)).kill()
		if r.IntN(8) == 0 {
			cluster.Isolate(cluster.Leader("_schemas", 0))
			time.Sleep(time.Duration(r.IntN(15)) * time.Second)
			cluster.Heal()
		} else if r.IntN(8) == 0 {
			frozen := cluster.Node(1 + r.IntN(3))
			frozen.Pause()
			time.Sleep(time.Duration(r.IntN(15)) * time.Second)
			frozen.Resume()
		} else if r.IntN(4) == 0 {
			h.powerOff(cluster, r.IntN(2) == 0)
		}
	}
}

// powerOff takes all that is not synced from all nodes. If the instances lose power too, nothing remembers the IDs but the disks.
func (h *history) powerOff(cluster *seedlogtest.Cluster, ofInstances bool) {
	for id := 1; id <= 3; id++ {
		cluster.Node(id).PowerOff()
	}
	if ofInstances {
		for i := range h.instances {
			h.instances[i].Swap(startInstance(h.t, cluster)).kill()
		}
	}
	cluster.Start()
}

// createCompactedTopic creates the topic as another registry would. If it overrides the brokers' syncs, the instances must correct that.
func createCompactedTopic(t *testing.T, cluster *seedlogtest.Cluster, unsynced bool) {
	settings := map[string]*string{
		"cleanup.policy": new("compact"), "segment.ms": new("3000"), "min.cleanable.dirty.ratio": new("0.01"), "delete.retention.ms": new("30000"),
	}
	if unsynced {
		settings["flush.messages"] = new("1000000")
	}
	if _, err := kadm.NewClient(newClient(t, cluster)).CreateTopic(t.Context(), 1, 3, settings, "_schemas"); err != nil {
		t.Fatal(err)
	}
}

func firstOffset(t *testing.T, cluster *seedlogtest.Cluster) (offset, next int64) {
	records := newClient(t, cluster, kgo.ConsumeTopics("_schemas")).PollFetches(t.Context()).Records()
	return records[0].Offset, records[1].Offset
}

func TestInstancesShareOneHistory(t *testing.T) {
	for seed := *firstSeed; seed < *firstSeed+*seeds; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			h := &history{}
			synctest.Test(t, func(t *testing.T) { h.record(t, seed) })
			answered := slices.DeleteFunc(slices.Clone(h.operations), func(o porcupine.Operation) bool { return o.Output == nil })
			if len(answered) < 200 {
				t.Errorf("only %d operations got an answer", len(answered))
			}
			if verdict := porcupine.CheckOperationsTimeout(registryModel, h.operations, time.Minute); verdict != porcupine.Ok {
				t.Errorf("the history is %s: %+v", verdict, h.operations)
			}
			t.Logf("%d operations, of which %d have an unknown outcome", len(h.operations), len(h.operations)-len(answered))
		})
	}
}

func (h *history) record(t *testing.T, seed int) {
	h.t = t
	frequentCleaning := seedlogtest.Setting("log.cleaner.backoff.ms", "1000")
	cluster := seedlogtest.Start(t, seedlogtest.Nodes(3), seedlogtest.InMemory(), seedlogtest.Chaos(seed), frequentCleaning)
	createCompactedTopic(t, cluster, seed%2 == 0)
	for i := range h.instances {
		h.instances[i].Store(startInstance(t, cluster))
	}
	h.instances[0].Load().expect(t, "PUT /config", `{"compatibility":"NONE"}`, 200, "")
	until := time.Now().Add(90 * time.Second)
	var clients sync.WaitGroup
	for i := range 4 {
		clients.Go(func() { h.client(rand.New(rand.NewPCG(uint64(seed), uint64(i))), until) })
	}
	h.disturb(cluster, rand.New(rand.NewPCG(uint64(seed), 9)), until)
	clients.Wait()
	cluster.StopChaos()
	time.Sleep(20 * time.Second)

	fresh := startInstance(t, cluster)
	for id := range int(h.lastID.Load()) + 2 {
		h.run(fresh, operation{kind: "resolve", id: id + 1})
	}
	if offset, next := firstOffset(t, cluster); offset != 0 || next == 1 {
		t.Errorf("the topic begins with the offsets %d and %d, so it was not compacted", offset, next)
	}
}
