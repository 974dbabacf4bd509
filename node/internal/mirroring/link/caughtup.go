package link

import (
	"fmt"
	"strconv"
)

// CaughtUp is a time at which a mirror was empty, or had committed all of its source's records. The source keeps
// the tombstones and markers that the mirror still needs for RetentionMs after that time.
type CaughtUp struct {
	AtMs int64
	// RetentionMs is the value that delete.retention.ms had at AtMs. A later, higher value does not count, because
	// it cannot bring back tombstones that the source has already removed.
	RetentionMs int64
}

// Encode returns the value of CaughtUpSetting for a mirror. l is nil for a mirror that is being created.
func (c CaughtUp) Encode(l *Link) string {
	return fmt.Sprintf("%d:%d:%s", c.AtMs, c.RetentionMs, l.history())
}

// CaughtUp returns the recorded time. After an unclean election or a restore from a backup, it returns the time of
// the mirror's creation instead, because the log may then be of any age.
func (l *Link) CaughtUp() (c CaughtUp) {
	var history string
	if _, err := fmt.Sscanf(l.Get(CaughtUpSetting), "%d:%d:%s", &c.AtMs, &c.RetentionMs, &history); err != nil || history != l.history() {
		c.AtMs, _ = strconv.ParseInt(l.Get(CreatedSetting), 10, 64)
	}
	return c
}

// history returns a text that changes with each unclean election and each restore.
func (l *Link) history() string {
	if l == nil {
		return "0"
	}
	var unclean int64
	for _, p := range l.Partitions {
		unclean += int64(p.UncleanEpoch)
	}
	return strconv.FormatInt(unclean, 10) + l.restoreID
}
