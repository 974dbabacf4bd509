package quorum

import (
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/scenarios/client"
	"seedlog/scenarios/client/wire"
	"seedlog/scenarios/harness"
	"seedlog/scenarios/script"
)

// forwardedOnce checks that a forwarded CreateTopics is applied at most once. In the first three cases another
// client deletes the topic meanwhile, and it must stay deleted.
//
//  1. The request is delayed in an abandoned connection until the same node is the controller again.
//  2. The response is lost, and the broker retries.
//  3. The response is lost, and the controller changes before the retry.
//  4. The controller is killed before it responds, and returns NOT_CONTROLLER after its restart.
func forwardedOnce(r *harness.Run) {
	script.Cluster(r, script.SixNodes(1), func(s *script.Script) {
		lateCreation(s, "late")
		s.Reconnect()
		lostResponse(s, "lost", false)
		lostResponse(s, "moved", true)
		restartBeforeResponse(s, "restarted")
	})
}

// lateCreation delivers a CreateTopics request long after the broker abandoned its connection.
func lateCreation(s *script.Script, name string) {
	s.TryCreateTopic(4, "warm", 20*time.Second) // makes node 4 open its forwarding connection to the controller, which is stalled below
	first := s.ActiveController()
	s.World.Net.StallAll(s.Node(4).Name, first.Name)
	a := startCreate(s, 4, name)
	s.Wait(200 * time.Millisecond)
	s.MoveController(first, nil)
	s.Until("the client gets a response", 30*time.Second, a.Finished)
	s.NoError(a.Err, "create")
	s.Must(a.Code == 0 || a.Code == kerr.RequestTimedOut.Code, checker.KafkaErrorCodes, "the client gets the unexpected error %s", client.CodeName(a.Code))
	code := s.TryCreateTopic(5, name, 20*time.Second)
	s.Must(code == 0 || code == kerr.TopicAlreadyExists.Code, checker.KafkaErrorCodes, "another client gets the unexpected error %s", client.CodeName(code))
	s.DeleteTopic(5, name)
	for range 20 {
		if c := s.Cluster.Controller(); c != nil && c != first {
			s.MoveController(c, first)
		}
	}
	s.Must(s.Cluster.Controller() == first, checker.StepsSucceed, "node %d did not become the controller again", first.ID)
	s.TryCreateTopic(5, "again", 20*time.Second) // waits until the re-elected controller serves requests
	s.Reconnect()
	s.Wait(5 * time.Second)
	awaitDeleted(s, 5, name)
}

// lostResponse drops the controller's response to a forwarded CreateTopics, and has another client delete the
// topic. If the controller stays, it must answer the broker's retry with the original success. If moves is
// set, the controller changes first, and the client must get REQUEST_TIMED_OUT because the outcome is unknown.
func lostResponse(s *script.Script, name string, moves bool) {
	c := s.ActiveController()
	s.TryCreateTopic(4, "warm-"+name, 20*time.Second)
	s.World.Net.Clog(c.Name, s.Node(4).Name)
	a := startCreate(s, 4, name)
	s.Wait(500 * time.Millisecond)
	s.Must(!a.Done, checker.StepsSucceed, "the client got a response while it should still be waiting")
	s.DeleteTopic(5, name)
	want := (*kerr.Error)(nil)
	if moves {
		want = kerr.RequestTimedOut
		s.MoveController(c, nil)
		s.Until("the broker learns of the new controller", 30*time.Second, a.Finished)
	} else {
		s.World.Net.ResetAll(s.Node(4).Name, c.Name)
	}
	s.World.Net.Heal(c.Name, s.Node(4).Name)
	s.Until("the client gets a response", 30*time.Second, a.Finished)
	s.NoError(a.Err, "create")
	s.ExpectCode(a.Code, want, "a CreateTopics whose response was lost")
	s.Must((s.Cluster.Controller() != c) == moves, checker.StepsSucceed, "the controller did not move or stay as the scenario requires")
	s.Wait(2 * time.Second)
	awaitDeleted(s, 5, name)
}

// restartBeforeResponse kills and restarts the controller after it has applied a forwarded request. The
// restarted node rejects the broker's retry. That does not show whether the first attempt was applied, so the
// client must get an error that leaves the outcome open.
func restartBeforeResponse(s *script.Script, name string) {
	c := s.ActiveController()
	s.TryCreateTopic(4, "warm-"+name, 20*time.Second)
	s.World.Net.Clog(c.Name, s.Node(4).Name)
	a := startCreate(s, 4, name)
	s.Wait(500 * time.Millisecond)
	s.Must(!a.Done, checker.StepsSucceed, "the client got a response while it should still be waiting")
	s.World.Net.ResetAll(s.Node(4).Name, c.Name) // otherwise the delayed response would arrive once the link works again
	s.Kill(c.ID)
	s.World.Net.Heal(c.Name, s.Node(4).Name)
	s.Start(c.ID)
	s.Until("the client gets a response", 30*time.Second, a.Finished)
	s.NoError(a.Err, "create")
	s.ExpectCode(a.Code, kerr.RequestTimedOut, "a CreateTopics whose controller was restarted")
}

// waitingForward forwards more requests than the broker has connections, while the controller is paused. The
// queued requests must go to the next controller. At the old one they would hang until their timeout, and
// block all later requests.
func waitingForward(r *harness.Run) {
	script.Cluster(r, script.SixNodes(1), func(s *script.Script) {
		s.TryCreateTopic(4, "warm", 20*time.Second)
		old := s.ActiveController()
		old.Pause()
		var clients []*script.Pending
		for i := range 12 {
			clients = append(clients, startCreate(s, 4, fmt.Sprint("waiting-", i)))
		}
		s.AwaitOtherController(old, 30*time.Second)
		waits := func(a *script.Pending) bool { return !a.Done }
		s.Until("all clients get a response", 10*time.Second, func() bool { return !slices.ContainsFunc(clients, waits) })
		made := 0
		for _, a := range clients {
			s.NoError(a.Err, "create")
			if a.Code == 0 {
				made++
			}
		}
		s.Must(made > 0, checker.Liveness, "the next controller created none of the %d topics", len(clients))
		old.Resume()
	})
}

// startCreate sends CreateTopics to a node in the background.
func startCreate(s *script.Script, id int32, name string) *script.Pending {
	return s.StartRequest(id, "creates", 2*time.Minute, func(*script.Client) kmsg.Request { return wire.CreateTopic(7, 40*time.Second, name, 1, 1) })
}

// awaitDeleted checks, with a Metadata request, that node id does not know the named topic.
func awaitDeleted(s *script.Script, id int32, name string) {
	s.ClientAt(id, "metadata", func(c *script.Client) {
		code := c.Call(wire.Metadata(12, name)).Topics[0].ErrorCode
		s.Must(code == kerr.UnknownTopicOrPartition.Code, checker.Linearizable, "%s was deleted and not created again, but Metadata returns %s",
			name, client.CodeName(code))
	})
}
