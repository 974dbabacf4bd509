package storage

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/node/event"
	"seedlog/scenarios/client"
	"seedlog/scenarios/client/wire"
	"seedlog/scenarios/fault"
	"seedlog/scenarios/harness"
	"seedlog/scenarios/observers/wiretap"
	"seedlog/scenarios/oracle"
	"seedlog/scenarios/script"
	"seedlog/sim/simdisk"
)

// recreationCycles is how often one run creates and deletes a topic.
const recreationCycles = 200

// recreation repeatedly creates, writes and deletes topics that reuse a few names, while nodes crash and
// restart. At the end, no directory or open file of a deleted replica must be left.
func recreation(r *harness.Run) {
	rng := r.Rand("recreation")
	r.Set("log.segment.delete.delay.ms", strconv.FormatInt(harness.LogUniform[int64](rng, 1, 3000), 10))
	r.Set("metadata.log.max.record.bytes.between.snapshots", strconv.FormatInt(harness.LogUniform[int64](rng, 300, 20<<10), 10))
	script.Cluster(r, harness.Shape{Nodes: 3, Voters: 3, ELR: 1}, func(s *script.Script) {
		x := &recreating{Script: s, rng: rng, names: []string{"again", "anew", "once-more"}}
		x.strike()
		// A snapshot can overtake a deletion only if the broker is slower in its log directory than in its metadata folder.
		s.Node(1+rng.Int32N(3)).Disk.SetRate(simdisk.Slow, harness.LogUniform[int64](rng, 1, 16), func(path string) bool { return path == "/data" })
		s.Do("create and delete topics", 30*time.Minute, x.cycles)
		r.Stopping = true
		r.Heal()
		ready := r.Require("every node is ready", harness.ReadyWithin, r.BringUp)
		if !ready || !r.RequireNonePending("every partition has a full ISR", harness.InSyncWithin, r.Cluster.UnderReplicated) {
			s.Failed = true
			return
		}
		x.checkLeftovers()
	})
}

// recreating is the state of the recreation scenario.
type recreating struct {
	*script.Script
	rng   *rand.Rand
	names []string
}

// strike crashes or restarts random nodes until the faults end.
func (x *recreating) strike() {
	rng := x.Rand("recreation/strikes")
	p := fault.Alternate(x.Run, rng, "kill", "power-loss", "kill-in-recovery", "clean-restart", "kill-several")
	// Sometimes kill a node right after it writes a metadata snapshot. A snapshot does not mention deleted topics,
	// so the node must have removed their directories by then, or they would be left behind.
	x.OnEvent = func(s *harness.Server, e event.Event) {
		if e.Name() == "metadata-snapshot" && rng.IntN(8) == 0 {
			p.After(0, func() {
				if s.Up() {
					p.Crash(s, false)
				}
			})
		}
	}
}

// cycles repeatedly creates, writes and deletes topics. It skips some of the deletions at random.
func (x *recreating) cycles(t *task.T, e *client.Env) {
	for i := range recreationCycles {
		topic := &client.Topic{Name: x.names[x.rng.IntN(len(x.names))], Partitions: 1 + x.rng.Int32N(3), Replication: 3}
		x.retry(t, e, topic, x.create)
		for index := range topic.Partitions {
			x.write(t, e, topic, index)
		}
		t.Sleep(t.Now().Add(harness.LogUniform(x.rng, time.Millisecond, time.Second)))
		if i < recreationCycles-len(x.names) || (i < recreationCycles-1 && x.rng.IntN(2) == 0) {
			x.retry(t, e, topic, x.remove)
		}
	}
}

// retry calls the given function, each time with a new connection, until it returns true.
func (x *recreating) retry(t *task.T, e *client.Env, topic *client.Topic, ask func(*task.T, *client.Plain, *client.Topic) bool) {
	for done := false; !done && !t.Stopping(); {
		p := client.Open(t, e)
		done = ask(t, p, topic)
		if !done {
			t.Sleep(t.Now().Add(100 * time.Millisecond))
		}
		p.Close()
	}
}

func (x *recreating) create(t *task.T, p *client.Plain, topic *client.Topic) bool {
	resp, err := p.Call(t, wire.CreateTopic(7, 5*time.Second, topic.Name, topic.Partitions, topic.Replication))
	if err != nil {
		return false
	}
	switch a := resp.(*kmsg.CreateTopicsResponse).Topics[0]; a.ErrorCode {
	case 0:
		topic.ID = a.TopicID
		return true
	case kerr.TopicAlreadyExists.Code:
		return true
	}
	return false // the caller retries; creation fails while too few nodes are up
}

// write tries each node until the leader accepts some records. Their content does not matter.
func (x *recreating) write(t *task.T, e *client.Env, topic *client.Topic, index int32) {
	for _, s := range x.Servers {
		conn, err := client.Dial(t, e.Net, s.Addr(), e.Name, t.Now().Add(time.Second))
		if err != nil {
			continue
		}
		req := client.ProduceRequest(topic, index, 9, 1, script.Batch(t.UnixMilli(), client.NoProducer, 2, 100, 0))
		req.TimeoutMillis = 1000
		resp, err := conn.Call(t, req, t.Now().Add(e.RequestTimeout))
		conn.Close()
		if err == nil && wiretap.FirstError(resp) == 0 {
			x.World.Probe("recreated-topic-written")
			return
		}
	}
}

func (x *recreating) remove(t *task.T, p *client.Plain, topic *client.Topic) bool {
	code, err := p.Delete(t, topic.Name)
	return err == nil && (code == 0 || code == kerr.UnknownTopicOrPartition.Code)
}

// checkLeftovers waits for deletions to finish, and reports any leftover files.
func (x *recreating) checkLeftovers() {
	var leftovers []string
	x.Retry(18, 10*time.Second, func() bool {
		leftovers = x.leftovers()
		return len(leftovers) == 0
	})
	x.Must(len(leftovers) == 0, checker.FilesMatchTopicID, "deleted topics left %d files or directories behind: %q", len(leftovers), leftovers)
	topics, ok := x.ReadCatalog()
	x.Must(ok && x.StopCleanly(), checker.StepsSucceed, "the end")
	x.Monitor.Check()
	x.Cluster.CheckDirectories(topics)
}

// isSetAsideTail reports whether a folder has the records that an election has truncated from a log. They stay until an operator
// removes them. Unlike a whole replica that the node has taken for a stray, such a folder has no index.
func isSetAsideTail(d *simdisk.Disk, path string) bool {
	isIndex := func(file disk.Info) bool { return strings.HasSuffix(file.Name, ".index") }
	return strings.HasSuffix(path, "-stray") && !slices.ContainsFunc(d.List(path), isIndex)
}

// leftovers lists the stored or open files that belong to no replica.
func (x *recreating) leftovers() (out []string) {
	x.Monitor.Refresh()
	for _, s := range x.Servers {
		owned := map[string]bool{}
		for _, dir := range s.Recovery.LogDirs {
			owned[dir] = true
			for _, info := range s.Disk.List(dir) {
				path := dir + "/" + info.Name
				p := x.Monitor.Quorum.State.Named(info.Name)
				owned[path] = info.Name == oracle.MetadataDir || (p != nil && slices.Contains(p.Replicas, s.ID))
				if info.Dir && !owned[path] && !isSetAsideTail(s.Disk, path) {
					out = append(out, s.Where(path))
				}
			}
		}
		s.Disk.Walk(func(path string, _ int64) {
			// Existing replicas use these two kinds of file despite the suffix.
			inUse := strings.Contains(path, "/partition.metadata.") || strings.Contains(path, "/leader-epoch-checkpoint.")
			if strings.HasSuffix(path, ".deleted") && !inUse {
				out = append(out, s.Where(path))
			}
		})
		open := s.Incarnation().OpenNow()
		for i, path := range open {
			if !owned[oracle.Parent(path)] || (i > 0 && open[i-1] == path) {
				out = append(out, fmt.Sprintf("%s is open", s.Where(path)))
			}
		}
	}
	return out
}

// unseenDeletion kills a broker whose slow disk is still deleting a topic's directories, after a snapshot has
// replaced its metadata log. The snapshot does not record the deletion, but the restarted broker must still
// delete those directories instead of keeping them as strays.
func unseenDeletion(r *harness.Run) {
	r.Set("log.segment.delete.delay.ms", "1")
	r.Set("metadata.log.max.record.bytes.between.snapshots", "1000")
	installed := false
	r.OnEvent = func(s *harness.Server, e event.Event) {
		installed = installed || (s.ID == 6 && e.Name() == "metadata-snapshot-installed")
	}
	script.Cluster(r, script.SixNodes(1), func(s *script.Script) {
		const count = 40 * task.DiskTasks // enough to keep all tasks that delete them busy
		many := &client.Topic{Name: "many", Partitions: count, Replication: 1, Assignment: slices.Repeat([][]int32{{6}}, count)}
		disk := s.Node(6).Disk
		left := func() (n int) {
			for _, info := range disk.List("/data") {
				if strings.HasPrefix(info.Name, "many-") && !strings.HasSuffix(info.Name, "-delete") {
					n++
				}
			}
			return n
		}
		s.Create(many)
		s.Until("all replicas are created", time.Minute, func() bool { return left() == count })
		disk.SetRate(simdisk.Slow, 1, func(path string) bool { return path == "/data" })
		s.DeleteTopic(4, "many")
		s.Until("the deletion of the replicas begins", time.Minute, func() bool { return left() < count })
		s.Disconnect(6, 1, 2, 3)
		for i := range 20 {
			s.CreateAnyTopic(fmt.Sprint("more-", i))
		}
		installed = false
		s.Reconnect()
		s.Until("the leader's snapshot is installed", time.Minute, func() bool { return installed })
		s.Must(left() > 0, checker.StepsSucceed, "the replicas were deleted earlier than the scenario needs")
		s.Kill(6)
		disk.SetRate(simdisk.Slow, 0, nil)
		s.Start(6)
		s.Wait(5 * time.Second)
		s.Must(left() == 0, checker.FilesMatchTopicID, "%d directories of a topic that was deleted are left", left())
	})
}

// returningDirectory deletes and recreates a topic while the disk with its old directory is missing. When the
// disk returns, the old records must not appear in the new topic.
func returningDirectory(r *harness.Run) {
	r.Set("log.dirs", "/data,/more")
	script.Single(r, func(s *script.Script) {
		old := s.Topic("t", 1)
		s.Fill(old, 5)
		s.StopBroker()
		kept := make(map[string][]byte)
		var names []string
		for _, dir := range s.Recovery.LogDirs {
			for _, info := range s.Broker.Disk.List(dir + "/t-0") {
				kept[info.Name], _ = s.Broker.Disk.ReadFile(dir + "/t-0/" + info.Name)
				names = append(names, info.Name)
			}
		}
		s.StartBroker()
		s.Client("delete", func(c *script.Client) { c.Delete("t") })
		topic := s.Topic("t", 1)
		s.Fill(topic, 1)
		s.StopBroker()
		away := s.Recovery.LogDirs[0]
		if _, there := s.Broker.Disk.Size(away + "/t-0/partition.metadata"); there {
			away = s.Recovery.LogDirs[1]
		}
		for _, name := range names {
			s.Broker.Disk.WriteFile(away+"/t-0/"+name, kept[name])
		}
		for range 2 {
			s.StartBroker()
			s.Must(s.EndOffset(topic) == 2, checker.FilesMatchTopicID,
				"the new topic has %d records after the old one's directory returned, want 2", s.EndOffset(topic))
			_, ghost := s.Broker.Disk.Size(away + "/t-0/partition.metadata")
			s.Must(!ghost, checker.FilesMatchTopicID, "the old topic's directory still exists")
			s.StopBroker()
		}
	})
}

func recreatedTopic(r *harness.Run) {
	script.Single(r, func(s *script.Script) {
		old := s.Topic("t", 2)
		s.FillAll(old)
		s.Client("delete", func(c *script.Client) { c.Delete("t") })
		s.CrashBroker(r.Rand("crash").IntN(2) == 0)
		s.StartBroker()
		again := s.Topic("t", 2)
		s.Must(again.ID != old.ID, checker.FilesMatchTopicID, "the new topic has the old one's id")
		s.Must(s.EndOffset(again) == 0, checker.FilesMatchTopicID, "a new topic begins with %d records, want 0", s.EndOffset(again))
		s.Client("use the old topic id", func(c *script.Client) {
			fetch, _ := wire.Fetch(13, old.Name, old.ID, 0, 0)
			c.Expect(fetch, kerr.UnknownTopicID, "fetch by the old topic id")
			c.Expect(c.ProduceRequest(old, 0, 13, -1, c.Batch(1, 10, 0)), kerr.UnknownTopicID, "produce by the old topic id")
		})
		s.FillAll(again)
		s.RestartBroker()
		s.Must(s.EndOffset(again) == 2, checker.FilesMatchTopicID, "after a restart, the new topic has %d records, want 2", s.EndOffset(again))
	})
}

func strays(r *harness.Run) {
	script.Single(r, func(s *script.Script) {
		topic := s.Topic("t", 3)
		s.FillAll(topic)
		// Add a directory for a topic that is not in the metadata.
		s.Broker.Disk.WriteFile("/data/ghost-0/partition.metadata", []byte("version: 0\ntopic_id: AAAAAAAAAAAAAAAAAAAAQQ"))
		s.Broker.Disk.WriteFile("/data/ghost-0/00000000000000000000.log", nil)
		for range 2 {
			s.RestartBroker()
			for i := range topic.Partitions {
				_, ok := s.Broker.Disk.Size(fmt.Sprintf("/data/t-%d/00000000000000000000.log", i))
				s.Must(ok, checker.FilesMatchTopicID, "the directory of a live replica is gone")
			}
			_, ghost := s.Broker.Disk.Size("/data/ghost-0/00000000000000000000.log")
			s.Must(!ghost, checker.FilesMatchTopicID, "the stray directory is still served")
		}
		s.Must(s.EndOffset(topic) == 2, checker.FilesMatchTopicID, "a live replica has %d records, want 2", s.EndOffset(topic))
	})
}
