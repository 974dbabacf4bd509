package harness

import (
	"math/rand/v2"
	"strconv"
)

// Tiers holds the options of a run with tiered storage.
type Tiers struct {
	// Rand is the random stream for all tiering choices.
	Rand *rand.Rand
	// Alone leaves most other workloads out. The run then lasts long enough for faults of many steps.
	Alone bool
}

// TieredSettings draws the settings that tier a topic whose total retention is unlimited. It returns nil in a
// run without tiered storage.
func (r *Run) TieredSettings() (configs [][2]string) {
	if r.Tiers == nil {
		return nil
	}
	rng := r.Tiers.Rand
	set := func(name string, v int64) { configs = append(configs, [2]string{name, strconv.FormatInt(v, 10)}) }
	ms, bytes := LogUniform[int64](rng, 50, 4_000), LogUniform[int64](rng, 256, 4<<10)-256
	by := rng.IntN(3)
	if by != 0 {
		set("local.retention.ms", ms)
	}
	if by != 1 {
		set("local.retention.bytes", bytes)
	}
	if by == 2 && rng.IntN(2) == 0 {
		set("remote.copy.lag.ms", rng.Int64N(ms+1))
		set("remote.copy.lag.bytes", rng.Int64N(bytes+1))
	}
	return append(configs, [2]string{"remote.storage.enable", "true"})
}

// IsTiered reports whether a topic was created with tiered storage.
func (r *Run) IsTiered(topic string) bool {
	return r.Tiers != nil && r.Rec.TopicConfigs(topic)["remote.storage.enable"] != ""
}
