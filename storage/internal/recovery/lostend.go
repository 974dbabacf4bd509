package recovery

import (
	"errors"
	"fmt"
	"slices"
)

// Sole says whether the log is its partition's only replica.
type Sole struct {
	Is           bool
	DeletedBelow int64 // the offset of the last DeleteRecords, according to the metadata
}

// ErrNoSegments is the cause of damage if a log that has had records has no .log file.
var ErrNoSegments = errors.New("all segments are missing, and the log may have been longer")

// checkSoleEnd returns ErrCorrupt if the only replica would assign offsets again that it is known to have used.
func (p *loading) checkSoleEnd() error {
	reached := max(p.RecoveryPoint, p.pointEnd)
	if p.Clean || p.StoppedCleanly {
		reached = max(reached, p.HighWatermark)
	}
	why := fmt.Errorf("the log ends at %d", p.End)
	if len(p.Segments) == 0 {
		why = ErrNoSegments
	}
	if len(p.Segments) == 0 && !p.Settings.Tiered {
		reached = slices.Max(slices.Concat([]int64{reached, p.HighWatermark}, p.snapshots, p.orphans))
		if list := p.Epochs.Entries(); len(list) > 0 {
			reached = max(reached, list[len(list)-1].Start+1, p.Start+1)
		}
	}
	if !p.Sole.Is || reached <= max(p.End, p.Start, p.Sole.DeletedBelow, p.Eviction.Below) {
		return nil
	}
	p.End, p.Point, p.StorePoint = max(p.End, p.Start), max(reached, p.HighWatermark), true
	return p.corrupt(p.End, fmt.Errorf("%w; stop the node, and put the files back or give the offsets up with: seedlog log repair %s", why, p.Folder.HeldPath()))
}
