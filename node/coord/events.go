package coord

import "seedlog/node/event"

// ShardLoaded reports that the coordinator has loaded a shard (one partition of its topic) and starts serving
// it.
type ShardLoaded struct {
	Partition int32
	Epoch     int32
	Start     int64
	End       int64
	Records   int64
	Malformed int64
	Unserved  int64
	TookMs    int64
}

// Name implements event.Event.
func (ShardLoaded) Name() string { return "group-shard-loaded" }

// Fields implements event.Event.
func (e ShardLoaded) Fields(f *event.Fields) {
	f.Int("partition", int64(e.Partition))
	f.Int("epoch", int64(e.Epoch))
	f.Int("start", e.Start)
	f.Int("end", e.End)
	f.Int("records", e.Records)
	f.Int("malformed", e.Malformed)
	f.Int("unserved", e.Unserved)
	f.Int("took_ms", e.TookMs)
}

// ShardEnded reports that the coordinator has stopped serving a partition of its topic. Err is nil for a
// requested stop.
type ShardEnded struct {
	Partition int32
	Epoch     int32
	Err       error
}

// Name implements event.Event.
func (ShardEnded) Name() string { return "group-shard-ended" }

// Level implements event.Leveled.
func (e ShardEnded) Level() event.Level {
	if e.Err != nil {
		return event.Warn
	}
	return event.Info
}

// Fields implements event.Event.
func (e ShardEnded) Fields(f *event.Fields) {
	f.Int("partition", int64(e.Partition))
	f.Int("epoch", int64(e.Epoch))
	f.Err(e.Err)
}

// RecordSkipped reports a malformed record that was skipped during loading.
type RecordSkipped struct {
	Partition int32
	Offset    int64
	Err       error
}

// Name implements event.Event.
func (RecordSkipped) Name() string { return "group-record-skipped" }

// Level implements event.Leveled.
func (RecordSkipped) Level() event.Level { return event.Error }

// Fields implements event.Event.
func (e RecordSkipped) Fields(f *event.Fields) {
	f.Int("partition", int64(e.Partition))
	f.Int("offset", e.Offset)
	f.Err(e.Err)
}

// AppendRefused reports that the log rejected a batch. The affected clients get an error.
type AppendRefused struct {
	Partition int32
	Records   int
	Err       error
}

// Name implements event.Event.
func (AppendRefused) Name() string { return "group-append-refused" }

// Level implements event.Leveled.
func (AppendRefused) Level() event.Level { return event.Warn }

// Fields implements event.Event.
func (e AppendRefused) Fields(f *event.Fields) {
	f.Int("partition", int64(e.Partition))
	f.Int("records", int64(e.Records))
	f.Err(e.Err)
}

// LoadDelayed reports that a read failed while the coordinator was loading a partition. The read is retried.
type LoadDelayed RecordSkipped

// Name implements event.Event.
func (LoadDelayed) Name() string { return "group-load-delayed" }

// Level implements event.Leveled.
func (LoadDelayed) Level() event.Level { return event.Warn }

// Fields implements event.Event.
func (e LoadDelayed) Fields(f *event.Fields) { RecordSkipped(e).Fields(f) }
