package folder

import (
	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/storage/files"
	"seedlog/storage/layout"
)

// Claim creates [layout.ClaimFile], unless the folder has it. Recovery then takes every gap between segments for
// a loss, except those that the summaries record. So Claim does nothing while the summaries are incomplete for lack of
// space. Otherwise it tries even in a full directory, because an empty file usually fits. It does not sync the folder: compaction
// does so before it replaces a segment.
func (f *Folder) Claim(t *task.T) error {
	if f.claimed {
		return nil
	}
	f.summarizing.Enter(t)
	defer f.summarizing.Leave(t)
	if f.Summaries.owed {
		return nil
	}

	// The claim vouches for the summaries, which an earlier process may have failed to sync.
	if err := f.Summaries.renew(t); err != nil || f.Summaries.owed {
		return err
	}
	noRoom, err := f.Space().WriteOptional(t, func(d disk.Disk) error { return files.Touch(t, d, f.path+"/"+layout.ClaimFile) })
	f.claimed = err == nil && !noRoom
	return err
}

// UpdateClaims takes the names of the claims that recovery has found in the folder. It keeps [layout.ClaimFile], and
// removes those of releases 0.4.0 and 0.5.0. These list segments and leader epochs, and after a rollback they
// would contradict the log. If compacted is set, UpdateClaims also claims the folder.
func (f *Folder) UpdateClaims(t *task.T, found []string, compacted bool) error {
	f.claimed = false
	for _, name := range found {
		if name == layout.ClaimFile {
			f.claimed = true
		} else if err := unlessAbsent(f.Disk().Remove(t, f.path+"/"+name)); err != nil {
			return err
		}
	}
	if !compacted {
		return nil
	}
	return f.Claim(t)
}
