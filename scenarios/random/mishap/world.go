package mishap

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"time"

	"seedlog/checker"
	"seedlog/clock/task"
	"seedlog/node/config"
	"seedlog/node/health"
	"seedlog/node/meta"
	"seedlog/node/quorum/offline"
	"seedlog/scenarios/client/wire"
	"seedlog/scenarios/harness"
	"seedlog/scenarios/oracle"
	"seedlog/scenarios/world"
	"seedlog/sim"
	"seedlog/storage"
	"seedlog/storage/record"
)

const metadataLog = "/data/" + oracle.MetadataDir

// site is a simulated cluster that the checks of harness.Run do not watch. It keeps the first failure in err,
// and skips the scenario's steps after that.
type site struct {
	world.World
	rng    *rand.Rand
	voters int32
	static bool
	// recovered means that the quorum has been recovered, so new disks are formatted without initial voters.
	recovered bool
	err       error
}

type machine struct {
	*sim.Machine
	id       int32
	settings map[string]string
}

func inWorld(mishap func(*site)) func(*harness.Run) {
	return func(r *harness.Run) {
		rng := r.Rand("mishap")
		w := &site{World: world.Enter(r, rng.Uint64(), r.World.Trace, "the cluster of the mishap starts"), rng: rng, voters: 3, static: rng.IntN(2) == 0}
		defer w.Close()
		defer harness.LeaveWorld(r)
		mishap(w)
		if f := w.Failure(); f != nil {
			r.Failf(checker.MetadataOnMajority, "mishap", "%v", f)
		} else if w.err != nil {
			r.Failf(checker.MetadataOnMajority, "mishap", "%v (static quorum: %v)", w.err, w.static)
		}
	}
}

func (w *site) must(ok bool, format string, args ...any) {
	if !ok && w.err == nil {
		w.err = fmt.Errorf(format, args...)
	}
}

func (w *site) await(what string, done func() bool) {
	for until := w.Now().Add(time.Minute); w.err == nil && !done(); w.Run(nil, 50*time.Millisecond) {
		w.must(w.Now() < until && w.Failure() == nil, "waited a minute until %s", what)
	}
}

// add returns a new machine with an empty disk. Every node is a broker, and those with id <= w.voters are also
// voters.
func (w *site) add(name string, id int32) *machine {
	s := world.Settings(name, id, id <= w.voters)
	s["log.index.size.max.bytes"] = "4096"
	if w.rng.IntN(2) == 0 {
		s["metadata.log.max.record.bytes.between.snapshots"] = "600"
	}
	if w.static || w.voters > 1 {
		world.SetQuorum(s, w.static, w.controllers())
	}
	return &machine{w.Add(name), id, s}
}

func (w *site) controllers() map[int32]string {
	names := map[int32]string{}
	for id := int32(1); id <= w.voters; id++ {
		names[id] = fmt.Sprint("n", id)
	}
	return names
}

// cluster formats and starts n nodes.
func (w *site) cluster(n int32) (nodes []*machine) {
	for id := int32(1); id <= n; id++ {
		m := w.add(fmt.Sprint("n", id), id)
		w.empty(m)
		nodes = append(nodes, m)
	}
	w.start(nodes...)
	return nodes
}

// format formats those of m's directories that are not formatted yet. It uses the same options every time, as
// a container's entry point does.
func (w *site) format(m *machine) error {
	spec := offline.FormatSpec{
		LogDirs: strings.Split(m.settings["log.dirs"], ","), NodeID: m.id, ClusterID: harness.ClusterID, Voters: offline.NoVoters, IgnoreFormatted: true,
	}
	for v := int32(1); !w.static && !w.recovered && m.id <= w.voters && v <= w.voters; v++ {
		spec.Voters = offline.InitialVoters
		spec.Initial = append(spec.Initial, record.Voter{ID: v, DirectoryID: harness.DirectoryID(v), MaxKRaftVersion: meta.KRaftVersion,
			Endpoints: []record.VoterEndpoint{{Name: "CONTROLLER", Host: fmt.Sprint("n", v), Port: 9093}}})
	}
	return m.Format(spec)
}

func (w *site) empty(nodes ...*machine) {
	for _, m := range nodes {
		m.Disk.Wipe()
		err := w.format(m)
		w.must(err == nil, "formatting %s: %v", m.Name, err)
	}
}

func (w *site) boot(nodes ...*machine) {
	for _, m := range nodes {
		cfg, _, err := config.Parse(m.settings)
		w.must(err == nil, "%v", err)
		if w.err == nil && m.Incarnation() == nil {
			m.Boot(cfg)
		}
	}
}

// start boots the nodes that are down, and waits until all serve.
func (w *site) start(nodes ...*machine) {
	w.boot(nodes...)
	for _, m := range nodes {
		w.await(m.Name+" is ready", func() bool {
			ended, err := m.Incarnation().Ended()
			w.must(!ended, "%s has exited: %v", m.Name, err)
			return m.Ready()
		})
	}
}

func (w *site) crash(nodes ...*machine) {
	for _, m := range nodes {
		if w.rng.IntN(2) == 0 {
			m.Kill()
		} else {
			m.PowerLoss()
		}
	}
}

// requireExit boots a node, which must exit with an error that contains the text.
func (w *site) requireExit(m *machine, text string) {
	w.boot(m)
	w.await(m.Name+" exits", func() bool { return !m.Up() })
	if w.err == nil {
		_, err := m.Incarnation().Ended()
		w.must(err != nil && strings.Contains(err.Error(), text), "%s exits with %v, and not with %q", m.Name, err, text)
		m.Reap()
	}
}

// do runs work as a client task, and waits for it to return.
func (w *site) do(work func(*task.T, world.Conn)) {
	if w.err == nil {
		w.err = w.Do(time.Minute, func(t *task.T, c world.Conn) error { work(t, c); return nil })
	}
}

// create creates a topic with one partition on the given nodes. It returns as soon as each of them serves
// metadata that has the topic, by which time the node has created the partition's folder.
func (w *site) create(topic string, replicas ...*machine) {
	var ids []int32
	for _, m := range replicas {
		ids = append(ids, m.id)
	}
	w.await(topic+" is created", func() bool {
		w.do(func(t *task.T, c world.Conn) { // ignore the response, since the metadata is checked below
			_, _ = c.Call(t, replicas[0].Addr(), wire.CreateAssigned(7, 2*time.Second, topic, [][]int32{ids}))
		})
		return !slices.ContainsFunc(replicas, func(m *machine) bool { return w.image(m).Topic(topic) == nil })
	})
}

// image is the metadata that a node serves.
func (w *site) image(m *machine) *meta.Image {
	if w.err != nil {
		return meta.Empty()
	}
	return cmp.Or(w.Stats(m.Machine).Metadata, meta.Empty())
}

// hasCondition reports whether any of the nodes has a health condition of this kind.
func (w *site) hasCondition(kind string, nodes ...*machine) (found bool) {
	w.do(func(*task.T, world.Conn) {
		for _, m := range nodes {
			found = found || slices.ContainsFunc(m.Incarnation().Node.Stuck(), func(c health.Condition) bool { return c.Kind == kind })
		}
	})
	return found
}

func (w *site) keeps(topic string, nodes ...*machine) {
	for _, m := range nodes {
		w.must(len(m.Disk.List("/data/"+topic+"-0")) > 0, "%s has lost its replica of %s", m.Name, topic)
	}
}

func (w *site) serves(topic string, nodes ...*machine) {
	w.start(nodes...)
	for _, m := range nodes {
		w.await(m.Name+" serves "+topic, func() bool { return w.image(m).Topic(topic) != nil })
	}
}

func (m *machine) copyOf(dir string) world.Files {
	out := world.Files{}
	m.Disk.Walk(func(name string, _ int64) {
		if strings.HasPrefix(name, dir+"/") && !strings.Contains(name, "index") && !storage.IsSystemFile(path.Base(name)) {
			out[name], _ = m.Disk.ReadFile(name)
		}
	})
	return out
}

func (m *machine) restore(dir string, fs world.Files) {
	m.Disk.MakeDir(dir)
	m.Disk.RemoveFolder(dir)
	fs.WriteWith(m.Disk.WriteFile)
}
