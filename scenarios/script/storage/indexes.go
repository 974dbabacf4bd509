package storage

import (
	"seedlog/checker"
	"seedlog/scenarios/client"
	"seedlog/scenarios/harness"
	"seedlog/scenarios/script"
)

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
