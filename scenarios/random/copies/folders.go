package copies

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"seedlog/checker"
	"seedlog/scenarios/client"
	"seedlog/scenarios/client/wire"
	"seedlog/scenarios/script"
	"seedlog/sim/simdisk"
)

const moveRate = "replica.alter.log.dirs.io.max.bytes.per.second"

// move is a replica's move between the log directories of a broker, by KIP-113 and docs/moving-replicas.md.
type move struct {
	*round
	broker   int32
	name     string
	from, to string // equal if no move is in progress, and empty if there is no replica
}

// moveFolder begins a throttled move, and interrupts it a few times. It then lets it finish, or deletes the topic.
func (x *round) moveFolder(name string) {
	replicas := x.brokers[:1+x.rng.IntN(2)]
	m := &move{round: x, broker: pick(x.rng, replicas...), name: name, from: pick(x.rng, script.ThreeDirs...)}
	m.to = m.from
	x.set(m.broker, moveRate, low)
	m.request(m.from, kerr.UnknownTopicOrPartition) // the broker remembers the directory for the new replica
	x.topic = x.ReplicatedTopic(name, replicas, [2]string{"flush.messages", "1"})
	x.write(backlog)
	m.check()

	m.redirect()
	for i := x.rng.IntN(5); i > 0; i-- {
		pick(x.rng, m.redirect, m.restart, m.restartWithoutDir, m.dropSource, m.overtake, func() { m.request("/missing", kerr.LogDirNotFound) })()
		x.write(x.rng.IntN(3))
		m.check()
	}

	if x.rng.IntN(3) > 0 {
		x.set(m.broker, moveRate, high)
		m.from = m.to
		m.check()
		x.AwaitEqualLogs(x.topic, x.end)
	}
	m.deleteTopic()
	m.checkPlacement()
}

func (m *move) request(dir string, want *kerr.Error) {
	m.NoteFault(m.Node(m.broker).Name, "is asked to move %s to %s", m.name, dir)
	m.ClientAt(m.broker, "move", func(c *script.Client) {
		c.Expect(wire.MoveReplica(2, m.name, 0, dir), want, "AlterReplicaLogDirs")
	})
}

// redirect asks for any directory. The replica's own cancels the move.
func (m *move) redirect() {
	m.to = pick(m.rng, script.ThreeDirs...)
	m.request(m.to, nil)
	m.Wait(time.Second)
	m.check()
}

// whileDown stops or kills the broker, calls fn, and starts the broker again.
func (m *move) whileDown(fn func()) {
	if m.rng.IntN(2) == 0 {
		m.Stop(m.broker)
	} else {
		m.Kill(m.broker)
	}
	fn()
	m.Start(m.broker)
}

func (m *move) restart() {
	m.whileDown(func() {})
	m.AwaitISR(m.topic, int(m.topic.Replication))
	m.AwaitEqualLogs(m.topic, m.end)
}

// restartWithoutDir makes a directory unreadable for one start, which must change no folder. The first directory has
// the metadata log, so the broker needs it.
func (m *move) restartWithoutDir() {
	dir := pick(m.rng, script.ThreeDirs[1:]...)
	m.whileDown(func() {
		m.NoteFault(m.Node(m.broker).Name, "cannot read %s", dir)
		m.Node(m.broker).Disk.Arm(&simdisk.Injection{Fault: simdisk.NameError, Match: func(path string) bool { return path == dir+"/meta.properties" }})
	})
	m.request(dir, kerr.KafkaStorageError)
	m.Wait(time.Second)
	m.check()
	m.restart()
}

// dropSource leaves the source of a sole replica's move out of log.dirs for one start. Neither the future replica nor
// an empty log may take its place.
func (m *move) dropSource() {
	if m.from == m.to || m.from == script.ThreeDirs[0] || m.topic.Replication > 1 {
		return
	}
	s := m.Node(m.broker)
	m.NoteFault(s.Name, "starts without %s", m.from)
	others := slices.DeleteFunc(slices.Clone(script.ThreeDirs), func(dir string) bool { return dir == m.from })
	m.whileDown(func() {
		m.Monitor.FolderRemoved(s.Node, m.from+"/"+m.name+"-0") // the monitor reads only the directories in log.dirs
		s.Settings["log.dirs"] = strings.Join(others, ",")
	})
	m.Wait(time.Second)
	m.check()
	delete(s.Settings, "log.dirs")
	m.restart()
}

// overtake deletes records that the future replica has not copied yet. It writes a new backlog first, so that the move
// still cannot finish.
func (m *move) overtake() {
	start := m.end
	m.write(backlog)
	m.DeleteRecordsAt(m.Partition(m.topic).Leader, m.topic, start)
}

func (m *move) deleteTopic() {
	remove := func() { m.DeleteTopic(m.brokers[3], m.name) }
	if m.rng.IntN(3) == 0 {
		m.whileDown(remove)
	} else {
		remove()
	}
	m.from, m.to = "", ""
	m.check()
}

// check waits until the replica's folder and its future replica are where they belong, and nowhere else.
func (m *move) check() {
	misplaced := func(dir string) bool {
		var current, future bool
		for _, f := range m.Node(m.broker).Disk.List(dir) {
			current = current || f.Name == m.name+"-0"
			future = future || (strings.HasPrefix(f.Name, m.name+"-0.") && strings.HasSuffix(f.Name, "-future"))
		}
		return current != (dir == m.from) || future != (dir == m.to && m.to != m.from)
	}
	m.Until(fmt.Sprintf("the folders are those of a move from %q to %q", m.from, m.to), ample, func() bool {
		return !slices.ContainsFunc(script.ThreeDirs, misplaced)
	})
}

// checkPlacement checks that the broker, which is empty again, spreads new replicas evenly over its directories.
func (m *move) checkPlacement() {
	n := len(script.ThreeDirs)
	topic := &client.Topic{Name: m.name + "-spread", Partitions: int32(n), Replication: 1, Assignment: slices.Repeat([][]int32{{m.broker}}, n)}
	m.Create(topic)
	dirs := make([]string, n)
	m.Until("the new replicas have folders", ample, func() bool {
		for i := range dirs {
			dirs[i], _, _ = script.LocateReplica(m.Node(m.broker), fmt.Sprint(topic.Name, "-", i))
		}
		return !slices.Contains(dirs, "")
	})
	slices.Sort(dirs)
	m.Must(slices.Equal(dirs, script.ThreeDirs), checker.ReplicasSpread, "the empty broker %d puts new replicas in %v", m.broker, dirs)
	m.DeleteTopic(m.broker, topic.Name)
}
