package storage

import (
	"slices"
	"strings"
	"time"

	"seedlog/checker"
	"seedlog/scenarios/client"
	"seedlog/scenarios/harness"
	"seedlog/scenarios/script"
	"seedlog/sim/simdisk"
)

// addedBesideLost adds a replica to a broker that has lost one of three directories. The replica must be
// created in one of the two remaining directories, and the reassignment must complete.
func addedBesideLost(r *harness.Run) {
	r.Set("log.dirs", strings.Join(script.ThreeDirs, ","))
	script.Cluster(r, script.SixNodes(1), func(s *script.Script) {
		b := s.Node(6)
		added := s.ReplicatedTopic("added", []int32{4, 5})
		s.Produce(4, added, -1, 5, nil)
		var lost *client.Topic
		for _, name := range []string{"a", "b", "c"} {
			topic := s.ReplicatedTopic(name, []int32{5, 6})
			// The second directory will fail, since the first holds the metadata log.
			if dir, _, _ := script.LocateReplica(b, name+"-0"); dir == script.TwoDirs[1] {
				lost = topic
			}
		}
		s.Must(lost != nil, checker.StepsSucceed, "no log is in %s", script.TwoDirs[1])
		in := b.Disk.Arm(&simdisk.Injection{Fault: simdisk.WriteError, Match: func(path string) bool {
			return strings.HasPrefix(path, script.TwoDirs[1]+"/"+lost.Name+"-0/") && strings.HasSuffix(path, ".log")
		}})
		s.Produce(5, lost, 1, 1, nil)
		s.Until("the directory fails", 10*time.Second, func() bool { return in.Fired })
		s.AwaitISR(lost, 1)
		s.Reassign(added, []int32{4, 6})
		s.AwaitReplicas(added, time.Minute, 4, 6)
		s.Kill(6)
		s.Start(6)
		s.Produce(4, added, -1, 3, nil)
		s.AwaitEqualLogs(added, 8)
		s.AwaitEqualLogs(lost, 1)
	})
}

// withoutDirectory stops a broker cleanly and restarts it with one directory removed from log.dirs. The broker
// must leave the ELR of that directory's partitions, and must not lead them even if no other replica is up
// (KIP-858, KIP-966).
func withoutDirectory(r *harness.Run) {
	r.Set("log.dirs", strings.Join(script.TwoDirs, ","))
	script.Cluster(r, script.SixNodes(1), func(s *script.Script) {
		b := s.Node(6)
		var topic *client.Topic
		dir := script.TwoDirs[0] // this directory holds the metadata log, so create topics until one lands in the other
		for _, name := range []string{"a", "b", "c"} {
			topic = s.ReplicatedTopic(name, []int32{4, 6}, [2]string{"min.insync.replicas", "2"})
			dir, _, _ = script.LocateReplica(b, name+"-0")
			if dir == script.TwoDirs[1] {
				break
			}
		}
		s.Must(dir == script.TwoDirs[1], checker.StepsSucceed, "no log is in %s", script.TwoDirs[1])
		s.Produce(4, topic, -1, 10, nil)
		s.Stop(6)
		s.AwaitISR(topic, 1)
		p := s.Partition(topic)
		s.Must(slices.Equal(p.ELR, []int32{6}), checker.ValidISR, "the ELR is %v and the ISR %v, want the ELR [6]", p.ELR, p.ISR)
		s.Disconnect(6, 4)
		b.Settings["log.dirs"] = script.TwoDirs[0]
		s.Monitor.DirectoryRemoved(b.Node, script.TwoDirs[1])
		s.Start(6)
		p = s.Partition(topic)
		s.Must(!slices.Contains(p.ELR, 6), checker.ValidISR, "node 6 returned without its records, but the ELR is %v", p.ELR)
		s.Stop(4)
		s.Wait(3 * time.Second)
		p = s.Partition(topic)
		s.Must(p.Leader == -1, checker.ElectableReplicasComplete,
			"node %d leads, want no leader: ISR %v, ELR %v, and node 6 has no records", p.Leader, p.ISR, p.ELR)
		s.Reconnect()
		s.Start(4)
		s.AwaitLeader(topic, 4)
		s.AwaitISR(topic, 2)
		s.AwaitEqualLogs(topic, 10)
	})
}
