package offline

import (
	"fmt"

	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/node/quorum/internal/lineage"
	"seedlog/node/quorum/internal/metadir"
	"seedlog/storage/checkpoint"
)

// exportHistory sets the export's History and Incomplete fields.
func (n *StoppedNode) exportHistory(t *task.T, d disk.Disk, e *NodeExport) error {
	known, err := metadir.ReadHistory(t, metadir.HistoryDirs(d, n.MetadataLogDir, n.LogDirs), nil)
	if err != nil {
		return err
	}
	e.History = known.Encode()
	e.Incomplete, err = metadir.IsCatchingUp(t, d, n.logPath())
	e.Incomplete = e.Incomplete || e.Position.EndOffset < known.Last().To
	return err
}

// checkOneHistory refuses exports of diverged quorums. The newest log could be that of voters that started empty.
func checkOneHistory(exports []*NodeExport) error {
	histories := make([]lineage.History, len(exports))
	for i, e := range exports {
		var err error
		if histories[i], err = lineage.Decode(e.History); err != nil && e.History != nil {
			return fmt.Errorf("the export of node %d: %w", e.NodeID, err)
		}
		for j, o := range exports[:i] {
			if histories[i].Contradicts(histories[j]) {
				return fmt.Errorf("nodes %d and %d have committed different metadata: plan with the exports of the side to keep, and name the other nodes with --lost", o.NodeID, e.NodeID)
			}
		}
	}
	return nil
}

// giveUpHistory removes the files that would keep the node from voting in a new generation. It keeps the
// history of an earlier generation, in case the plan is undone. A history of the same or a later generation
// describes a lost log, and is removed.
func (n *StoppedNode) giveUpHistory(t *task.T, d disk.Disk, generation int32) error {
	for _, dir := range metadir.HistoryDirs(d, n.MetadataLogDir, n.LogDirs) {
		if known, err := dir.Read(t); err == nil && known.Generation >= generation {
			if err := checkpoint.Remove(t, d, dir.Path+"/"+metadir.HistoryFile); err != nil {
				return err
			}
		}
	}
	return metadir.EndCatchUp(t, d, n.logPath())
}
