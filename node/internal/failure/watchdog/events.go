package watchdog

import (
	"slices"

	"seedlog/node/event"
)

// change is the event for the beginning or the end of a partial failure.
type change struct {
	begins, ends string // the event's name if `impaired` is true, and its name otherwise
	impaired     bool
	broker       int32 // the other broker that the failure concerns, or -1 if there is none
}

func (c change) Name() string {
	if c.impaired {
		return c.begins
	}
	return c.ends
}

func (c change) Level() event.Level {
	if c.impaired {
		return event.Warn
	}
	return event.Info
}

func (c change) Fields(f *event.Fields) {
	if c.broker >= 0 {
		f.Int("broker", int64(c.broker))
	}
}

func (w *Watchdog) emitChanges(before, after Status) {
	if before.Isolated != after.Isolated {
		w.env.Events.Emit(change{"broker-isolated", "broker-isolation-ended", after.Isolated, -1})
	}
	if before.DiskStalled != after.DiskStalled {
		w.env.Events.Emit(change{"disk-stalled", "disk-stall-ended", after.DiskStalled, -1})
	}
	for _, p := range slices.Concat(before.Unreachable, after.Unreachable) {
		if is := slices.Contains(after.Unreachable, p); is != slices.Contains(before.Unreachable, p) {
			w.env.Events.Emit(change{"peer-unreachable", "peer-unreachable-ended", is, p.ID})
		}
	}
}
