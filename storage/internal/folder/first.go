package folder

import (
	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/storage/internal/files"
	"seedlog/storage/internal/layout"
	"seedlog/storage/internal/segment"
)

// NewFirst creates the active segment of a folder that has no segment files yet. The caller syncs the folder.
func (f *Folder) NewFirst(t *task.T, base int64) (*segment.Segment, error) {
	f.Space().ChargeRoll()
	for _, suffix := range [...]string{layout.LogSuffix, layout.OffsetsSuffix, layout.TimesSuffix} {
		if err := files.Touch(t, f.Disk(), layout.SegmentName(f.path, base, suffix)); err != nil {
			return nil, err
		}
	}
	s := f.Describe(base, f.owner.Settings().SegmentIndexBytes)
	s.Found(disk.Info{ModMillis: t.UnixMilli()})
	s.LoadEmpty()
	s.ActivateUntouched()
	return s, nil
}
