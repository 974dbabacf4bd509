package quorum

import (
	"testing"

	"seedlog/clock/live"
	"seedlog/clock/task"
	"seedlog/node/raft"
	"seedlog/storage"
)

// trimmedLog ends at offset 20, and loses the records below trimTo during a read.
type trimmedLog struct {
	Log
	start, trimTo int64
}

func (l *trimmedLog) LogStartOffset() int64 { return l.start }
func (l *trimmedLog) LogEndOffset() int64   { return 20 }

func (l *trimmedLog) ReadInto(*task.T, int64, int32, storage.Bound, bool, []byte) ([]byte, error) {
	l.start = l.trimTo
	return nil, storage.ErrOffsetOutOfRange
}

func TestOnlyAReadThatRetentionOvertakesMayFail(t *testing.T) {
	live.Main(live.New(live.Options{}), func(main *task.T) {
		for trimTo, fatal := range map[int64]bool{5: true, 6: false} {
			l := raftLoop{log: &trimmedLog{trimTo: trimTo}}
			if err := l.readForFetch(main, 5, &call{body: raft.Fetch{Offset: 5}}); (err != nil) != fatal {
				t.Errorf("reading offset 5 while the log start moves to %d: %v", trimTo, err)
			}
		}
	})
}
