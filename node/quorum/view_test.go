package quorum

import (
	"slices"
	"testing"

	"seedlog/clock/task"
	"seedlog/node/raft"
	"seedlog/sim/sched"
)

// Leader discovery tries the voters listed in the metadata log as well as the bootstrap servers. If all the
// original voters have been replaced, it may be that no bootstrap server knows the leader.
func TestLeaderDiscoveryIncludesTheVoters(t *testing.T) {
	at := func(host string) []raft.Endpoint {
		return []raft.Endpoint{{Name: "CONTROLLER", Host: host, Port: 9093}}
	}
	err := sched.Main(1, func(tk *task.T) {
		w := &view{self: &localNode{listener: "CONTROLLER", endpoints: at("self")}, bootstrap: []string{"b1:9093", "self:9093", "b2:9093"}}
		w.mu = task.NewMutex(tk.Runtime(), lockClass)
		w.voterSet = []raft.Voter{{Endpoints: at("b2")}, {Endpoints: at("v6")}, {Endpoints: at("self")}, {}}
		var asked []string
		for range 6 {
			asked = append(asked, w.anyAddress())
		}
		slices.Sort(asked)
		if want := []string{"b1:9093", "b1:9093", "b2:9093", "b2:9093", "v6:9093", "v6:9093"}; !slices.Equal(asked, want) {
			t.Errorf("asked %v, not %v", asked, want)
		}
	})
	if err != nil {
		t.Fatal(err)
	}
}

func TestLeaderDiscoverySkipsTheUnresponsiveLeader(t *testing.T) {
	leader := &raft.Send{To: raft.ReplicaKey{ID: 1}, Endpoints: []raft.Endpoint{{Host: "c1", Port: 9093}}, Body: raft.Fetch{}}
	anyone := &raft.Send{To: raft.NoReplica(), Body: raft.Fetch{}}
	err := sched.Main(1, func(tk *task.T) {
		w := &view{self: &localNode{}, bootstrap: []string{"c1:9093", "c2:9093", "c3:9093"}}
		w.mu = task.NewMutex(tk.Runtime(), lockClass)
		asked := map[string]int{}
		for range 6 {
			w.destination(leader)
			asked[w.destination(anyone)]++
		}
		if asked["c2:9093"] != 3 || asked["c3:9093"] != 3 {
			t.Errorf("asked %v", asked)
		}
		w.bootstrap = []string{"c1:9093"}
		w.destination(leader)
		if got := w.destination(anyone); got != "c1:9093" {
			t.Errorf("asked %q instead of the only server", got)
		}
	})
	if err != nil {
		t.Fatal(err)
	}
}
