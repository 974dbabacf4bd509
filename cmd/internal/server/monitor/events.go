package monitor

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/node/controller"
	"seedlog/node/event"
	"seedlog/node/replica"
	"seedlog/node/txn"
)

// fieldMetrics lists the metrics whose values come from a numeric field of an event, multiplied by scale.
var fieldMetrics = []struct {
	event, field string
	scale        float64
	gauge        bool // the metric reports the field's last value instead of the sum of all values
	name, help   string
}{
	{"retention-applied", "bytes", 1, false, "retention_deleted_bytes_total", "Bytes deleted by retention."},
	{"log-compacted", "bytes-read", 1, false, "cleaner_read_bytes_total", "Bytes read by compaction."},
	{"log-compacted", "bytes-written", 1, false, "cleaner_written_bytes_total", "Bytes written by compaction."},
	{"compaction-backlog", "max-dirty-ppm", 1e-6, true, "cleaner_max_dirty_ratio", "The highest dirty ratio of a compacted log."},
	{"compaction-backlog", "max-delay-ms", 1e-3, true, "cleaner_max_delay_seconds", "The longest overrun of max.compaction.lag.ms."},
	{"compaction-backlog", "uncleanable-partitions", 1, true, "cleaner_uncleanable_partitions", "Logs whose last compaction failed."},
	{"log-scrubbed", "bytes", 1, false, "scrubber_verified_bytes_total", "Bytes verified in complete passes over a log."},
	{"metadata-snapshot", "bytes", 1, true, "metadata_snapshot_size_bytes", "Size of the last metadata snapshot that this process wrote."},
	{"group-shard-loaded", "took_ms", 1e-3, false, "group_load_seconds_total", "Time that the group coordinator spent loading its partitions."},
	{"group-offsets-expired", "offsets", 1, false, "group_expired_offsets_total", "Committed offsets that have expired."},
	{"share-state-shard-loaded", "took_ms", 1e-3, false, "share_load_seconds_total", "Time that the share coordinator spent loading its partitions."},
	{"txn-shard-loaded", "took_ms", 1e-3, false, "transaction_load_seconds_total", "Time that the transaction coordinator spent loading its partitions."},
}

// watchedEvents lists the events whose counters are exported as 0 before they first occur, because
// Prometheus's rate() misses the first increase of a new series.
var watchedEvents = []string{
	"authentication-failed", "authorization-denied", "security-reload-failed", "quota-exceeded",
	"log-damaged", "log-repaired", "group-rebalanced", "txn-timed-out", "remote-log-gap",
	"isr-proposal-failed", "sasl-session-expired", "metadata-snapshot-installed", "broker-fenced",
}

// eventCounter counts events and forwards them to the sink `next`. It uses only constant strings and log directories
// as label values, so the number of series is bounded.
type eventCounter struct {
	next                                       event.Sink
	events, elections                          *prometheus.CounterVec
	shrinks, expands, unclean, commits, aborts prometheus.Counter
	logsLeft, segmentsLeft                     *prometheus.GaugeVec
	// fields has the functions that update fieldMetrics, keyed by event name and then by field name.
	fields map[string]map[string]func(int64)
}

func newEventCounter(m *Metrics, next event.Sink) *eventCounter {
	transactions := m.counter("transactions_total", "Transactions that this coordinator completed.", "result")
	c := &eventCounter{
		next:      next,
		events:    m.counter("events_total", "Log events of all levels.", "event"),
		elections: m.counter("leader_elections_total", "Changes of a partition's leader that this controller made.", "how"),
		shrinks:   m.counter("isr_shrinks_total", "ISR shrinks that this leader requested.").WithLabelValues(),
		expands:   m.counter("isr_expands_total", "ISR expansions that this leader requested.").WithLabelValues(),
		unclean:   m.counter("unclean_leader_elections_total", "Elections that may have lost records.").WithLabelValues(),
		commits:   transactions.WithLabelValues("commit"),
		aborts:    transactions.WithLabelValues("abort"),
		fields:    map[string]map[string]func(int64){},

		logsLeft:     m.gauge("log_dir_logs_to_load", "Logs that the starting node has yet to load or recover.", "dir"),
		segmentsLeft: m.gauge("log_dir_segments_to_load", "Segments that the starting node has yet to load or recover.", "dir"),
	}
	for _, name := range watchedEvents {
		c.events.WithLabelValues(name)
	}
	for _, how := range []string{controller.HowOnline, controller.HowPreferred, controller.HowELR} {
		c.elections.WithLabelValues(how)
	}
	for _, f := range fieldMetrics {
		var record func(float64)
		if f.gauge {
			record = m.gauge(f.name, f.help).WithLabelValues().Set
		} else {
			record = m.counter(f.name, f.help).WithLabelValues().Add
		}
		if c.fields[f.event] == nil {
			c.fields[f.event] = map[string]func(int64){}
		}
		c.fields[f.event][f.field] = func(v int64) { record(float64(max(v, 0)) * f.scale) }
	}
	return c
}

// Emit implements event.Sink.
func (c *eventCounter) Emit(e event.Event) {
	name := e.Name()
	c.events.WithLabelValues(name).Inc()
	switch e := e.(type) {
	case replica.ISRChanged:
		c.shrinks.Add(oneIf(e.Left > 0))
		c.expands.Add(oneIf(e.Joined > 0))
	case controller.LeaderChanged:
		c.elections.WithLabelValues(e.How).Inc()
		c.unclean.Add(oneIf(e.How == controller.HowUnclean || e.How == controller.HowLastKnown))
	case event.Loading:
		if e.LogsDone == e.Logs {
			e.SegmentsDone = e.Segments // the load of a corrupt log may end before its last segment
		}
		c.logsLeft.WithLabelValues(labelValue(e.Dir)).Set(float64(e.Logs - e.LogsDone))
		c.segmentsLeft.WithLabelValues(labelValue(e.Dir)).Set(float64(e.Segments - e.SegmentsDone))
	case txn.StateChanged:
		c.commits.Add(oneIf(e.State == kmsg.TransactionStateCompleteCommit))
		c.aborts.Add(oneIf(e.State == kmsg.TransactionStateCompleteAbort))
	}
	if recorders := c.fields[name]; recorders != nil {
		var fields event.Fields
		e.Fields(&fields)
		for _, f := range fields.List {
			if record := recorders[f.Key]; record != nil {
				record(f.Num)
			}
		}
	}
	c.next.Emit(e)
}
