package quorum

import (
	"fmt"

	"seedlog/clock/task"
	"seedlog/node/quorum/internal/lineage"
	"seedlog/node/raft"
	"seedlog/storage"
	"seedlog/storage/record"
)

// history is what this node knows to be committed, across restarts. The raft task extends it, and any task reads it.
type history struct {
	log   Log
	path  string // of the log
	known task.Published[lineage.History]
	files historyFiles

	// Of the raft task alone.
	generation int32           // of the log
	end        int64           // the log is committed below it
	epoch      int32           // the last one whose first batch was looked for
	offered    lineage.History // the leader's, from the response that named a snapshot
}

func (y *history) current() lineage.History { return *y.known.Load() }

// load reads the files, and returns how far they and the newest snapshot show the log to be committed.
func (y *history) load(t *task.T, own raftLog, generation int32) (proven int64, err error) {
	stored, err := y.files.read(t)
	if err != nil {
		return 0, err
	}
	y.known.Store(&stored)
	y.generation, y.epoch = generation, -1
	for _, s := range stored.Spans {
		if e, ok := own.EpochEnd(s.Epoch); ok && e.Epoch == s.Epoch && stored.Generation == generation {
			proven = max(proven, min(s.To, e.EndOffset))
		}
	}
	if id, ok := own.Snapshot(); ok {
		return max(proven, id.EndOffset), y.add(snapshotHistory(generation, idOf(id)))
	}
	return proven, nil
}

// required is the end that a leader's log must have reached.
func (y *history) required() raft.EpochEnd { return endOf(y.current()) }

func endOf(h lineage.History) raft.EpochEnd {
	return raft.EpochEnd{Epoch: h.Last().Epoch, EndOffset: h.Last().To}
}

// lacking reports that the log does not have all that this node once knew to be committed.
func (y *history) lacking() bool { return y.end < y.required().EndOffset }

// commit adds the log below end.
func (y *history) commit(t *task.T, end int64) error {
	if end <= y.end {
		return nil
	}
	news, before := lineage.History{Generation: y.generation}, y.epoch
	epochs := y.log.Epochs()
	for i, e := range epochs {
		s := lineage.Span{Epoch: e.Epoch, From: max(e.Start, y.log.LogStartOffset()), To: end}
		if i+1 < len(epochs) {
			s.To = min(end, epochs[i+1].Start)
		}
		if s.To <= max(s.From, y.end) {
			continue
		}
		if s.Epoch > y.epoch {
			s.Stamp, y.epoch = y.stamp(t, s), s.Epoch
		}
		news.Spans = append(news.Spans, s)
	}
	if err := y.add(news); err != nil {
		return err
	}
	if y.end = end; y.epoch != before {
		y.files.request(end)
	}
	return nil
}

// stamp returns the CRC of the span's first batch if that begins the epoch, and else 0. A batch that cannot be
// read is left to the replay, which fails if it needs it.
func (y *history) stamp(t *task.T, s lineage.Span) (crc uint32) {
	b, err := y.log.ReadInto(t, s.From, 1, storage.ToLogEnd, true, nil)
	it := record.NewBatches(b)
	if err != nil || !it.Next() || !it.Header().IsControl() || it.Header().LeaderEpoch != s.Epoch || record.CheckCRC(it.Bytes()) != nil {
		return 0
	}
	_ = eachControl(it.Bytes(), func(offset int64, v record.ControlValue) error {
		if _, begins := v.(record.LeaderChangeValue); begins && offset == s.From {
			crc = it.Header().CRC
		}
		return nil
	})
	return crc
}

func (y *history) add(news lineage.History) error {
	merged, ok := y.current().Merge(news)
	if !ok {
		return fmt.Errorf("%w: %s is not the metadata log that the %s files of the log directories describe", ErrLost, y.path, historyFile)
	}
	y.known.Store(&merged)
	return nil
}

func snapshotHistory(generation int32, id snapshotID) lineage.History {
	return lineage.History{Generation: generation, Spans: []lineage.Span{{Epoch: id.epoch, From: id.end - 1, To: id.end}}}
}

// continuedBy reports whether a leader's snapshot may contain what this node has committed.
func (y *history) continuedBy(generation int32, id snapshotID) bool {
	known := y.current()
	return generation >= known.Generation && !known.Contradicts(snapshotHistory(generation, id))
}

// install adds a leader's snapshot, with what the leader said about the log below it.
func (y *history) install(generation int32, id snapshotID) error {
	news, _ := snapshotHistory(generation, id).Merge(y.offered.Below(id.end))
	y.generation, y.end, y.offered = generation, id.end, lineage.History{}
	if err := y.add(news); err != nil {
		return err
	}
	y.files.request(id.end)
	return nil
}
