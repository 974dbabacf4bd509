package storage

import (
	"testing"

	"seedlog/clock/task"
)

// An operator lowers producer.id.expiration.ms until some producers have expired, and then raises it again.
func TestExpiredProducersStayExpiredAfterACleanRestart(t *testing.T) {
	for name, c := range map[string]struct {
		restartFirst bool
		later        string // what is written after the expiry, above the high watermark
		want         int
	}{
		"after a leader change":                {},
		"without an append since the start":    {restartFirst: true},
		"with a marker that is not replicated": {later: "t x", want: 1},
	} {
		t.Run(name, func(t *testing.T) {
			newMachine(t, 1).boot(func(t *task.T, env Env) {
				l := must(openDir(t, env, lossDir).Create(t, "a", [16]byte{1}, 0, Config{}))
				restart := func() {
					check(l.Dir().CloseClean(t, 1))
					l = loadLoss(t, env, true)
				}
				writeProduced(t, l, 0, "p")
				writeProduced(t, l, 1, "1 2 3")
				l.SetHighWatermark(l.LogEndOffset())
				if c.restartFirst {
					restart()
				}
				expect("expired producers", l.ExpireProducers(t.UnixMilli()+1<<40), 3)
				writeProduced(t, l, 1, c.later)
				restart()
				expect("producers", l.ProducerCount(), c.want)
				expect("last stable offset", l.Offsets().LastStable, int64(4))
			})
		})
	}
}
