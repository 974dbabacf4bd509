// Package logreport tells the controller where the logs of partitions without a leader end, so
// that it can elect the replica with the most records (the unclean recovery of KIP-966).
//
// Reports travel in a tagged field of BrokerHeartbeat, which other controllers ignore. A broker
// always sends the field, so its absence means that the broker cannot report. Each report is:
//
//	topic ID (16) | partition (4) | leader epoch (4) | last epoch (4) | log start (8) | log end (8) | replaced (1)
package logreport

import (
	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	tag         = 0x5eed
	reportBytes = 45

	// MaxPerHeartbeat keeps a heartbeat below the 64 KiB that controllers accept.
	MaxPerHeartbeat = 1000
)

// Report describes one replica's log.
type Report struct {
	Topic     [16]byte
	Partition int32
	// LeaderEpoch is the epoch without a leader. The log cannot grow while it lasts.
	LeaderEpoch int32
	// LastEpoch is the leader epoch of the last record, or -1.
	LastEpoch        int32
	LogStart, LogEnd int64
	// Replaced says that the log is an empty replacement for one that was lost.
	Replaced bool
}

// Attach adds the reports to a heartbeat.
func Attach(r *kmsg.BrokerHeartbeatRequest, reports []Report) {
	b := make([]byte, 0, len(reports)*reportBytes)
	for _, x := range reports {
		b = kbin.AppendUuid(b, x.Topic)
		b = kbin.AppendInt32(b, x.Partition)
		b = kbin.AppendInt32(b, x.LeaderEpoch)
		b = kbin.AppendInt32(b, x.LastEpoch)
		b = kbin.AppendInt64(b, x.LogStart)
		b = kbin.AppendInt64(b, x.LogEnd)
		b = kbin.AppendBool(b, x.Replaced)
	}
	r.UnknownTags.Set(tag, b)
}

// Read returns the reports of a heartbeat. supported is false if the broker does not send reports.
func Read(r *kmsg.BrokerHeartbeatRequest) (reports []Report, supported bool) {
	r.UnknownTags.Each(func(key uint32, value []byte) {
		if key != tag || len(value)%reportBytes != 0 {
			return
		}
		supported = true
		for b := (kbin.Reader{Src: value}); len(b.Src) > 0; {
			reports = append(reports, Report{b.Uuid(), b.Int32(), b.Int32(), b.Int32(), b.Int64(), b.Int64(), b.Bool()})
		}
	})
	return reports, supported
}
