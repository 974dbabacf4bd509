package simnet

import (
	"fmt"
	"math/rand/v2"
	"time"
)

// Config configures the simulated network. A piece is a part of a write that is delivered as a unit. The
// fields whose names end in Every are fault rates, and zero switches the fault off.
type Config struct {
	// A piece's latency is at least LatencyMinNs and less than LatencyMaxNs.
	LatencyMinNs, LatencyMaxNs int64
	// One in TailEvery pieces gets a heavy-tailed delay of up to TailMaxNs, which may exceed any client's timeout.
	TailEvery int
	TailMaxNs int64
	// BytesPerSec is the bandwidth of each link, 0 for no limit.
	BytesPerSec int64
	// Window is how many bytes one direction of a connection holds between write and read.
	Window int
	// One in SplitEvery writes is split into small pieces.
	SplitEvery int
	// One in LossEvery pieces is lost, and arrives after a retransmission timeout.
	LossEvery int
	// One in ResetEvery pieces resets its connection instead of arriving.
	ResetEvery int
	// One in RebindEvery pieces sent from a file is reread from the page cache at delivery. As with a real
	// sendfile, the peer may then receive bytes that were written to the file after the send.
	RebindEvery int
}

// Calm is a configuration without faults. A run switches to it at the end, to check that the cluster recovers.
func Calm() Config {
	return Config{
		LatencyMinNs: int64(20 * time.Microsecond), LatencyMaxNs: int64(500 * time.Microsecond),
		Window: 128 << 10,
	}
}

// DrawConfig draws a configuration. Every kind of disturbance is off in some draws.
func DrawConfig(r *rand.Rand) Config {
	c := Calm()
	c.LatencyMaxNs = logUniform(r, c.LatencyMinNs*2, int64(50*time.Millisecond))
	c.Window = int(logUniform(r, 256, 1<<20))
	rate := func(every *int, lo, hi int64) bool {
		n := int(logUniform(r, lo, hi))
		on := r.IntN(3) != 0
		if on {
			*every = n
		}
		return on
	}
	if rate(&c.TailEvery, 20, 2_000) {
		c.TailMaxNs = logUniform(r, int64(10*time.Millisecond), int64(90*time.Second))
	}
	if bps := logUniform(r, 50_000, 100_000_000); r.IntN(3) == 0 {
		c.BytesPerSec = bps
	}
	rate(&c.SplitEvery, 1, 100)
	rate(&c.LossEvery, 20, 5_000)
	rate(&c.ResetEvery, 100, 10_000)
	rate(&c.RebindEvery, 1, 50)
	return c
}

// String formats the configuration for the header of a report.
func (c Config) String() string {
	return fmt.Sprintf("latency=%s-%s tail=1/%d≤%s bytes/s=%d window=%d split=1/%d loss=1/%d reset=1/%d rebind=1/%d",
		time.Duration(c.LatencyMinNs), time.Duration(c.LatencyMaxNs), c.TailEvery, time.Duration(c.TailMaxNs),
		c.BytesPerSec, c.Window, c.SplitEvery, c.LossEvery, c.ResetEvery, c.RebindEvery)
}

// logUniform returns a random number in [lo, hi). The ranges [lo, 2*lo), [2*lo, 4*lo) and so on are about
// equally likely.
func logUniform(r *rand.Rand, lo, hi int64) int64 {
	octaves := 0
	for lo<<octaves < hi {
		octaves++
	}
	if octaves == 0 {
		return lo
	}
	span := lo << r.IntN(octaves)
	return span + r.Int64N(min(span, hi-span))
}

// countdown decides when a random fault occurs. On average, one in n calls of hit(n, r) returns true.
type countdown int

func (g *countdown) hit(every int, r *rand.Rand) bool {
	if every <= 0 {
		return false
	}
	if *g <= 0 {
		*g = countdown(1 + r.IntN(2*every-1))
	}
	*g--
	return *g == 0
}
