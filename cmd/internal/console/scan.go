package console

import (
	"bytes"
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// scan collects up to one page of matching records from one partition, within a budget of bytes and time. It
// always reads at least one batch, so that a visitor who continues a search makes progress.
type scan struct {
	partition int32
	log       span
	batchAt   func(context.Context, int64) (batch, error)
	decode    decodeFunc
	search    []byte
	backward  bool
	bytesLeft int
	deadline  time.Time

	// position separates the offsets that were scanned from the others. It is -1 if the start is unknown.
	position int64
	rows     []recordRow // in the order of the scan
	examined int
	err      error
	// searchedRaw is the reason why the search could not look into the decoded form of some record.
	searchedRaw error
}

func (s *scan) atEnd() bool {
	return (s.backward && s.position <= s.log.Start) || (!s.backward && s.position >= s.log.End)
}

func (s *scan) spent() bool { return s.bytesLeft <= 0 || time.Now().After(s.deadline) }

func (s *scan) run(ctx context.Context) {
	width := int64(1)
	for more := !s.atEnd(); more; more = s.err == nil && !s.atEnd() && !s.spent() && len(s.rows) < rowsPerPage {
		if s.backward {
			width = s.stepBack(ctx, width)
		} else {
			s.stepForward(ctx)
		}
	}
}

func (s *scan) stepForward(ctx context.Context) {
	var b batch
	b, s.err = s.batchAt(ctx, s.position)
	if s.err == nil {
		rows, examined := s.match(b, span{s.position, s.log.End})
		s.rows = append(s.rows, rows...)
		s.examined += examined
		s.position = min(b.End, s.log.End)
	}
}

// stepBack scans the `width` offsets before s.position, and returns the width for the next step. A log can
// only be read forward, so a step that runs out of budget is discarded.
func (s *scan) stepBack(ctx context.Context, width int64) int64 {
	from := max(s.position-width, s.log.Start)
	budget := s.bytesLeft
	examined := 0
	var found []recordRow
	for at := from; at < s.position; {
		if at > from && s.spent() {
			return width
		}
		var b batch
		b, s.err = s.batchAt(ctx, at)
		if s.err != nil {
			return width
		}
		if at == from && s.isGap(b) {
			s.skipGap(ctx, from, width)
			return width
		}
		from, at = max(min(from, b.Start), s.log.Start), b.End // take the whole first batch, to decode it only once
		rows, n := s.match(b, span{from, s.position})
		examined += n
		if len(rows) > 0 {
			found = append(rows, found[:min(len(found), rowsKept-len(rows))]...)
		}
	}
	covered := s.position - from
	s.rows = append(s.rows, found...)
	s.examined += examined
	s.position = from
	if len(found) > 0 && len(s.search) == 0 {
		width = covered * rowsPerPage / int64(len(found))
	} else {
		width = covered * 8
	}
	// Narrow the step to about half of the remaining budget, assuming that the record sizes stay the same.
	affordable := float64(covered) * float64(min(s.bytesLeft/2, stepMaxBytes)) / float64(max(budget-s.bytesLeft, 1))
	return max(int64(min(float64(width), affordable)), 1)
}

// isGap reports whether a read that returned b found no batch before s.position.
func (s *scan) isGap(b batch) bool {
	return b.Start >= s.position || (b.bytes == 0 && b.End >= s.position)
}

// skipGap moves s.position back to the start of a gap that compaction has left, and that includes the offset
// `inside`. It takes growing steps until it finds a batch, and then bisects.
func (s *scan) skipGap(ctx context.Context, inside, step int64) {
	s.position = inside
	for low := s.log.Start; low < s.position && time.Now().Before(s.deadline); step *= 2 {
		step = min(step, (s.position-low+1)/2)
		var b batch
		b, s.err = s.batchAt(ctx, s.position-step)
		if s.err != nil {
			return
		}
		if s.isGap(b) {
			s.position -= step
		} else {
			low = b.End
		}
	}
}

const (
	stepMaxBytes = 4 << 20
	// rowsKept is one more than a page shows. If a step drops further matches, the extra row marks where the
	// next page continues.
	rowsKept = rowsPerPage + 1
)

// match returns a batch's first matching records within some offsets, in the order of the scan.
func (s *scan) match(b batch, within span) (rows []recordRow, examined int) {
	s.bytesLeft -= b.bytes
	if b.err != nil && b.Start < within.End {
		return []recordRow{undecodedRow(s.partition, b)}, 0
	}
	order := slices.All(b.records)
	if s.backward {
		order = slices.Backward(b.records)
	}
	for _, r := range order {
		if r.Offset < within.Start || r.Offset >= within.End || len(rows) == rowsKept {
			continue
		}
		examined++
		switch shown := s.decode.record(r); {
		case contains(r, s.search) || shown.decodedContains(s.search):
			rows = append(rows, newRecordRow(shown, b.outcome, previewLimits))
		case shown.value.failed():
			s.searchedRaw = shown.value.err
		case shown.key.failed():
			s.searchedRaw = shown.key.err
		}
	}
	return rows, examined
}

func contains(r *kgo.Record, text []byte) bool {
	return bytes.Contains(r.Value, text) || bytes.Contains(r.Key, text) || slices.ContainsFunc(r.Headers, func(h kgo.RecordHeader) bool {
		return bytes.Contains(h.Value, text) || bytes.Contains([]byte(h.Key), text)
	})
}

// merge takes one page of rows from the scans, ordered by time as far as each partition's own order allows. It
// moves each scan's position back to its first row that was not taken.
func merge(scans []*scan) (rows []recordRow) {
	for len(rows) < rowsPerPage {
		var next *scan
		for _, s := range scans {
			if len(s.rows) > 0 && (next == nil || s.precedes(next)) {
				next = s
			}
		}
		if next == nil {
			break
		}
		rows = append(rows, next.rows[0])
		next.rows = next.rows[1:]
	}
	for _, s := range scans {
		if len(s.rows) > 0 {
			s.position = s.rows[0].Offset
			if s.backward {
				s.position++
			}
		}
	}
	return rows
}

// precedes reports whether the next row of s is shown before that of another scan. An undecoded batch has no
// time, and is shown at once.
func (s *scan) precedes(other *scan) bool {
	a, b := &s.rows[0], &other.rows[0]
	switch {
	case a.Problem != "" || b.Problem != "":
		return b.Problem == ""
	case s.backward:
		return a.Time.After(b.Time)
	}
	return a.Time.Before(b.Time)
}
