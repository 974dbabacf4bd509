package coord

import (
	"fmt"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock/live"
	"seedlog/clock/task"
	"seedlog/storage/record"
)

// BenchmarkLoadOffsets measures the time from becoming the leader of a partition to serving its
// groups. The log is in memory and has one batch per offset, which is the worst case.
func BenchmarkLoadOffsets(b *testing.B) {
	for _, c := range []struct{ offsets, groups int }{{100_000, 1000}, {100_000, 100_000}, {1_000_000, 1000}} {
		b.Run(fmt.Sprintf("offsets=%d/groups=%d", c.offsets, c.groups), func(b *testing.B) {
			live.Main(live.New(live.Options{}), func(t *task.T) {
				w := newWorld(b, t)
				defer w.close()
				put := func(group string, partition int) {
					key := kmsg.OffsetCommitKey{Version: 1, Group: group, Topic: "t", Partition: int32(partition)}
					value := kmsg.OffsetCommitValue{Version: 3, Offset: 7, CommitTimestamp: t.UnixMilli()}
					w.log.put(record.NewOptions(0), record.Record{Key: key.AppendTo(nil), Value: value.AppendTo(nil)})
				}
				for i := range c.offsets - 1 {
					put(fmt.Sprint("group-", i%c.groups), i/c.groups)
				}
				put("g", 0)
				before := cpuMs(b)
				for b.Loop() {
					w.boot()
					w.lead(1)
					if got := w.fetch(); got != 7 {
						b.Errorf("the last offset is %d, want 7", got)
					}
				}
				b.ReportMetric((cpuMs(b)-before)/float64(b.N), "cpu-ms/op")
			})
		})
	}
}

func cpuMs(b *testing.B) float64 {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		b.Error(err)
	}
	return float64(u.Utime.Nano()+u.Stime.Nano()) / 1e6
}
