package produce

import (
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// expiry warns once if records are older than their topic's retention when they are written.
type expiry struct {
	retentionMs int64 // negative if no record expires, or if that is unknown
	warned      bool
}

// newExpiry takes the settings of a topic, or those of a broker if the topic does not exist yet.
func newExpiry(settings []kadm.Config) *expiry {
	values := map[string]string{}
	for _, s := range settings {
		values[strings.TrimPrefix(s.Key, "log.")] = s.MaybeValue()
	}

	// With LogAppendTime, the broker replaces the timestamps.
	if !strings.Contains(values["cleanup.policy"], "delete") || values["message.timestamp.type"] == "LogAppendTime" {
		return &expiry{retentionMs: -1}
	}
	for _, unit := range []struct {
		name   string
		length time.Duration
	}{{"retention.ms", time.Millisecond}, {"retention.minutes", time.Minute}, {"retention.hours", time.Hour}} {
		if n, err := strconv.ParseInt(values[unit.name], 10, 64); err == nil {
			return &expiry{retentionMs: n * unit.length.Milliseconds()}
		}
	}
	return &expiry{retentionMs: -1}
}

// check prints the warning for the first expired record.
func (e *expiry) check(r *kgo.Record, now time.Time, warnings io.Writer) {
	hasTimestamp := r.Timestamp.UnixMilli() >= 0
	if e.warned || e.retentionMs < 0 || !hasTimestamp || now.UnixMilli()-r.Timestamp.UnixMilli() <= e.retentionMs {
		return
	}

	e.warned = true
	fmt.Fprintf(warnings, "Warning: a record from %s has already expired, because %s has retention.ms=%d. "+
		"Retention can delete such records at once, so raise that setting to keep them.\n", r.Timestamp.UTC().Format(time.RFC3339), r.Topic, e.retentionMs)
}
