package config

import (
	"math"
	"strconv"
)

// Cleaner holds the broker's retention and compaction settings.
type Cleaner struct {
	RetentionInitialDelayMs int64
	CleanerThreads          int // 0 switches compaction off
	CleanerBackoffMs        int64
	CleanerMapBytes         int64 // the total for all threads
	CleanerMapLoadPPM       int64 // the load factor of the offset map, in parts per million
	CleanerBytesPerSecond   int64 // math.MaxInt64 is no limit
}

// minCleanerBackoffMs keeps an idle cleaner from spinning.
const minCleanerBackoffMs = 10

func (c *Config) resolveCleaner() error {
	c.Cleaner = Cleaner{
		RetentionInitialDelayMs: c.millis("log.initial.task.delay.ms"),
		CleanerBackoffMs:        max(c.millis("log.cleaner.backoff.ms"), minCleanerBackoffMs),
		CleanerMapBytes:         c.num("log.cleaner.dedupe.buffer.size"),
		CleanerMapLoadPPM:       fixedPoint(c.text("log.cleaner.io.buffer.load.factor"), million),
		CleanerBytesPerSecond:   fixedPoint(c.text("log.cleaner.io.max.bytes.per.second"), 1),
	}
	if c.CleanerBytesPerSecond == 0 {
		c.CleanerBytesPerSecond = math.MaxInt64
	}
	if c.flag("log.cleaner.enable") {
		c.CleanerThreads = int(c.num("log.cleaner.threads"))
	}
	return nil
}

const million = 1_000_000

// fixedPoint parses text, a validated setting of type Double, and returns its value times scale, rounded and
// clamped to [0, math.MaxInt64].
func fixedPoint(text string, scale float64) int64 {
	f, _ := strconv.ParseFloat(text, 64)
	f = math.Round(f * scale)
	switch {
	case f >= math.MaxInt64: //float: parsing a setting gives the same result everywhere
		return math.MaxInt64
	case f > 0: //float: as above
		return int64(f) //float: as above
	}
	return 0
}
