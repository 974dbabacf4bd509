package quorum

import (
	"fmt"

	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/node/quorum/internal/lineage"
	"seedlog/storage/checkpoint"
)

// exportHistory adds what the node knew to be committed.
func (n *StoppedNode) exportHistory(t *task.T, d disk.Disk, e *NodeExport) error {
	known, err := readOnlyHistory(d, n.MetadataLogDir, n.LogDirs).read(t)
	if err != nil {
		return err
	}
	e.History = known.Encode()
	e.Incomplete, err = isCatchingUp(t, d, n.logPath())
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

// giveUpHistory lets the node vote in a new generation. The history of an earlier one stays, in case the plan is
// undone. That of the same or a later one describes a log that is lost.
func (n *StoppedNode) giveUpHistory(t *task.T, d disk.Disk, generation int32) error {
	for _, dir := range readOnlyHistory(d, n.MetadataLogDir, n.LogDirs).dirs {
		if known, err := dir.read(t); err == nil && known.Generation >= generation {
			if err := checkpoint.Remove(t, d, dir.path+"/"+historyFile); err != nil {
				return err
			}
		}
	}
	return endCatchUp(t, d, n.logPath())
}
