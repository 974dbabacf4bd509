package logmodel

// This file has the model of a log that is damaged in several places and ways at once. It stays within the limits of
// repair in docs/formats/recovery.md: the log is not compacted, and a plausible wrong offset or a lost recovery point comes
// with only one damaged batch. Besides a wrong offset, another segment may lose its end. A value holds at most one batch, and
// its record is not damaged in a log without a recovery point. Half of the cases have the damage of misplaced.go instead.

import (
	"bytes"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"seedlog/clock/task"
	"seedlog/sim/model"
	"seedlog/storage"
	"seedlog/storage/checkpoint"
	"seedlog/storage/layout"
	"seedlog/storage/logtest"
	"seedlog/storage/record"
)

// Repairs is the model of the repair from other replicas, and of the offline repair.
var Repairs = model.Model{
	Name: "repairs", Doc: "other replicas restore all damaged batches, and the offline repair keeps no doubtful one", Run: runRepairs, Cases: 8,
	Probes: []string{"repaired", "salvaged", "operation failed", "misplaced batches removed", "misplaced batches replaced"},
}

// damagedLog is a log with the batches that it had before the damage.
type damagedLog struct {
	m       *machine
	t       *task.T
	env     storage.Env
	cfg     storage.Config
	batches []placedBatch
	end     int64
	point   int64 // the recovery point
	digits  int   // the length of the number in a keyed batch's values
	// needsPoint is set if only the recovery point shows the damage.
	needsPoint bool
	clean      bool // the log was stopped cleanly
}

type placedBatch struct {
	logtest.Parsed
	file  string
	pos   int64
	nests bool // a value holds a batch
	hit   bool // the batch is damaged
}

func (b placedBatch) hasNested() bool { return b.nests }

func runRepairs(t *model.T) {
	d := &damagedLog{m: newMachine(t), cfg: storage.Config{SegmentBytes: model.Range[int32](t, "segment.bytes", 500, 3000), IndexIntervalBytes: 200}}
	defer d.m.s.Close()
	d.m.boot(func(tk *task.T, env storage.Env) {
		d.t = tk
		d.env = env
		d.clean = t.OneIn(2, "clean stop")
		if t.OneIn(32, "outdated leader epochs") { // rarely, because that log is large
			d.salvageWithOutdatedEpochs()
			return
		}
		if !d.clean && t.OneIn(16, "outdated leader epochs above the recovery point") {
			d.startWithOutdatedEpochs()
			return
		}
		if t.OneIn(2, "misplaced batches") {
			d.misplace()
			return
		}
		d.fill()
		d.point = d.m.storedRecoveryPoint(logDir)
		places := model.Range(t, "places", 1, 3)
		first := t.Rand.IntN(len(d.batches))
		kinds := []string{"offset", "length", "epoch", "contents", "contents", "zeros", "bad block", "cut", "segment"}
		// A start has its own rules for the header of a batch above the recovery point, which is at most the last one here.
		if last := len(d.batches) - 1; d.batches[last].BaseOffset >= d.point && t.OneIn(2, "header above the recovery point") {
			first = last
			kinds = []string{"offset", "epoch"}
		} else if places == 1 && !d.clean && t.OneIn(2, "last offset") { // no later batch shows that it is wrong
			first = last
			kinds = []string{"offset"}
		} else if t.OneIn(6, "at the log's start") { // a loss there resembles a deletion
			first = 0
			kinds = append(kinds, "segment", "segment", "segment")
		} else if i := slices.IndexFunc(d.batches[:last], placedBatch.hasNested); i >= 0 && places > 1 && t.OneIn(3, "around a value") {
			// Neither the length before the value nor the neighbors show that the batch in the value is record data.
			if model.Range(t, "batches before", 0, places-2) > 0 && i > 0 {
				d.damage(i-1, model.Pick(t, "kind", kinds), false)
			}
			d.damage(i, "value length", false)
			first = i + 1
		}
		for i, left := first, places; i < len(d.batches) && left > 0; left-- {
			d.damage(i, model.Pick(t, "kind", kinds), places == 1)
			i += 1 + t.Rand.IntN(4)
		}
		if places == 1 && !d.needsPoint && t.OneIn(2, "recovery point lost") {
			d.m.d.RemoveFile(logDir + "/" + checkpoint.RecoveryPointFile)
			check(d.open().Dir().Close(tk)) // the start infers and stores it
		}
		if places == 1 && t.OneIn(2, "an earlier start") { // it may raise the recovery point
			d.startAndStop()
		}
		if t.OneIn(2, "offline repair") {
			d.salvage()
		} else {
			d.repair(d.open())
		}
	})
}

func (d *damagedLog) open() *storage.Log {
	dir := d.m.openDir(d.t, d.env, logDir)
	dir.SetCatalog(soleReplica{})
	return must(dir.Load(d.t, func(string, checkpoint.UUID) storage.Config { return d.cfg }, nil))[0]
}

func (d *damagedLog) create() *storage.Log {
	dir := d.m.openDir(d.t, d.env, logDir)
	must(dir.Load(d.t, nil, nil)) // as a node does, although the directory is empty
	return must(dir.Create(d.t, "a", checkpoint.UUID{1}, 0, d.cfg))
}

// fill writes the log, makes it durable and closes it.
func (d *damagedLog) fill() {
	r := d.m.t.Rand
	// A background sync stores a segment recovery point at the end of an idle log, which shows a start that the last batch was durable.
	idles := !d.clean && d.m.t.OneIn(2, "idle before the crash")
	if idles {
		d.m.dirs.SyncBytes = 2000
		d.m.dirs.SyncMs = 500
	}
	l := d.create()
	epoch := int32(0)
	var last []byte
	for left := 4 + r.IntN(20); left > 0; left-- {
		epoch += r.Int32N(6) / 5
		b := logtest.Batch(1+r.IntN(3), r.IntN(40), d.t.UnixMilli()+d.end, nil) // equal batches would look like misdirected copies
		nests := false
		switch {
		case last != nil:
			b = last
		case left == 2 && r.IntN(3) == 0: // a batch that ends with the size of the last one, as if that were a value
			last = b
			b = logtest.BatchEndingIn(d.t.UnixMilli(), len(last))
		case r.IntN(5) == 0: // a value that looks like the next batch, or like the previous one
			record.Stamp(b, max(0, d.end+1-2*r.Int64N(2)), epoch)
			b = logtest.KeyedBatch(d.t.UnixMilli(), nil, "k="+string(b))
			nests = true
		}
		d.append(l, b, epoch, nests)
		if d.end == 1 && r.IntN(2) == 0 { // as in a quiet topic
			check(l.Roll(d.t))
		}
	}
	l.SetHighWatermark(d.end)
	if idles {
		d.t.Sleep(d.t.Now().Add(10 * time.Second))
	}
	d.close(l)
}

// append writes a batch at the end of the log, and notes its place.
func (d *damagedLog) append(l *storage.Log, b []byte, epoch int32, nests bool) {
	record.Stamp(b, d.end, epoch)
	must(l.AppendFollower(d.t, b))
	s := l.Segments()[l.NumSegments()-1]
	d.batches = append(d.batches, placedBatch{
		Parsed: logtest.Parsed{Header: must(record.ParseHeader(b)), Bytes: b},
		file:   layout.SegmentName(logFolder, s.BaseOffset, layout.LogSuffix), pos: s.Size - int64(len(b)), nests: nests,
	})
	d.end = l.LogEndOffset()
}

// close makes the log durable, and closes it with a clean stop or as a crash would.
func (d *damagedLog) close(l *storage.Log) {
	dir := l.Dir()
	if d.clean {
		check(dir.CloseClean(d.t, 1))
	} else {
		check(errors.Join(l.Syncer().Flush(d.t), dir.Checkpoints().WriteRecoveryPoints(d.t), dir.Checkpoints().WriteHighWatermarks(d.t), dir.Close(d.t)))
	}
}

// damage damages batch i. "only" says that the log gets no other damage.
func (d *damagedLog) damage(i int, kind string, only bool) {
	t := d.m.t
	b := &d.batches[i]
	t.Logf("damage [%d, %d) of %d, at %d in %s", b.BaseOffset, b.NextOffset(), d.end, b.pos, b.file)
	content, _ := d.m.d.ReadFile(b.file)
	if b.pos+int64(len(b.Bytes)) > int64(len(content)) { // earlier damage has removed it
		return
	}
	flip := func(from, to int) {
		d.m.d.FlipBits(b.file, b.pos+int64(model.Range(t, "byte", from, to-1)), 1<<model.Range(t, "bit", 0, 7))
	}
	loseFrom := func(pos int64) {
		for k, other := range d.batches {
			d.batches[k].hit = other.hit || (other.file == b.file && other.pos >= pos)
		}
	}
	b.hit = true
	switch kind {
	case "offset":
		if only && b.NextOffset() == d.end && t.OneIn(2, "lowest bit") { // the recovery point says the least about this one
			d.m.d.FlipBits(b.file, b.pos+7, 1)
		} else if only {
			flip(model.Pick(t, "from", []int{0, 7}), 8)
		} else {
			flip(0, 4)
		}
		content, _ = d.m.d.ReadFile(b.file)
		d.needsPoint = b.NextOffset() == d.end && content[b.pos+7] == b.Bytes[7]+1
		if only && b.file != d.batches[0].file && t.OneIn(2, "first segment shortened") {
			d.shortenFirstSegment()
		}
	case "length":
		flip(8, 12)
	case "epoch": // each batch gets another, because neighbours with the same wrong epoch count as intact
		d.m.d.FlipBits(b.file, b.pos+14, byte(1+i))
	case "contents":
		flip(16, len(b.Bytes))
	case "value length": // it follows the key, and has two bytes
		key := record.HeaderSize + bytes.IndexByte(b.Bytes[record.HeaderSize:], 'k')
		flip(key+1, key+3)
	case "zeros":
		d.m.d.AddFlaw(b.file, b.pos, make([]byte, model.Range(t, "bytes", 12, record.HeaderSize)))
	case "bad block": // a block is larger than these segments
		d.m.d.AddFlaw(b.file, b.pos, b.Bytes).Unreadable = true
		loseFrom(0)
	case "cut":
		kept := len(b.Bytes) - 1 // usually the end of the last value
		if !t.OneIn(3, "last byte only") {
			kept = model.Range(t, "bytes", 0, kept)
		}
		d.m.d.WriteFile(b.file, slices.Clone(content[:int(b.pos)+kept]))
		loseFrom(b.pos)
		d.needsPoint = !d.clean
	case "segment":
		if b.file != d.batches[len(d.batches)-1].file { // [Aging] loses the last segments
			d.m.d.RemoveFile(b.file)
			if t.OneIn(2, "with its indexes") {
				base := strings.TrimSuffix(b.file, layout.LogSuffix)
				d.m.d.RemoveFile(base + layout.OffsetsSuffix)
				d.m.d.RemoveFile(base + layout.TimesSuffix)
				// A folder that no checkpoint lists may have been copied from another directory, after a deletion of one record.
				d.needsPoint = d.needsPoint || (b.NextOffset() == 1 && d.batches[1].file != b.file)
			}
			loseFrom(0)
		}
	}
	d.needsPoint = d.needsPoint || b.nests
}

// shortenFirstSegment removes the last batch of the first segment. A wrong offset elsewhere must not make that look like compaction.
func (d *damagedLog) shortenFirstSegment() {
	n := slices.IndexFunc(d.batches, func(b placedBatch) bool { return b.file != d.batches[0].file })
	b := &d.batches[n-1]
	content, _ := d.m.d.ReadFile(b.file)
	d.m.d.WriteFile(b.file, slices.Clone(content[:b.pos]))
	b.hit = true
	d.needsPoint = true
}

// peer returns a replica that answers with up to n batches. If rotten is set, the last of them is damaged.
func (d *damagedLog) peer(n int, rotten bool) storage.Peer {
	return func(_ *task.T, offset int64) (data storage.PeerData) {
		i := slices.IndexFunc(d.batches, func(b placedBatch) bool { return b.NextOffset() > offset })
		if i < 0 {
			return data
		}
		for _, b := range d.batches[i:min(i+n, len(d.batches))] {
			data.Batches = append(data.Batches, b.Bytes...)
		}
		if rotten {
			data.Batches[len(data.Batches)-1]++
		}
		return data
	}
}

// scrub reads the whole log, and reports whether it needs a repair.
func (d *damagedLog) scrub(l *storage.Log) bool {
	for at, buf := int64(0), new([]byte); !l.Integrity().Unloaded() && at < l.LogEndOffset(); {
		at, _ = l.Integrity().Scrub(d.t, at, 400, buf)
	}
	check(l.Integrity().Survey(d.t))
	return l.Integrity().NeedsRepair()
}

func (d *damagedLog) repair(l *storage.Log) {
	t := d.m.t
	peers := []storage.Peer{d.peer(model.Range(t, "batches of a bad peer", 1, 3), true), d.peer(model.Range(t, "batches", 1, 9), false)}
	for round := 0; d.scrub(l); round++ {
		damage := l.Integrity().Damage()
		t.Logf("repair %v", damage)
		ensure(round < 10, "the log still needs a repair: %v", l.Err())
		check(l.Integrity().Repair(d.t, peers, 0))
		if err := l.Integrity().Reload(d.t); !errors.Is(err, storage.ErrCorrupt) { // the load may find more damage
			check(err)
		}
		for _, r := range damage {
			ensure(d.m.reported(storage.LogDamaged, r.To), "the damage %v is not reported", r)
			covers := func(e storage.Event) bool {
				return e.Kind == storage.LogRepaired && e.From <= r.From && r.To <= e.Offset
			}
			ensure(slices.ContainsFunc(d.m.events, covers), "the repair of %v is not reported", r)
		}
		t.Reach("repaired")
	}
	if end := d.endAfterStart(l); end < d.end { // the replica fetches the rest
		must(l.AppendFollower(d.t, d.peer(len(d.batches), false)(d.t, end).Batches))
		check(l.Syncer().Flush(d.t))
	}
	expect("lost batches", len(d.lost(l)), 0)
	check(l.Dir().Close(d.t))
	d.m.powerLoss()
	d.env.Disk = d.m.d.Mount(d.env.RT)
	expect("lost batches after a power loss", len(d.lost(d.open())), 0)
}

// endAfterStart returns the end of a loaded log. A start takes damage above the recovery point for a torn write.
func (d *damagedLog) endAfterStart(l *storage.Log) int64 {
	end := l.LogEndOffset()
	ensure(d.point <= end && end <= d.end, "the log ends at %d, want %d to %d", end, d.point, d.end)
	return end
}

// startAndStop loads the log once, and forgets the batches that the start has truncated.
func (d *damagedLog) startAndStop() {
	l := d.open()
	if l.Err() == nil {
		d.end = d.endAfterStart(l)
		d.batches = slices.DeleteFunc(d.batches, func(b placedBatch) bool { return b.BaseOffset >= d.end })
	}
	check(l.Dir().Close(d.t))
}

// lost returns the batches that a repaired log lacks. The log must have no others, and no damage.
func (d *damagedLog) lost(l *storage.Log) (list []placedBatch) {
	check(l.Err())
	ensure(!d.scrub(l), "damage remains at %v", l.Integrity().Damage())
	expect("the log end", l.LogEndOffset(), d.end)
	rest := without(readAll(d.t, l, storage.ToLogEnd), isEmpty)
	for _, b := range d.batches {
		var found bool
		rest, found = bytes.CutPrefix(rest, b.Bytes)
		if !found {
			list = append(list, b)
		}
	}
	expect("bytes of batches that were never written", len(rest), 0)
	return list
}

func (d *damagedLog) salvage() {
	before := logtest.SegmentBytes(d.m.d, logFolder)
	announced := must(storage.Salvage(d.t, d.env, logFolder, true))
	ensure(maps.Equal(logtest.SegmentBytes(d.m.d, logFolder), before), "a dry run has changed the segments")
	for _, s := range announced {
		d.m.t.Logf("salvage %v: %v", s.Damage, s.Cause)
	}
	var done []storage.Salvaged
	for !d.m.try(d.t, "salvage", func() { done = must(storage.Salvage(d.t, d.env, logFolder, false)) }) {
		if d.m.hasSwapFiles() { // the repair refuses these until the node has started once
			d.startAndStop()
		}
	}
	for _, s := range done {
		backup, _ := d.m.d.ReadDurable(s.Backup)
		expect("the size of the backup", len(backup), len(before[s.Segment[len(logFolder)+1:]]))
	}
	expect("findings of a second repair", len(must(storage.Salvage(d.t, d.env, logFolder, true))), 0)
	for _, b := range d.lost(d.open()) {
		ensure(d.mayGo(b), "the intact batch at %d is lost", b.BaseOffset)
		told := slices.ContainsFunc(announced, func(s storage.Salvaged) bool { return s.From <= b.BaseOffset && b.NextOffset() <= s.To })
		ensure(told, "the dry run has not announced the loss of the batch at %d", b.BaseOffset)
	}
	d.m.t.Reach("salvaged")
}

// mayGo reports whether the offline repair may give a batch up. The segments are far below 1 MiB, so it keeps only the runs
// from a segment's start and to its end.
func (d *damagedLog) mayGo(b placedBatch) bool {
	var hits []int64
	for _, other := range d.batches {
		if other.hit && other.file == b.file {
			hits = append(hits, other.pos)
		}
	}
	if len(hits) == 0 {
		return false
	}
	maySplice := len(hits) > 1 && b.beginsSector() && b.pos+int64(len(b.Bytes)) == hits[0]
	return maySplice || (hits[0] <= b.pos && b.pos <= hits[len(hits)-1])
}

// beginsSector reports whether a sector begins in the bytes of b that its CRC does not cover.
func (b placedBatch) beginsSector() bool { return b.pos%sectorBytes >= sectorBytes-crcStart }
