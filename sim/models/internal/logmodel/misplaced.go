package logmodel

// This file has the damage that leaves valid batches with wrong offsets: a flipped bit in an offset, which the CRC does not
// cover, and a misdirected write of batches. The log may be compacted. A repair from another replica must
// restore the log. The offline repair may keep a misplaced batch only if that fits without any damage.

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"

	"seedlog/sim/model"
	"seedlog/storage"
	"seedlog/storage/layout"
	"seedlog/storage/logtest"
	"seedlog/storage/record"
)

const sectorBytes = 512

// misplacement is the damage of one segment.
type misplacement struct {
	file    string
	content []byte
	// planted holds the valid batches that the damage has left, except the log's own in their places.
	planted []placedBatch
	// from and to are the positions of the first damaged byte, and after the last.
	from, to int64
	flipped  bool
	// evident is set if the offsets or leader epochs of the planted batches contradict those of the intact ones.
	evident bool
}

// misplace fills the log, damages it once, and checks one of the two repairs.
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

	intact, _ := d.m.d.ReadFile(d.batches[at].file)
	x := &misplacement{file: d.batches[at].file, content: slices.Clone(intact)}
	switch {
	case !crossesEpochs && t.OneIn(2, "sectors of a similar log"):
		d.misdirectSectors(x)
	case !crossesEpochs && t.OneIn(2, "flipped offset"):
		bit := model.Range(t, "bit", 0, model.Pick(t, "highest bit", []int{3, 6, 63}))
		x.content[d.batches[at].pos+7-int64(bit/8)] ^= 1 << (bit % 8)
		x.flipped = true
	default:
		x.content = d.misdirect(at, x.content, crossesEpochs)
	}
	x.compare(intact)
	d.m.d.WriteFile(x.file, x.content)
	t.Logf("the log has %v; bytes %d to %d of %s are damaged, which leaves %v", offsetsOf(d.batches), x.from, x.to, x.file, offsetsOf(x.planted))

	// A start takes the log's end from its last batch, and may truncate it as a torn write.
	last := d.batches[len(d.batches)-1]
	beyondEnd := slices.ContainsFunc(x.planted, func(b placedBatch) bool { return b.NextOffset() >= d.end })
	keepsEnd := len(x.content) == len(intact) && (last.file != x.file || (x.to <= last.pos && !beyondEnd))
	if keepsEnd && t.OneIn(2, "repair from a replica") {
		d.repairMisplaced()
	} else {
		d.salvageMisplaced(x)
	}
}

// compare finds the changed bytes, and the valid batches among them. Parts of two batches can form a whole one, if a write
// begins or ends within the fields that the CRC does not cover.
func (x *misplacement) compare(intact []byte) {
	for at := range x.content {
		if at >= len(intact) || x.content[at] != intact[at] {
			if x.to == 0 {
				x.from = int64(at)
			}
			x.to = int64(at) + 1
		}
		if b, ok := validAt(x.content, int64(at)); ok && !bytes.HasPrefix(intact[min(at, len(intact)):], b.Bytes) {
			x.planted = append(x.planted, placedBatch{Parsed: b, pos: int64(at)})
		}
	}
	for _, b := range x.planted { // its last bytes may equal the first of an intact batch
		x.to = max(x.to, b.pos+int64(len(b.Bytes)))
	}
}

func validAt(content []byte, pos int64) (logtest.Parsed, bool) {
	h, err := record.ParseHeader(content[pos:])
	if err != nil || h.Size() > len(content[pos:]) || record.CheckCRC(content[pos:][:h.Size()]) != nil {
		return logtest.Parsed{}, false
	}
	return logtest.Parsed{Header: h, Bytes: content[pos:][:h.Size()]}, true
}

// fits reports whether only valid batches with ascending offsets lie between b and the start of the file, or its end.
func (x *misplacement) fits(b placedBatch) bool {
	reach := func(pos, limit, next int64) bool {
		for pos < limit {
			other, ok := validAt(x.content, pos)
			if !ok || other.BaseOffset < next {
				return false
			}
			pos += int64(len(other.Bytes))
			next = other.NextOffset()
		}
		return pos == limit
	}
	return reach(0, b.pos+int64(len(b.Bytes)), 0) || reach(b.pos, int64(len(x.content)), 0)
}

// repairMisplaced checks that another replica restores the whole log, if a start or the scrubber finds any damage.
func (d *damagedLog) repairMisplaced() {
	d.point = d.m.storedRecoveryPoint(logDir)
	if l := d.open(); d.scrub(l) {
		d.repair(l)
		d.m.t.Reach("misplaced batches replaced")
	}
}

func (d *damagedLog) salvageMisplaced(x *misplacement) {
	t := d.m.t
	done := must(storage.Salvage(d.t, d.env, logFolder, false))
	for _, s := range done {
		t.Logf("salvage %v: %v", s.Damage, s.Cause)
	}
	expect("findings of a second repair", len(must(storage.Salvage(d.t, d.env, logFolder, true))), 0)
	l := d.open()
	check(l.Err())
	ensure(!d.scrub(l), "damage remains at %v", l.Integrity().Damage())
	d.rebuildWrongIndexes(l)
	result := parseAll(readAll(d.t, l, storage.ToLogEnd))
	t.Logf("the result has %v", headersOf(result))

	misled := false
	for _, r := range result {
		same := func(b placedBatch) bool { return bytes.Equal(b.Bytes, r.Bytes) }
		i := slices.IndexFunc(x.planted, same)
		if r.Count > 0 && !slices.ContainsFunc(d.batches, same) {
			ensure(i >= 0, "the batch at %d was never written", r.BaseOffset)
			// After a crash, the bytes beyond the recovery point pass for a torn write.
			beforeTornWrite := !d.clean && slices.ContainsFunc(x.planted, func(b placedBatch) bool { return b.NextOffset() >= d.end })
			ensure(x.fits(x.planted[i]) || beforeTornWrite, "the misplaced batch at %d is served, although damage surrounds it", r.BaseOffset)
			ensure(!x.evident, "the misplaced batch at %d is served, although its neighbors contradict it", r.BaseOffset)
		}
		misled = misled || i >= 0
	}
	for i, b := range d.batches {
		if !slices.ContainsFunc(result, func(r logtest.Parsed) bool { return bytes.Equal(r.Bytes, b.Bytes) }) {
			ensure(misled || reportsAll(done, b.BaseOffset, b.NextOffset()), "the loss of the batch at %d is not reported", b.BaseOffset)
			ensure(b.file == x.file && d.mayLose(x, i), "the intact batch at %d is lost", b.BaseOffset)
		}
	}
	t.Reach("misplaced batches removed")
}

// reportsAll reports whether each offset of [from, to) is in some finding. One lost batch may span two of them.
func reportsAll(done []storage.Salvaged, from, to int64) bool {
	for offset := from; offset < to; offset++ {
		if !slices.ContainsFunc(done, func(s storage.Salvaged) bool { return s.From <= offset && offset < s.To }) {
			return false
		}
	}
	return true
}

// mayLose reports whether the offline repair may give up batch i, which is in the damaged segment.
func (d *damagedLog) mayLose(x *misplacement, i int) bool {
	hit := func(i int) bool {
		inFile := 0 <= i && i < len(d.batches) && d.batches[i].file == x.file
		return inFile && d.batches[i].pos < x.to && x.from < d.batches[i].pos+int64(len(d.batches[i].Bytes))
	}
	b := d.batches[i]
	switch {
	case hit(i):
		return true
	case x.flipped: // between gaps, either of two batches that are out of order may have the wrong offset
		return d.cfg.Compact && (hit(i-1) || hit(i+1))
	case len(x.planted) == 0:
		return false
	case d.cfg.Compact || (b.beginsSector() && hit(i+1)):
		return true
	}
	// In a log without gaps, planted batches cast doubt on intact ones only if they continue them, or end the segment.
	return !x.evident && slices.ContainsFunc(x.planted, func(p placedBatch) bool {
		adjoins := func(own placedBatch) bool { return own.pos == p.pos && own.BaseOffset == p.BaseOffset }
		return x.fits(p) && (slices.ContainsFunc(d.batches, adjoins) || p.pos+int64(len(p.Bytes)) >= x.to || p.pos == 0 || b.pos < x.from)
	})
}

// misdirectSectors overwrites whole sectors with the same sectors of another log, whose batches have the same sizes.
func (d *damagedLog) misdirectSectors(x *misplacement) {
	t := d.m.t
	shift := model.Pick(t, "offsets ahead", []int64{0, 0, 0, 1, 5, 1000, -1, -5})
	laterEpochs := int32(model.Range(t, "epochs ahead", 0, 3) / 3)
	var other []byte
	own := parseAll(x.content)
	for _, b := range own {
		shift = max(shift, -b.BaseOffset)
		twin := bytes.ReplaceAll(b.Bytes, []byte("own"), []byte("far"))
		binary.BigEndian.PutUint32(twin[crcStart-4:], crc32.Checksum(twin[crcStart:], crc32.MakeTable(crc32.Castagnoli)))
		record.Stamp(twin, b.BaseOffset+shift, b.LeaderEpoch+laterEpochs)
		other = append(other, twin...)
	}
	from := model.Range(t, "sector", 0, (len(other)-1)/sectorBytes) * sectorBytes
	// The hardest case is a write that begins within a header, because it leaves a valid batch with the log's own offset.
	splices := func(b placedBatch) bool { return b.file == x.file && b.beginsSector() }
	if i := slices.IndexFunc(d.batches, splices); i >= 0 && t.OneIn(2, "begins within a header") {
		from = int(d.batches[i].pos/sectorBytes+1) * sectorBytes
	}
	to := min(from+model.Range(t, "sectors", 1, 2)*sectorBytes, len(other))
	copy(x.content[from:to], other[from:])

	// Intact batches must lie on both sides of the write. Where the leader epoch changes, the other log's may pass for the next.
	const longestBatch = 160
	oneEpoch := own[0].LeaderEpoch == own[len(own)-1].LeaderEpoch
	// Shifted offsets overlap no intact ones if the write damages a batch on that side which had more offsets than the shift.
	// The bytes are then those of a restored log with a gap, after a flipped bit in a nearby batch.
	side := int64(to)
	if shift < 0 {
		side = int64(from)
	}
	absorbs := func(b placedBatch) bool {
		crcField := b.pos + crcStart - 4 // a write that splits this field damages the batch too
		return b.file == x.file && crcField < side && side < b.pos+int64(len(b.Bytes)) && max(shift, -shift) < int64(b.Count)
	}
	overlaps := shift != 0 && !slices.ContainsFunc(d.batches, absorbs)
	x.evident = !d.cfg.Compact && oneEpoch && (overlaps || laterEpochs > 0) && from > 0 && to+2*longestBatch < len(other)
}

// rebuildWrongIndexes does what a broker does after a read has failed. If batches of another log fit so well that the repair
// finds nothing, the offset index still describes the overwritten ones. A read through such an entry fails once, and the
// survey that follows rebuilds the index.
func (d *damagedLog) rebuildWrongIndexes(l *storage.Log) {
	for at := l.LocalStartOffset(); at < l.LogEndOffset(); at++ {
		if _, err := l.ReadInto(d.t, at, 1, storage.ToLogEnd, true, nil); errors.Is(err, storage.ErrCorrupt) {
			check(l.Integrity().Survey(d.t))
		}
	}
}

// fillKeyed writes a log whose batches differ but often have the same size, compacts it if its settings say so, and closes it.
// The last lateEpoch batches begin a new leader epoch.
func (d *damagedLog) fillKeyed(lateEpoch int) {
	r := d.m.t.Rand
	l := d.create()
	d.digits = model.Range(d.m.t, "digits of a value", 4, 14) // so that sectors begin at any place in a batch
	changesEpochs := d.m.t.OneIn(2, "leader changes")
	epoch := int32(0)
	for left := 6 + r.IntN(50); left > 0; left-- {
		if left == lateEpoch || (changesEpochs && r.IntN(12) == 0) {
			epoch++
		}
		b := d.keyedBatch("own", l.LogEndOffset(), epoch)
		must(l.AppendFollower(d.t, b))
	}
	d.end = l.LogEndOffset()
	l.SetHighWatermark(d.end)
	check(l.Syncer().Flush(d.t))
	if d.cfg.Compact {
		must((&storage.Compactor{MapBytes: 1 << 20, MapLoadPPM: 900_000}).Compact(d.t, l, false))
		check(l.Dir().Checkpoints().WriteCleanerOffsets(d.t))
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
	d.close(l)
}

// keyedBatch returns a batch with a unique value. About half of the keys are the same, so that compaction leaves gaps.
func (d *damagedLog) keyedBatch(origin string, offset int64, epoch int32) []byte {
	r := d.m.t.Rand
	var pairs []string
	for i := range 1 + int64(r.IntN(4)/3*r.IntN(3)) {
		pairs = append(pairs, fmt.Sprintf("%04d=%s%0*d", (offset+i)*r.Int64N(2), origin, d.digits, offset+i))
	}
	b := logtest.KeyedBatch(d.t.UnixMilli(), nil, pairs...)
	record.Stamp(b, offset, epoch)
	return b
}

// misdirect writes consecutive batches of this log or of another one over batch i and what follows. The write may begin
// and end within batches, and may extend the file. It returns the new content.
// If fitting is set, the batches are another log's, with offsets near that of batch i.
func (d *damagedLog) misdirect(i int, content []byte, fitting bool) []byte {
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
	return content
}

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
