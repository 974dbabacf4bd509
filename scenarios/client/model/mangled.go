package model

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"seedlog/checker"
	"seedlog/checker/logfile"
	"seedlog/scenarios/client"
)

// writeMangled sends a batch with a valid CRC and damaged records. The broker may accept the batch only if a
// consumer can still decode it.
func (w *extremeWriter) writeMangled() {
	spec := client.NoProducer
	spec.Codec = client.Codec(w.Rand.IntN(5))
	r := client.Record{Timestamp: w.T.UnixMilli(), Key: []byte("k"), Value: w.content(40), Headers: []logfile.Header{{Key: "h", Value: w.content(2)}}}
	records := slices.Repeat([]client.Record{r}, 1+w.Rand.IntN(3))
	batch := client.EncodeDamaged(spec, records, w.Rand.IntN(3) == 0, w.mangle)
	if w.headerOnly && !w.compacted && spec.Codec != client.Uncompressed {
		// Damage the header too, since the broker may otherwise accept the batch without reading its records.
		w.Pick(unsetMaxTimestamp, claimMillions, breakCRC)(batch)
	}
	leader := w.dialLeader(w.topic, 0)
	defer leader.close()
	req := client.ProduceRequest(w.topic, 0, w.Version(7, 13), 1, batch)
	resp, ok := leader.ask(req)
	if !ok {
		return
	}
	w.Run.Count(checker.ExtremeRecords, 1)
	switch code := resp.Topics[0].Partitions[0].ErrorCode; {
	case code == 0:
		if err := readable(batch); err != nil {
			w.Rec.Failf(checker.KafkaErrorCodes, w.topic.Name+"-0", "a batch with codec %d is accepted, but no consumer can read it: %v: %x",
				spec.Codec, err, batch)
		}
	case is(code, kerr.UnknownServerError):
		w.Rec.Failf(checker.KafkaErrorCodes, w.topic.Name+"-0", "a damaged batch is refused with the wrong error %s: %x", client.CodeName(code), batch)
	}
}

// unsetMaxTimestamp sets the maximum timestamp in a batch's header to -1, as some clients do. The broker must
// then read the records to find it.
func unsetMaxTimestamp(batch []byte) {
	binary.BigEndian.PutUint64(batch[35:], math.MaxUint64)
	client.Seal(batch)
}

// claimMillions changes a batch's header to claim about four million records.
func claimMillions(batch []byte) {
	binary.BigEndian.PutUint32(batch[23:], 1<<22-1)
	binary.BigEndian.PutUint32(batch[57:], 1<<22)
	client.Seal(batch)
}

func breakCRC(batch []byte) { batch[17] ^= 1 }

// mangle changes, removes or adds a few bytes.
func (w *extremeWriter) mangle(b []byte) []byte {
	b, at := slices.Clone(b), w.Rand.IntN(len(b))
	switch w.Rand.IntN(6) {
	case 0:
		return b[:at]
	case 1:
		return slices.Delete(b, at, at+1)
	case 2:
		return slices.Insert(b, at, bytes.Repeat([]byte{0xff}, w.size(11))...)
	case 3:
		b[at] = w.Pick[byte](0, 1, 2, 3, 0x7f, 0x80, 0xff)
	default:
		b[at] ^= 1 << w.Rand.IntN(8)
	}
	return b
}

func readable(batch []byte) error {
	batches, _, why := logfile.Scan(batch)
	if why != "" {
		return errors.New(why)
	}
	records, err := batches[0].Records()
	for i, r := range records {
		if r.Offset != int64(i) {
			return errors.New("its offsets are not consecutive")
		}
	}
	return err
}
