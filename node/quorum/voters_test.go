package quorum

import (
	"testing"

	"seedlog/clock/task"
	"seedlog/node/raft"
	"seedlog/sim/sched"
)

func TestTheLeaderThatStoppedAnsweringIsNotAskedForItsSuccessor(t *testing.T) {
	leader := &raft.Send{To: raft.ReplicaKey{ID: 1}, Endpoints: []raft.Endpoint{{Host: "c1", Port: 9093}}, Body: raft.Fetch{}}
	anyone := &raft.Send{To: raft.NoReplica(), Body: raft.Fetch{}}
	err := sched.Main(1, func(tk *task.T) {
		h := &Host{cfg: Config{Bootstrap: []string{"c1:9093", "c2:9093", "c3:9093"}}}
		h.mu.Init(tk.Runtime(), "quorum.Host")
		asked := map[string]int{}
		for range 6 {
			h.destination(leader)
			asked[h.destination(anyone)]++
		}
		if asked["c2:9093"] != 3 || asked["c3:9093"] != 3 {
			t.Errorf("asked %v", asked)
		}
		h.cfg.Bootstrap = []string{"c1:9093"}
		h.destination(leader)
		if got := h.destination(anyone); got != "c1:9093" {
			t.Errorf("asked %q instead of the only server", got)
		}
	})
	if err != nil {
		t.Fatal(err)
	}
}
