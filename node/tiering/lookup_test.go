package tiering

import (
	"testing"
	"time"

	"seedlog/node/tiering/remotelog"
	"seedlog/storage"
	"seedlog/storage/destroy"
	"seedlog/storage/record"
)

// After DeleteRecords within a batch, the upload begins at the log start but holds the whole batch. The largest timestamp in the
// manifest may then be that of a deleted record.
func TestTheLargestTimestampIsFoundInABatchThatSpansTheLogStart(t *testing.T) {
	const logStart, remoteEnd = 1, 3
	withReplica(t, "abc d", "", func(r *restartedReplica) {
		batch, err := record.AppendBatch(nil, record.NewOptions(0), nil,
			record.Record{Offset: 0, Timestamp: 90}, record.Record{Offset: 1, Timestamp: 30}, record.Record{Offset: 2, Timestamp: 50})
		r.check(err)
		record.Stamp(batch, 0, 0)
		var index remotelog.Index
		index.AddBatch(batch, remoteEnd, 90, remotelog.ChunkBytes)
		r.manifest.Start, r.manifest.End = logStart, logStart
		r.storeSegment(&index, batch, remoteEnd)
		r.store.Set(r.manifest.Location.ManifestKey(), r.manifest.Encode())

		r.readManifest()
		r.check(r.log.Syncer().Flush(r.task))
		r.check(r.log.Cleanup().AdoptLogStart(r.task, destroy.RecordedStart{Offset: logStart}))
		_, err = r.log.Tier().Evict(r.task, 0, remoteEnd, 0)
		r.check(err)
		r.p.m.chunks.removeLeftovers(r.task)

		got, err := r.p.MaxTimestamp(r.task, r.task.Now().Add(time.Minute))
		if want := (storage.TimeOffset{Timestamp: 50, Offset: 2}); got != want || err != nil {
			t.Errorf("got %+v and the error %v, want %+v", got, err, want)
		}
	})
}
