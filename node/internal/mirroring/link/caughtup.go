package link

import (
	"fmt"
	"strconv"

	"seedlog/node/meta"
)

// CaughtUp is a time at which a mirror was empty, or had committed all of its source's records. The source keeps
// the tombstones and markers that the mirror still needs for RetentionMs after that time.
type CaughtUp struct {
	AtMs int64
	// RetentionMs is the delete.retention.ms of that time. Raising the setting later brings no tombstone back.
	RetentionMs int64
}

// Encode returns the value of CaughtUpSetting for a topic. A new topic may be nil.
func (c CaughtUp) Encode(t *meta.Topic) string {
	return fmt.Sprintf("%d:%d:%d", c.AtMs, c.RetentionMs, uncleanEpochs(t))
}

// CaughtUp returns the recorded time. After an unclean election it returns the time of the mirror's creation
// instead, because the elected replica may have been behind for any length of time.
func (l *Link) CaughtUp() (c CaughtUp) {
	var unclean int64
	if _, err := fmt.Sscanf(l.Get(CaughtUpSetting), "%d:%d:%d", &c.AtMs, &c.RetentionMs, &unclean); err != nil || unclean != uncleanEpochs(l.Topic) {
		c.AtMs, _ = strconv.ParseInt(l.Get(CreatedSetting), 10, 64)
	}
	return c
}

func uncleanEpochs(t *meta.Topic) (sum int64) {
	if t == nil {
		return 0
	}
	for _, p := range t.Partitions {
		sum += int64(p.UncleanEpoch)
	}
	return sum
}
