package quorum

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/node/meta"
	"seedlog/storage"
	"seedlog/storage/record"
)

// ErrUnsupported means that the metadata uses something that this node cannot serve.
var ErrUnsupported = errors.New("unsupported metadata")

// Inspection describes the metadata in a directory.
type Inspection struct {
	// Image is the newest snapshot plus the log after it. Every intact batch counts,
	// committed or not.
	Image *meta.Image
	// KRaftVersion is the level of kraft.version, which is not part of an image.
	KRaftVersion int16
	// Deleted holds the topics that the log deletes, in their last state.
	Deleted []*meta.Topic
	// Obstacles lists why the node cannot serve the metadata. Feature levels come first.
	Obstacles []error

	voters []record.Voter // the last that were read
	end    snapshotID     // of what was read
}

// Err returns nil, or ErrUnsupported with all obstacles on one line.
func (in *Inspection) Err() error {
	if len(in.Obstacles) == 0 {
		return nil
	}
	err := fmt.Errorf("%w: %w", ErrUnsupported, in.Obstacles[0])
	for _, o := range in.Obstacles[1:] {
		err = fmt.Errorf("%w; %w", err, o)
	}
	return err
}

// Inspect reads the metadata in the log directory dir. It writes nothing and takes no lock. Of cfg
// it uses Features, EnforcesACLs, Observer and StaticVoters. The error is a failed read or a damaged snapshot.
// A damaged log is read up to the damage, which recovery judges.
func Inspect(t *task.T, d disk.Disk, dir string, cfg Config) (*Inspection, error) {
	if cfg.Features == nil {
		cfg.Features = meta.SupportedFeatures()
	}
	in := inspector{Inspection: Inspection{Image: meta.Empty()}, hasVoters: len(cfg.StaticVoters) > 0}
	if err := in.read(t, d, dir+"/"+ClusterMetadata+"-0"); err != nil {
		return nil, err
	}
	if in.Image.MetadataVersion() == 0 && !in.Image.InTransaction() && in.hasVoters && !cfg.Observer {
		// The log is new. As the first leader, this node would write its bootstrap records.
		if err := in.readSnapshot(t, d, dir+"/"+bootstrapFile, snapshotID{}); err != nil && !errors.Is(err, disk.ErrNotExist) {
			return nil, err
		}
	}
	if err := cfg.Features.Check(meta.KRaftVersionFeature, in.KRaftVersion); err != nil {
		in.Obstacles = append(in.Obstacles, err)
	}
	in.Obstacles = append(in.Obstacles, in.Image.Obstacles(cfg.Features)...)
	if err := in.Image.CheckNoACLs(); err != nil && !cfg.EnforcesACLs {
		in.Obstacles = append(in.Obstacles, err)
	}
	if in.unknown != nil {
		in.Obstacles = append(in.Obstacles, in.unknown)
	}
	return &in.Inspection, nil
}

// inspector replays metadata. It skips unknown records to find the feature level that explains them.
type inspector struct {
	Inspection
	hasVoters bool
	unknown   error // of the first record that could not be decoded
	lastTime  int64 // of the last record that was read
	damage    error // of the batch after it, if it is damaged
}

func (in *inspector) read(t *task.T, d disk.Disk, path string) error {
	list, err := d.ReadDir(t, path)
	if errors.Is(err, disk.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	var newest snapshotID
	for _, f := range slices.Backward(list) { // names sort by offset
		if end, epoch, ok := ParseSnapshotName(f.Name); ok && !f.Dir {
			newest = snapshotID{end, epoch}
			if err := in.readSnapshot(t, d, path+"/"+f.Name, newest); err != nil {
				return err
			}
			break
		}
	}
	in.end = newest
	snapshot, next := in.Image, newest.end
	if next == 0 { // it has at most bootstrap records, which matter only while the log is new
		in.Image = meta.Empty()
	}
	err = storage.ScanIntactLog(t, d, path, next-1, func(h *record.Header, batch []byte) bool {
		if h.NextOffset() == newest.end {
			return h.LeaderEpoch == newest.epoch // otherwise the snapshot replaces the log: see joinLog
		}
		follows := h.BaseOffset == next
		next = h.NextOffset()
		at := snapshotID{next, h.LeaderEpoch}
		if !follows || in.apply(h, batch, at) != nil {
			return false
		}
		in.end, in.lastTime = at, h.MaxTimestamp
		return true
	})
	if errors.Is(err, storage.ErrBadBatch) {
		in.damage, err = err, nil
	}
	if in.Image.MetadataVersion() == 0 && snapshot.MetadataVersion() != 0 {
		in.Image = snapshot
	}
	return err
}

func (in *inspector) readSnapshot(t *task.T, d disk.Disk, path string, id snapshotID) error {
	b, err := readFile(t, d, path)
	if err != nil {
		return err
	}
	if _, err = ParseSnapshot(b); errors.Is(err, meta.ErrUnknownRecord) {
		err = nil
	}
	for it := record.NewBatches(b); err == nil && it.Next(); {
		err = in.apply(it.Header(), it.Bytes(), id)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	return nil
}

// apply replays one batch, after which the image ends at the given offset and epoch.
func (in *inspector) apply(h *record.Header, batch []byte, at snapshotID) error {
	if h.IsControl() {
		return eachControl(batch, func(_ int64, v record.ControlValue) error {
			switch v := v.(type) {
			case record.KRaftVersionValue:
				in.KRaftVersion = v.KRaftVersion
			case record.VotersValue:
				in.hasVoters, in.voters = true, v.Voters
			case record.SnapshotHeaderValue:
				in.lastTime = v.LastContainedLogTimestamp
			}
			return nil
		})
	}
	var records []meta.Record
	it := record.NewRecords(batch, nil, inflatedMaxBytes)
	defer it.Close()
	for it.Next() {
		r, err := meta.ParseRecord(it.Record().Value)
		if err != nil && in.unknown == nil {
			in.unknown = err
		}
		if err == nil && (in.unknown == nil || selfContained(r.Body)) {
			records = append(records, r)
		}
	}
	image, delta, err := in.Image.Apply(records, at.end-1, at.epoch)
	if err != nil {
		return err
	}
	for _, id := range delta.Deleted {
		if topic := in.Image.TopicByID(id); topic != nil {
			in.Deleted = append(in.Deleted, topic)
		}
	}
	in.Image = image
	return it.Err()
}

// selfContained reports whether a record matters for the obstacles and can be applied although
// earlier ones were skipped.
func selfContained(b meta.Body) bool {
	switch b.(type) {
	case *meta.FeatureLevelRecord, *meta.AccessControlEntryRecord, *meta.RemoveAccessControlEntryRecord,
		*meta.BeginTransactionRecord, *meta.EndTransactionRecord, *meta.AbortTransactionRecord:
		return true
	}
	return false
}

// Contents lists what an unformatted directory holds, apart from system files and the remains of an
// interrupted Format. A missing directory is empty.
func Contents(t *task.T, d disk.Disk, dir string) (names []string, err error) {
	list, err := d.ReadDir(t, dir)
	if errors.Is(err, disk.ErrNotExist) {
		return nil, nil
	}
	for _, f := range list {
		switch name := strings.TrimSuffix(f.Name, ".tmp"); {
		case storage.IsSystemFile(f.Name), name == bootstrapFile, name == metaPropertiesFile, name == SnapshotName(0, 0):
		case f.Dir && f.Name == ClusterMetadata+"-0":
			inside, err := Contents(t, d, dir+"/"+f.Name)
			if err != nil {
				return nil, err
			}
			if len(inside) > 0 {
				names = append(names, f.Name)
			}
		default:
			names = append(names, f.Name)
		}
	}
	return names, err
}
