package replica

import (
	"seedlog/clock/task"
	"seedlog/node/event"
	"seedlog/node/internal/logs/scrubber"
	"seedlog/storage"
)

// scrub runs the scrubber, which rereads this broker's logs in the background to find damage.
func (m *maintenance) scrub(t *task.T) {
	scrubber.Run(t, scrubber.Env{Config: m.env.config, Logs: m.logs, Scrubbed: func(l *storage.Log, bytes int64) {
		m.env.emit(LogScrubbed{Topic: l.Topic(), Partition: l.Partition(), Bytes: bytes})
	}})
}

func (m *maintenance) logs(yield func(*storage.Log) bool) {
	for _, p := range m.partitions() {
		if !yield(p.log) {
			return
		}
	}
}

// LogScrubbed reports that the background check for damage has reached the end of a log.
type LogScrubbed struct {
	Topic     string
	Partition int32
	Bytes     int64
}

func (LogScrubbed) Name() string       { return "log-scrubbed" }
func (LogScrubbed) Level() event.Level { return event.Debug }
func (e LogScrubbed) Fields(f *event.Fields) {
	f.Str("topic", e.Topic)
	f.Int("partition", int64(e.Partition))
	f.Int("bytes", e.Bytes)
}
