package tieringmodel

import (
	"seedlog/node/internal/tiering/remotelog"
	"seedlog/node/meta"
	"seedlog/sim/model"
)

// checkReload stores a manifest in which every field has a value, and compares what is read back with it.
func checkReload(t *model.T) {
	m, _ := drawPartition(t)
	id := func() remotelog.ID {
		return remotelog.ID{Sequence: 1 + t.Rand.Int64N(9), MetadataOffset: t.Rand.Int64(), Cluster: t.Rand.Uint32(), Attempt: t.Rand.Uint64()}
	}
	m.ID = id()
	m.TopicName = "t"
	m.LeaderEpoch = t.Rand.Int32()
	m.Location = remotelog.Location{Topic: meta.UUID{1}, Generation: t.Rand.Int64(), Partition: t.Rand.Int32()}
	for i := range m.Entries {
		e := &m.Entries[i]
		e.ID = id()
		e.IndexBytes = 1 + t.Rand.Int64N(1000)
		e.UploadedMs = t.Rand.Int64()
	}
	m.RaiseStart(model.Range(t, "remote start", 0, m.End-1))
	loaded, err := remotelog.DecodeManifest(m.Encode(), m.Location)
	if err != nil {
		t.Fatalf("%v", err)
	}
	t.Same("the reloaded manifest", loaded, m)
}
