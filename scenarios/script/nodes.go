package script

import (
	"fmt"
	"time"

	"seedlog/checker"
	"seedlog/scenarios/harness"
	"seedlog/sim"
	"seedlog/sim/simdisk"
)

// LoseAll is a power loss that keeps nothing unsynced.
var LoseAll = simdisk.Power{None: 1}

// Node returns the server with a node id.
func (s *Script) Node(id int32) *harness.Server { return s.Servers[id-1] }

// Cut creates a network partition between node id and the other given nodes, in both directions.
func (s *Script) Cut(id int32, from ...int32) {
	for _, o := range from {
		s.World.Net.Partition(s.Node(id).Name, s.Node(o).Name)
		s.World.Net.Partition(s.Node(o).Name, s.Node(id).Name)
	}
}

// Mend undoes Cut.
func (s *Script) Mend(id int32, to ...int32) {
	for _, o := range to {
		s.World.Net.Heal(s.Node(id).Name, s.Node(o).Name)
		s.World.Net.Heal(s.Node(o).Name, s.Node(id).Name)
	}
}

// Disconnect is like Cut. It then waits until the nodes' pending requests have expired, and resets their connections, so
// that no request is served later.
func (s *Script) Disconnect(id int32, from ...int32) {
	s.Cut(id, from...)
	s.Wait(time.Second)
	for _, o := range from { // a follower's pipeline would expire only one request at a time
		s.World.Net.ResetAll(s.Node(id).Name, s.Node(o).Name)
	}
}

// Reconnect heals all network partitions.
func (s *Script) Reconnect() { s.World.Net.HealAll() }

// Kill ends nodes as kill -9 does, at one instant.
func (s *Script) Kill(ids ...int32) {
	for _, id := range ids {
		s.Node(id).Crash(false)
	}
}

// PowerOff powers off nodes at one instant. They lose all unsynced data.
func (s *Script) PowerOff(ids ...int32) {
	for _, id := range ids {
		s.Node(id).Disk.SetPower(LoseAll)
		s.Node(id).Crash(true)
	}
}

// Launch starts the given nodes, which must be down, and does not wait.
func (s *Script) Launch(ids ...int32) {
	for _, id := range ids {
		s.need(s.Node(id).Start())
	}
}

// Start is like Launch, but waits until the nodes serve.
func (s *Script) Start(ids ...int32) {
	s.Launch(ids...)
	s.Until("the node is ready again", harness.ReadyWithin, func() bool {
		for _, id := range ids {
			if !s.Node(id).Ready() {
				return false
			}
			s.Node(id).Recovery.AfterBoot()
		}
		return true
	})
}

// Stop stops a node cleanly.
func (s *Script) Stop(id int32) {
	inc := s.Node(id).Incarnation()
	s.Node(id).Stop()
	s.AwaitStop(id, inc)
}

// AwaitStop waits until inc, the stopping process of node id, has exited cleanly. It ends the script after 20
// seconds, which is well before a controlled shutdown would time out.
func (s *Script) AwaitStop(id int32, inc *sim.Incarnation) {
	s.Until("the node stops", 20*time.Second, func() bool { ended, _ := inc.Ended(); return ended })
	_, err := inc.Ended()
	s.Node(id).Crash(false)
	s.NoError(err, "clean stop")
}

// StartBroker starts the first node and waits until it serves.
func (s *Script) StartBroker() {
	s.need(s.Boot())
	ready := s.World.Run(s.Broker.Ready, harness.ReadyWithin)
	s.Must(ready, checker.Liveness, "the broker does not come up: %v", s.ExitError())
	s.Recovery.AfterBoot()
}

// ExitError returns why the first node exited, or nil.
func (s *Script) ExitError() error {
	if inc := s.Broker.Incarnation(); inc != nil {
		if ended, err := inc.Ended(); ended {
			return fmt.Errorf("it exited with %w", err)
		}
	}
	return nil
}

// CrashAndRestart kills the first node, or powers it off if power is set, and starts it again.
func (s *Script) CrashAndRestart(power bool) {
	s.CrashBroker(power)
	s.StartBroker()
}

// CrashBroker kills the first node or powers it off.
func (s *Script) CrashBroker(power bool) { s.ServerOn(s.Broker).Crash(power) }

// RestartBroker stops the first node cleanly and starts it again.
func (s *Script) RestartBroker() {
	s.StopBroker()
	s.StartBroker()
}

// StopBroker stops the first node cleanly.
func (s *Script) StopBroker() {
	inc := s.Broker.Incarnation()
	s.Broker.Stop()
	done := s.World.Run(func() bool { ended, _ := inc.Ended(); return ended }, harness.StopWithin)
	s.Must(done, checker.Liveness, "the broker does not stop")
	_, err := inc.Ended()
	s.NoError(err, "clean stop")
	s.Broker.Reap()
}

// StopAhead is like Stop, for a leader with records that a running, eligible follower cannot fetch. Such a leader first
// waits 90 seconds for that follower.
func (s *Script) StopAhead(id int32) {
	inc := s.Node(id).Incarnation()
	s.Node(id).Stop()
	s.Until("the node stops", 110*time.Second, func() bool { return !s.Node(id).Up() })
	s.AwaitStop(id, inc)
}

// WipeDisk gives a node that is down an empty disk, which is not formatted.
func (s *Script) WipeDisk(id int32) {
	n := s.Node(id)
	n.Disk.Wipe()
	n.Disk.SetCapacity(harness.DiskBytes)
	s.Monitor.Wiped(n.Node)
}

// ReplaceDisk kills a node, and gives it a newly formatted disk.
func (s *Script) ReplaceDisk(id int32) {
	s.Kill(id)
	s.WipeDisk(id)
	s.need(s.Cluster.Format(s.Node(id)))
}
