package logmodel

// This file has the damage that leaves valid batches with wrong offsets: a flipped bit in an offset, which the CRC does not
// cover, and a misdirected write of batches. The log may be compacted. The offline repair must keep every batch that the
// damage has left intact, within the limits of repair in docs/formats/recovery.md.

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"seedlog/sim/model"
	"seedlog/storage"
	"seedlog/storage/checkpoint"
	"seedlog/storage/internal/layout"
	"seedlog/storage/internal/logtest"
	"seedlog/storage/record"
)

// misplace fills the log, damages it once, and checks the offline repair.
func (d *damagedLog) misplace() {
	t := d.m.t
	d.cfg.Compact = t.OneIn(2, "compacted")
	// Batches of another log then get offsets that fit, but for which the log lists a later leader epoch.
	crossesEpochs := t.OneIn(5, "another log at the end of an epoch")
	lateEpoch := 0
	if crossesEpochs {
		lateEpoch = model.Range(t, "batches in a new epoch", 2, 4)
	}
	d.fillKeyed(lateEpoch)
	at := model.Range(t, "batch", 0, len(d.batches)-1)
	if crossesEpochs {
		at = max(len(d.batches)-lateEpoch-1, 0)
	}
	content, _ := d.m.d.ReadFile(d.batches[at].file)
	content = slices.Clone(content)
	var planted []logtest.Parsed
	flipped := !crossesEpochs && t.OneIn(2, "flipped offset")
	if flipped {
		planted = d.flipOffset(at, content)
	} else {
		content, planted = d.misdirect(at, content, crossesEpochs)
	}
	d.m.d.WriteFile(d.batches[at].file, content)
	t.Logf("the log has %v; the damage begins in batch %d, and leaves %v", offsetsOf(d.batches), at, headersOf(planted))
	repeats := d.apparentRepeats()

	done := must(storage.Salvage(d.t, d.env, logFolder, false))
	for _, s := range done {
		t.Logf("salvage %v, restored %t: %v", s.Damage, s.Restored, s.Cause)
	}
	expect("findings of a second repair", len(must(storage.Salvage(d.t, d.env, logFolder, true))), 0)
	l := d.open()
	check(l.Err())
	ensure(!d.scrub(l), "damage remains at %v", l.Damage())
	if len(done) == 0 {
		d.rebuildWrongIndexes(l)
	}
	result := parseAll(without(readAll(d.t, l, storage.ToLogEnd), isEmpty))
	t.Logf("the result has %v", headersOf(result))
	for i, b := range d.batches {
		inDamagedFile := b.file == d.batches[at].file
		intact := !inDamagedFile || bytes.HasPrefix(content[b.pos:], b.Bytes)
		if !intact || slices.ContainsFunc(result, func(r logtest.Parsed) bool { return bytes.Equal(r.Bytes, b.Bytes) }) {
			continue
		}
		reports := func(s storage.Salvaged) bool { return !s.Restored && s.From <= b.BaseOffset && b.NextOffset() <= s.To }
		if inDamagedFile && looksLikeRecordData(content, b, d.endOfSegment(at)) && slices.ContainsFunc(done, reports) {
			t.Reach("a misdirected header fits")
			continue
		}
		d.checkDisplaced(i, at, flipped, planted, result)
	}
	d.checkOrigins(withoutRepeats(result, repeats), planted, flipped)
	t.Reach("misplaced batches removed")
}

// rebuildWrongIndexes does what a broker does after a read has failed. If batches of another log fit so well that the repair
// finds nothing, the offset index still describes the overwritten ones. A read through such an entry fails once, and the
// survey that follows rebuilds the index.
func (d *damagedLog) rebuildWrongIndexes(l *storage.Log) {
	for at := l.LocalStartOffset(); at < l.LogEndOffset(); at++ {
		if _, err := l.ReadInto(d.t, at, 1, storage.ToLogEnd, true, nil); errors.Is(err, storage.ErrCorrupt) {
			check(l.Survey(d.t))
		}
	}
}

// fillKeyed writes a log whose batches differ but often have the same size, compacts it if its settings say so, and closes it.
// The last lateEpoch batches begin a new leader epoch.
func (d *damagedLog) fillKeyed(lateEpoch int) {
	r := d.m.t.Rand
	dir := d.m.openDir(d.t, d.env, logDir)
	must(dir.Load(d.t, nil, nil))
	l := must(dir.Create(d.t, "a", checkpoint.UUID{1}, 0, d.cfg))
	epoch := int32(0)
	for left := 6 + r.IntN(50); left > 0; left-- {
		epoch += r.Int32N(12) / 11
		if left == lateEpoch {
			epoch++
		}
		b := d.keyedBatch("own", l.LogEndOffset(), epoch)
		must(l.AppendFollower(d.t, b))
	}
	d.end = l.LogEndOffset()
	l.SetHighWatermark(d.end)
	check(l.Flush(d.t))
	if d.cfg.Compact {
		must((&storage.Compactor{MapBytes: 1 << 20, MapLoadPPM: 900_000}).Compact(d.t, l, false))
		check(dir.CheckpointCleanerOffsets(d.t))
	}
	for _, s := range l.Segments() {
		file := layout.SegmentName(logFolder, s.BaseOffset, layout.LogSuffix)
		content, _ := d.m.d.ReadFile(file)
		pos := int64(0)
		for _, b := range parseAll(content[:s.Size]) {
			if b.Count > 0 {
				d.batches = append(d.batches, placedBatch{Parsed: b, file: file, pos: pos})
			}
			pos += int64(len(b.Bytes))
		}
	}
	if d.clean {
		check(dir.CloseClean(d.t, 1))
	} else {
		check(errors.Join(l.Flush(d.t), dir.CheckpointRecoveryPoints(d.t), dir.CheckpointHighWatermarks(d.t), dir.Close(d.t)))
	}
}

// keyedBatch returns a batch with a unique value. About half of the keys are the same, so that compaction leaves gaps.
func (d *damagedLog) keyedBatch(origin string, offset int64, epoch int32) []byte {
	r := d.m.t.Rand
	var pairs []string
	for i := range 1 + int64(r.IntN(4)/3*r.IntN(3)) {
		pairs = append(pairs, fmt.Sprintf("%04d=%s%04d", (offset+i)*r.Int64N(2), origin, offset+i))
	}
	b := logtest.KeyedBatch(d.t.UnixMilli(), nil, pairs...)
	record.Stamp(b, offset, epoch)
	return b
}

// flipOffset flips a bit in the offset of batch i, and returns the batch that results, unless its offset is negative.
func (d *damagedLog) flipOffset(i int, content []byte) []logtest.Parsed {
	b := d.batches[i]
	bit := model.Range(d.m.t, "bit", 0, model.Pick(d.m.t, "highest bit", []int{3, 6, 63}))
	content[b.pos+7-int64(bit/8)] ^= 1 << (bit % 8)
	b.BaseOffset ^= 1 << bit
	b.Bytes = content[b.pos:][:len(b.Bytes)]
	return []logtest.Parsed{b.Parsed}
}

// misdirect writes consecutive batches of this log or of another one over batch i and what follows. The write may begin
// and end within batches, and may extend the file. It returns the new content, and the whole batches among those written.
// If fitting is set, the batches are another log's, with offsets near that of batch i.
func (d *damagedLog) misdirect(i int, content []byte, fitting bool) ([]byte, []logtest.Parsed) {
	t := d.m.t
	var run []logtest.Parsed
	n := model.Range(t, "batches", 1, 4)
	if fitting || t.OneIn(3, "another log") {
		next := model.Range(t, "offset", 0, d.end+3)
		if fitting {
			next = d.batches[i].BaseOffset + model.Range[int64](t, "ahead", 0, 2)
			n = max(n, 3)
		}
		for ; len(run) < n; next = run[len(run)-1].NextOffset() {
			run = append(run, parseAll(d.keyedBatch("far", next, d.batches[i].LeaderEpoch))...)
		}
	} else {
		from := model.Range(t, "source", 0, len(d.batches)-1)
		if t.OneIn(3, "nearby source") { // the write overlaps its originals
			from = min(max(i+model.Range(t, "distance", -2, 3), 0), len(d.batches)-1)
		}
		for _, b := range d.batches[from:min(from+n, len(d.batches))] {
			run = append(run, b.Parsed)
		}
	}
	var data []byte
	for _, b := range run {
		data = append(data, b.Bytes...)
	}
	pos := int(d.batches[i].pos)
	// A write splices two batches if it begins or ends after an offset, and before the bytes that the CRC covers.
	splices := len(run) > 1 && t.OneIn(3, "splices")
	if splices && t.OneIn(2, "begins within a header") {
		skipped := model.Range(t, "skipped", 8, crcStart)
		data = data[skipped:]
		pos += skipped
	} else if !splices && len(run) > 1 && t.OneIn(3, "begins within a batch") {
		data = data[model.Range(t, "skipped", 1, len(run[0].Bytes)-1):]
	}
	if last := run[len(run)-1].Bytes; splices && t.OneIn(2, "ends within a header") {
		data = data[:len(data)-len(last)+model.Range(t, "written", 1, crcStart)]
	} else if len(run) > 1 && t.OneIn(3, "ends within a batch") {
		data = data[:len(data)-model.Range(t, "omitted", 1, len(last)-1)]
	}
	if !splices && t.OneIn(2, "lands within a batch") {
		pos += model.Range(t, "position", 1, len(d.batches[i].Bytes))
	}
	content = append(content, make([]byte, max(pos+len(data)-len(content), 0))...)
	copy(content[pos:], data)

	// Parts of two batches can form a whole one, if the write ends or begins within the fields that the CRC does not cover.
	var planted []logtest.Parsed
	for at := max(pos-record.HeaderSize, 0); at < pos+len(data); at++ {
		h, err := record.ParseHeader(content[at:])
		own := func(b placedBatch) bool {
			return b.file == d.batches[i].file && b.pos == int64(at) && bytes.HasPrefix(content[at:], b.Bytes)
		}
		if err == nil && h.Size() <= len(content)-at && record.CheckCRC(content[at:][:h.Size()]) == nil && !slices.ContainsFunc(d.batches, own) {
			planted = append(planted, logtest.Parsed{Header: h, Bytes: content[at:][:h.Size()]})
		}
	}
	return content, planted
}

// apparentRepeats returns the batches that the damaged files show as if their producer had sent them twice.
func (d *damagedLog) apparentRepeats() (list []logtest.Parsed) {
	var files [][]byte
	for _, content := range logtest.SegmentBytes(d.m.d, logFolder) {
		files = append(files, []byte(content))
	}
	for _, b := range d.batches {
		if looksRepeated(files, b.Bytes) {
			list = append(list, b.Parsed)
		}
	}
	return list
}

// looksRepeated reports whether the files have the records of a batch at two offsets, and nothing shows that one is a copy.
// It would show if the same offset followed both.
func looksRepeated(files [][]byte, batch []byte) bool {
	var offsets, following [][]byte
	for _, rest := range files {
		for {
			before, after, found := bytes.Cut(rest, batch[record.LogOverhead+4:])
			if !found {
				break
			}
			if start := len(before) - record.LogOverhead - 4; start >= 0 && bytes.Equal(before[start+8:][:4], batch[8:record.LogOverhead]) {
				offsets = append(offsets, before[start:][:8])
				following = append(following, after[:min(len(after), 8)])
			}
			rest = after
		}
	}
	if len(offsets) != 2 || bytes.Equal(offsets[0], offsets[1]) {
		return false
	}
	return len(following[0]) < 8 || !bytes.Equal(following[0], following[1])
}

// withoutRepeats leaves one batch of each repeated pair in the result. It prefers the one at the original offset.
func withoutRepeats(result, repeats []logtest.Parsed) []logtest.Parsed {
	for _, b := range repeats {
		same := func(r logtest.Parsed) bool { return sameRecords(r, b) }
		moved := slices.IndexFunc(result, func(r logtest.Parsed) bool { return same(r) && r.BaseOffset != b.BaseOffset })
		if moved < 0 {
			continue
		}
		if rest := slices.Delete(slices.Clone(result), moved, moved+1); slices.ContainsFunc(rest, same) {
			result = rest
		}
	}
	return result
}

// looksLikeRecordData reports whether the intact batch b lies within another batch that seems to be in its right place. A
// misdirected header seems so if its offsets include those of b, and if its length leads exactly to the next offset or to the end
// of the segment. The same bytes can be a damaged batch of this log that has b in a record, so a repair must not keep b.
func looksLikeRecordData(content []byte, b placedBatch, segmentEnd int64) bool {
	for pos := range int(b.pos) {
		h, err := record.ParseHeader(content[pos:])
		end := pos + h.Size()
		if err != nil || end < int(b.pos)+len(b.Bytes) || end > len(content) || b.BaseOffset < h.BaseOffset || b.NextOffset() > h.NextOffset() {
			continue
		}
		if next, err := record.ParseHeader(content[end:]); err == nil && next.BaseOffset == h.NextOffset() {
			return true
		}
		if end == len(content) && h.NextOffset() == segmentEnd {
			return true
		}
	}
	return false
}

// checkDisplaced judges an intact batch that the result does not have at its offset. Only an ambiguity excuses that.
func (d *damagedLog) checkDisplaced(i, damaged int, flipped bool, planted, result []logtest.Parsed) {
	b := d.batches[i]
	// A planted batch contests b if the two cannot both be the log's own. Copies of the log's batches never do: their
	// originals show where they belong.
	contests := func(p logtest.Parsed) bool {
		isCopy := func(own placedBatch) bool { return bytes.Equal(own.Bytes, p.Bytes) }
		outOfOrder := (i >= damaged && p.NextOffset() >= b.BaseOffset) || (i <= damaged && p.BaseOffset <= b.NextOffset())
		return outOfOrder && !slices.ContainsFunc(d.batches, isCopy)
	}
	ensure(slices.ContainsFunc(planted, contests), "the intact batch at %d is lost", b.BaseOffset)
	if flipped {
		kept := slices.ContainsFunc(result, func(r logtest.Parsed) bool { return sameRecords(r, b.Parsed) })
		ensure(kept, "the intact batch at %d is lost beside a flipped offset", b.BaseOffset)
		ensure(d.cfg.Compact && (i == damaged-1 || i == damaged+1), "the intact batch at %d has another offset", b.BaseOffset)
		d.m.t.Reach("either offset may be damaged")
		return
	}
	// In a log without gaps, the planted batches can pass for its own only if their offsets adjoin those of an intact one.
	adjoins := func(p logtest.Parsed) bool {
		return slices.ContainsFunc(result, func(r logtest.Parsed) bool { return bytes.Equal(r.Bytes, p.Bytes) }) &&
			(p.BaseOffset == d.batches[damaged].BaseOffset || p.BaseOffset == d.batches[damaged].NextOffset() || p.NextOffset() >= d.endOfSegment(damaged))
	}
	ensure(d.cfg.Compact || slices.ContainsFunc(planted, adjoins), "the intact batch at %d is lost to batches of another log", b.BaseOffset)
	d.m.t.Reach("another log's offsets fit")
}

// endOfSegment returns the offset after the last batch in the segment of batch i.
func (d *damagedLog) endOfSegment(i int) int64 {
	for i+1 < len(d.batches) && d.batches[i+1].file == d.batches[i].file {
		i++
	}
	return d.batches[i].NextOffset()
}

// checkOrigins checks that the result has nothing but the log's batches in their order, and planted ones that can pass for those.
func (d *damagedLog) checkOrigins(result, planted []logtest.Parsed, flipped bool) {
	rest := d.batches
	for _, r := range result {
		same := func(b logtest.Parsed) bool { return sameRecords(b, r) }
		i := slices.IndexFunc(rest, func(b placedBatch) bool { return same(b.Parsed) })
		if i >= 0 {
			mayMove := d.cfg.Compact || (!flipped && slices.ContainsFunc(planted, same))
			ensure(mayMove || rest[i].BaseOffset == r.BaseOffset, "the batch at %d has moved to %d", rest[i].BaseOffset, r.BaseOffset)
			rest = rest[i+1:]
			continue
		}
		own := slices.ContainsFunc(d.batches, func(b placedBatch) bool { return same(b.Parsed) })
		ensure(!own, "the batch at %d is a repeated one, or is out of order", r.BaseOffset)
		ensure(slices.ContainsFunc(planted, same), "the batch at %d was never written", r.BaseOffset)
	}
}

// sameRecords reports whether two batches are equal in what their CRCs cover.
func sameRecords(a, b logtest.Parsed) bool { return a.CRC == b.CRC }

func parseAll(data []byte) (list []logtest.Parsed) {
	for it := record.NewBatches(data); it.Next(); {
		list = append(list, logtest.Parsed{Header: must(record.ParseHeader(it.Bytes())), Bytes: slices.Clone(it.Bytes())})
	}
	return list
}

func headersOf(batches []logtest.Parsed) (list []storage.Damage) {
	for _, b := range batches {
		list = append(list, storage.Damage{From: b.BaseOffset, To: b.NextOffset()})
	}
	return list
}

func offsetsOf(batches []placedBatch) (list []string) {
	for _, b := range batches {
		list = append(list, fmt.Sprintf("[%d %d)@%d", b.BaseOffset, b.NextOffset(), b.pos))
	}
	return list
}
