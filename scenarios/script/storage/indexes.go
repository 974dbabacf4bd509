package storage

import (
	"encoding/binary"
	"math/rand/v2"
	"slices"

	"seedlog/checker"
	"seedlog/scenarios/client"
	"seedlog/scenarios/harness"
	"seedlog/scenarios/script"
)

// epochStart is the first offset of a leader epoch.
type epochStart struct {
	epoch int32
	start int64
}

// leaderEpochs advances the log start offset several times, so that it lands at or near the first offset of a
// leader epoch. Each time, the broker's epoch lookups must match the epochs in the batches.
func leaderEpochs(r *harness.Run) {
	rng := r.Rand("epochs")
	script.Single(r, func(s *script.Script) {
		topic := s.Topic("t", 1, [2]string{"flush.messages", "1"})
		for range 6 {
			s.Fill(topic, 1+rng.IntN(3))
			checkEpochLookups(s, topic)
			s.CrashAndRestart(rng.IntN(2) == 0)
		}
		s.Fill(topic, 1)
		for range 3 {
			lines, _, _ := epochStarts(s, topic)
			if len(lines) < 2 {
				break
			}
			to := lines[1].start + int64(rng.IntN(2)) // the start of the next epoch, or one above
			s.Client("move the log start", func(c *script.Client) { c.DeleteRecords(topic, to) })
			checkEpochLookups(s, topic)
			if rng.IntN(2) == 0 {
				s.CrashAndRestart(rng.IntN(2) == 0)
			}
			s.Fill(topic, 1) // give the current leader epoch a batch, because epochStarts finds epochs by reading batches
		}
		s.StopAndCheckLogs()
	})
}

// epochStarts reads the leader epochs of the batches from the log start on.
func epochStarts(s *script.Script, topic *client.Topic) (lines []epochStart, start, end int64) {
	s.Client("epochs of "+topic.Name, func(c *script.Client) {

		start, end = c.Bounds(topic)
		got := c.Read(topic, start)
		for _, b := range got.Batches {
			if n := len(lines); n == 0 || lines[n-1].epoch != b.Epoch {
				lines = append(lines, epochStart{b.Epoch, max(b.Base, start)})
			}
		}
	})
	return lines, start, end
}

// checkEpochLookups checks the broker's OffsetForLeaderEpoch responses against the epochs in the batches. A
// response must hold the largest epoch at or below the requested one, and the start offset of the next epoch
// (KIP-101). The function also checks the ListOffsets response for the first record.
func checkEpochLookups(s *script.Script, topic *client.Topic) {
	lines, _, end := epochStarts(s, topic)
	s.Must(len(lines) > 0, checker.StepsSucceed, "no epochs")
	latest := lines[len(lines)-1].epoch
	s.Client("look up the end offsets of epochs", func(c *script.Client) {
		for _, when := range []int64{-2, 0} {
			first, epoch, err := client.OffsetAndEpoch(c.T, c.Plain.Env, c.Plain.Conn, topic, 0, when)
			s.NoError(err, "ListOffsets")
			s.Must(first == lines[0].start && epoch == lines[0].epoch, checker.ValidEpochCache,
				"ListOffsets for time %d returns offset %d in epoch %d, but the batches have the epochs %v", when, first, epoch, lines)
		}
		for e := int32(0); e <= latest+1; e++ {
			epoch, offset := c.EpochEnd(topic, e)
			i := slices.IndexFunc(lines, func(l epochStart) bool { return l.epoch > e })
			want := epochStart{e, end}
			switch {
			case e > latest:
				want = epochStart{-1, -1}
			case i > 0:
				want = epochStart{lines[i-1].epoch, lines[i].start}
			case i == 0:
				want = epochStart{e, lines[0].start}
			}
			matches := epoch == want.epoch && offset == want.start
			s.Must(matches, checker.ValidEpochCache,
				"OffsetForLeaderEpoch for epoch %d returns epoch %d with end offset %d, want epoch %d with end offset %d (%v)",
				e, epoch, offset, want.epoch, want.start, lines)
		}
	})
}

// smallIndex checks that a segment rolls when its index is full, so that no entry is missing.
func smallIndex(r *harness.Run) {
	script.Single(r, func(s *script.Script) {
		topic := s.Topic("t", 1, [2]string{"segment.index.bytes", "256"}, [2]string{"index.interval.bytes", "100"})
		s.Fill(topic, 120) // each batch but a segment's first gets an index entry
		n := s.SegmentCount("/data/t-0")
		s.Must(n > 2, checker.SegmentsRoll, "120 batches with an index of 32 entries are in %d segments, want more than 2", n)
		s.StopAndCheckLogs()
	})
}

// longIndex checks lookups by offset and by time in an index so large that most entries are read from the
// file.
func longIndex(r *harness.Run) {
	script.Single(r, func(s *script.Script) {
		topic := s.Topic("t", 1, [2]string{"index.interval.bytes", "64"})
		const records = 1200 // each record gets its own batch and index entry, so the index spans several pages of 512 entries
		s.Client("fetch from many offsets", func(c *script.Client) {
			began := c.T.UnixMilli() - records
			for i := range records {
				c.Write(topic, 0, -1, script.Batch(began+int64(i), client.NoProducer, 1, 8, i))
			}
			for offset := int64(0); offset < records; offset += 7 {
				got := c.Fetch(topic, offset)
				s.Must(len(got.Batches) > 0, checker.FetchesComplete, "a fetch at offset %d of %d returns no records", offset, records)
				first := got.Batches[0].Base
				s.Must(first == offset, checker.FetchesComplete, "a fetch at offset %d begins with offset %d", offset, first)
				at := c.ListOffset(topic, began+offset)
				s.Must(at == offset, checker.TimeLookupExact, "ListOffsets for the timestamp of offset %d returns offset %d", offset, at)
			}
		})
		n := s.SegmentCount("/data/t-0")
		s.Must(n == 1, checker.StepsSucceed, "the log has %d segments, want one with a long index", n)
	})
}

// lookUpByTime checks ListOffsets with unordered timestamps. It covers segments that the process wrote, that
// it reopened, and that it recovered after a crash.
func lookUpByTime(r *harness.Run) {
	rng := r.Rand("times")
	script.Single(r, func(s *script.Script) {
		interval := []string{"300", "4096"}[rng.IntN(2)] // several index entries per segment, or only the final one
		topic := s.Topic("t", 1, [2]string{"internal.segment.bytes", "3000"}, [2]string{"index.interval.bytes", interval})
		var stamps []int64
		s.Client("produce", func(c *script.Client) {
			began := c.T.UnixMilli()
			for range 60 {
				records := make([]client.Record, 1+rng.IntN(3))
				for i := range records {
					records[i] = client.Record{Timestamp: began - 1000 + rng.Int64N(500) + int64(len(stamps)), Value: make([]byte, 50)}
					stamps = append(stamps, records[i].Timestamp)
				}
				b := client.Encode(client.NoProducer, records)
				if rng.IntN(4) == 0 { // falsify the max timestamp in the batch header, which the broker must not trust
					binary.BigEndian.PutUint64(b[35:], uint64(began-2000+rng.Int64N(4000)))
					client.Seal(b)
				}
				c.Write(topic, 0, -1, b)
			}
			// Repeat the largest timestamp, also in later segments. ListOffsets must return its first occurrence.
			for range 30 {
				stamps = append(stamps, slices.Max(stamps))
				batch := client.Encode(client.NoProducer, []client.Record{{Timestamp: stamps[len(stamps)-1], Value: make([]byte, 50)}})
				c.Write(topic, 0, -1, batch)
			}
		})
		s.Client("look up", func(c *script.Client) { lookUp(c, topic, stamps, rng) })
		s.CrashAndRestart(false)
		s.RestartBroker()
		s.Client("look up after a restart", func(c *script.Client) {
			lookUp(c, topic, stamps, rng)
			lookUpBehindStart(c, topic, stamps)
		})
	})
}

// lookUp checks ListOffsets for timestamps near those of the records, and for the largest timestamp.
func lookUp(c *script.Client, topic *client.Topic, stamps []int64, rng *rand.Rand) {
	for range 80 {
		ts := stamps[rng.IntN(len(stamps))] + rng.Int64N(3) - 1
		want := int64(slices.IndexFunc(stamps, func(x int64) bool { return x >= ts }))
		got := c.ListOffset(topic, ts)
		c.Must(got == want, checker.TimeLookupExact, "the first record at or after time %d is at offset %d, but ListOffsets returns %d", ts, want, got)
	}
	newest := int64(slices.Index(stamps, slices.Max(stamps)))
	got := c.ListOffset(topic, -3)
	c.Must(got == newest, checker.TimeLookupExact, "the largest timestamp is at offset %d, but ListOffsets returns %d", newest, got)
}

// lookUpBehindStart checks lookups by timestamp after each of several DeleteRecords requests. The last request
// moves the log start offset past the first record with the largest timestamp.
func lookUpBehindStart(c *script.Client, topic *client.Topic, stamps []int64) {
	newest := int64(slices.Index(stamps, slices.Max(stamps)))
	for _, start := range []int64{int64(len(stamps) / 3), newest, newest + 1} {
		if start < 1 || start >= int64(len(stamps)) {
			continue
		}
		c.DeleteRecords(topic, start)
		left := stamps[start:]
		first := func(which func(x int64) bool) int64 {
			if i := slices.IndexFunc(left, which); i >= 0 {
				return start + int64(i)
			}
			return -1
		}
		top := slices.Max(left)
		for _, ts := range []int64{-3, 0, slices.Min(left), stamps[start-1], top, top + 1} {
			want := first(func(x int64) bool { return x >= ts })
			if ts == -3 {
				want = first(func(x int64) bool { return x == top })
			}
			got := c.ListOffset(topic, ts)
			c.Must(got == want, checker.TimeLookupExact, "with log start offset %d, ListOffsets for time %d returns %d, want %d", start, ts, got, want)
		}
	}
}
