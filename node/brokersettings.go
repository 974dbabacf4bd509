package node

import (
	"slices"

	"seedlog/node/config"
	"seedlog/node/event"
)

// settingsChanged reacts to a change of the dynamic settings. The new settings must already be published, because
// the heartbeat reads them.
func (b *brokerRole) settingsChanged(old, next *config.Config) {
	// The controller learns only from heartbeats which directories are cordoned, and fills them until then.
	if slices.ContainsFunc(next.LogDirs, func(dir string) bool { return old.Cordoned(dir) != next.Cordoned(dir) }) {
		b.lifecycle.heartbeatNow()
	}

	// A new cluster stores the active controller's min.insync.replicas as a dynamic default. If only the brokers'
	// files have the setting, that default is 1 and overrides them.
	minISR := func(cfg *config.Config) int64 { return int64(cfg.Topic(nil).MinInsyncReplicas) }
	if inFile, inForce := minISR(b.env.cfg), minISR(next); inForce < inFile && inForce != minISR(old) {
		b.env.Events.Emit(minISROverridden{inFile, inForce})
	}
}

// minISROverridden reports a dynamic min.insync.replicas that is lower than the one in the broker's file.
type minISROverridden struct{ inFile, inForce int64 }

func (minISROverridden) Name() string       { return "min-isr-overridden" }
func (minISROverridden) Level() event.Level { return event.Warn }
func (e minISROverridden) Fields(f *event.Fields) {
	f.Int("in_file", e.inFile)
	f.Int("in_force", e.inForce)
	f.Str("remedy", "set min.insync.replicas with `seedlog config alter --broker-defaults`, which overrides the file")
}
