package workload

import (
	"time"

	"seedlog/scenarios/client"
	"seedlog/scenarios/internal/harness"
)

// drawReplicaTrimmer deletes records up to the log end of a replica that is down. When it returns,
// its log ends exactly where its leader's starts.
func drawReplicaTrimmer(r *harness.Run, c *Clients) {
	if r.Cluster == nil || r.Rand("replica trimmer").IntN(4) > 0 {
		return
	}
	e, group := r.Env(time.Second)
	trimmer := &client.Trimmer{Env: e, Topics: r.Topics, Ops: 200, MaxPause: 300 * time.Millisecond}
	trimmer.Choose = func(partition string) int64 {
		ends := r.Monitor.Replicas.Ends(partition)
		for _, s := range r.Servers {
			if end := ends[s.ID]; end > 0 && !s.Ready() {
				return end
			}
		}
		return -1
	}
	c.Add(group, "replica-trimmer", trimmer.Run)
}
