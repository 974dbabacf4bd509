package produce

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// expiry recognizes records that are older than their topic's retention when they are written.
type expiry struct {
	retentionMs int64 // negative if no record expires, or if that is unknown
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

// check refuses an expired record. The broker would acknowledge it, and might delete it before any consumer has read it.
func (e *expiry) check(r *kgo.Record) error {
	hasTimestamp := r.Timestamp.UnixMilli() >= 0
	if e.retentionMs < 0 || !hasTimestamp || time.Now().UnixMilli()-r.Timestamp.UnixMilli() <= e.retentionMs {
		return nil
	}
	return fmt.Errorf("a record from %s has already expired, because %s has retention.ms=%d: raise that setting, or pass --allow-expired "+
		"to write records that retention can delete at once", r.Timestamp.UTC().Format(time.RFC3339), r.Topic, e.retentionMs)
}
