package mishap

import (
	"encoding/binary"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/sim/simnet"
)

// clonedNode starts a clone of each running node in turn, with the same node ID and a copy of its data. Each
// clone must exit. The cloned nodes include the quorum's leader, the other voters and a broker.
func clonedNode(w *site) {
	nodes := w.cluster(4)
	w.create("orders", nodes...)
	for _, original := range nodes {
		w.Run(nil, 15*time.Second)
		w.must(!w.hasCondition("node-clone-refused", nodes...), "a clone is reported, and none runs")
		before := w.image(original).Offset
		clone := w.add("clone-of-"+original.Name, original.id)
		clone.restore("/data", original.copyOf("/data"))
		if w.rng.IntN(2) == 0 {
			clone.settings["advertised.listeners"] = original.settings["listeners"]
		}
		w.Net.Watch(func(m simnet.Write) {
			fetch := m.From == clone.Name && !m.Response && len(m.Head) >= 6 && kmsg.Key(binary.BigEndian.Uint16(m.Head[4:])) == kmsg.Fetch
			w.must(!fetch || m.To == original.Name || original.id > w.voters, "%s fetches from %s as a voter", clone.Name, m.To)
		})
		w.requireExit(clone, "is taken by")
		w.must(w.hasCondition("node-clone-refused", nodes...), "nobody reports %s", clone.Name)
		w.Run(nil, time.Second)
		w.start(nodes...)
		after := w.image(original).Offset
		w.must(after == before, "%s has caused %d metadata records", clone.Name, after-before)
	}
}
