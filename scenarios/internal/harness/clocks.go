package harness

import "time"

// clocksApart bounds how far the clocks of broker and clients are apart, jumps aside.
const clocksApart = 10 * time.Second

// ProducersMayExpire reports whether any clock advanced enough for producer state to expire.
func (r *Run) ProducersMayExpire() bool {
	return r.Config.ProducerIDExpirationMs <= r.World.Now().Sub(0).Milliseconds()+jumped(r)+clocksApart.Milliseconds()
}

// jumped is the most that jumps put two of the clocks apart: with LogAppendTime a leader stamps a
// producer's batch by one, and whoever replicates it finds the producer idle by another.
func jumped(r *Run) int64 {
	most, second := int64(0), int64(0)
	for _, s := range r.Servers {
		ms := s.JumpedMs()
		most, second = max(most, ms), max(second, min(most, ms))
	}
	return most + second
}
