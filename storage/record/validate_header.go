package record

import (
	"bytes"
	"math"

	"github.com/klauspost/compress/zstd"
)

// ValidateHeader validates a compressed batch using only its header and CRC, without decompressing it. So an
// accepted batch might have records that are unreadable or contradict the header. The Info has no
// InflatedBytes and no OffsetOfMaxTimestamp.
//
// A false result is not a rejection. It means that the header is not enough to apply lim, or that something
// looks wrong or unusual. The caller must then use [ValidateProduce].
func ValidateHeader(batch []byte, lim Limits) (info Info, ok bool) {
	h, err := checkEnvelope(batch, &lim)
	if err != nil || lim.RequireKey || !startsAs(h.Codec(), batch[HeaderSize:]) || checkHeader(&h) != nil {
		return Info{}, false
	}
	// Allow at most one record per byte. The records are not counted here, so a small batch could otherwise claim
	// billions of offsets.
	if int(h.Count) > len(batch)-HeaderSize || !timestampsSuffice(&h, &lim) || checksum(batch) != h.CRC {
		return Info{}, false
	}
	return Info{Header: h, Count: h.Count, MaxTimestamp: h.MaxTimestamp}, true
}

// timestampsSuffice reports whether the header alone shows that the timestamps are plausible and within the
// limits. For a topic that uses CreateTime, the header is not enough in two cases: lim.BeforeMaxMs sets a
// limit (a header lacks the smallest timestamp), or the client left MaxTimestamp unset, as some do.
func timestampsSuffice(h *Header, lim *Limits) bool {
	if h.TimestampType() == LogAppendTime {
		return false
	}
	if lim.TimestampType == LogAppendTime {
		return true
	}
	plausible := 0 <= h.BaseTimestamp && h.BaseTimestamp <= h.MaxTimestamp
	withinLimits := lim.BeforeMaxMs == math.MaxInt64 && h.MaxTimestamp-lim.NowMs <= lim.AfterMaxMs
	return plausible && withinLimits
}

// startsAs reports whether src begins like a stream of the given codec, in a variant that Java clients can
// read.
func startsAs(codec Codec, src []byte) bool {
	switch codec {
	case Gzip:
		return bytes.HasPrefix(src, []byte("\x1f\x8b"))
	case Snappy:
		return true // an unframed Snappy block has no magic number to check
	case Lz4:
		return new(lz4Head).reset(src, MagicV2, nil) == nil
	case Zstd:
		var h zstd.Header
		return h.Decode(src) == nil && h.DictionaryID == 0 && h.WindowSize <= LargeWindowBytes
	}
	return false
}

// StandIn returns a placeholder for the records at offsets >= from in a compressed batch that cannot be
// decoded. The placeholder has the first of those offsets and the batch's largest timestamp, so a lookup by
// time that returns it skips no matching record.
func StandIn(h *Header, from int64) Record {
	return Record{Offset: max(from, h.BaseOffset), Timestamp: h.MaxTimestamp}
}
