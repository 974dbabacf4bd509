package throttle

import (
	"fmt"
	"iter"

	"seedlog/node/event"
)

// idBytesPerEntry scales producer.state.max.entries to the memory of transactional IDs at which a broker warns. With
// the default of that setting, it gives an eighth of the memory limit.
const idBytesPerEntry = 128

// TransactionalIDs returns a stuck.Probe that yields an event while transactional IDs take much memory. As in Kafka,
// they have no limit. size returns their number and their bytes, and must not wait.
func (p *Producers) TransactionalIDs(size func() (ids, bytes int64)) iter.Seq[event.Event] {
	return func(yield func(event.Event) bool) {
		if ids, bytes := size(); bytes/idBytesPerEntry >= p.limit() {
			yield(manyTransactionalIDs{ids, bytes})
		}
	}
}

// manyTransactionalIDs is the event for transactional IDs that take much memory.
type manyTransactionalIDs struct{ ids, bytes int64 }

func (manyTransactionalIDs) Name() string       { return "transactional-ids-high" }
func (manyTransactionalIDs) Level() event.Level { return event.Warn }
func (e manyTransactionalIDs) Fields(f *event.Fields) {
	f.Str("detail", fmt.Sprintf("this broker coordinates %d transactional IDs, which take about %d KiB of memory and have no limit", e.ids, e.bytes>>10))
	f.Str("remedy", "Find the application with seedlog txn list, and make it reuse its transactional IDs. "+
		"Otherwise raise producer.state.max.entries if there is memory for them. If you lower transactional.id.expiration.ms, "+
		"keep it above the longest time that a producer is idle or a Flink job is stopped, because an expired ID cannot commit.")
}
