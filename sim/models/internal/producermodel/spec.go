package producermodel

import (
	"slices"

	"seedlog/storage/producer"
)

// event is one entry of the model's log: either a batch or a transaction marker.
type event struct {
	append *producer.Append
	marker *producer.Marker
}

func (e event) offset() int64 {
	if e.marker != nil {
		return e.marker.Offset
	}
	return e.append.FirstOffset
}

// spec is the reference implementation of the producer state. It keeps the whole log, and answers each
// question by scanning that log.
type spec struct {
	log []event
	hw  int64
}

func (m *spec) of(pid int64) (list []event) {
	for _, e := range m.log {
		if (e.append != nil && e.append.ProducerID == pid) || (e.marker != nil && e.marker.ProducerID == pid) {
			list = append(list, e)
		}
	}
	return list
}

// epoch returns the current epoch of producer pid, and the batches that it has appended in that epoch.
func (m *spec) epoch(pid int64) (epoch int16, batches []*producer.Append) {
	epoch = -1
	for _, e := range m.of(pid) {
		ep := int16(0)
		if e.append != nil {
			ep = e.append.Epoch
		} else {
			ep = e.marker.Epoch
		}
		if ep != epoch {
			epoch = ep
			batches = nil
		}
		if e.append != nil {
			batches = append(batches, e.append)
		}
	}
	return epoch, batches
}

// check returns the expected result of a client's append.
func (m *spec) check(a *producer.Append) (dup *producer.Append, err error) {
	epoch, batches := m.epoch(a.ProducerID)
	if len(m.of(a.ProducerID)) == 0 {
		return nil, nil
	}
	if a.Epoch < epoch {
		return nil, producer.ErrEpoch
	}
	if a.Epoch > epoch {
		if a.FirstSeq != 0 {
			return nil, producer.ErrOutOfOrder
		}
		return nil, m.checkTxn(a)
	}
	for i := max(0, len(batches)-5); i < len(batches); i++ {
		if batches[i].FirstSeq == a.FirstSeq && batches[i].LastSeq == a.LastSeq {
			return batches[i], nil
		}
	}
	next := int32(0)
	if n := len(batches); n > 0 {
		next = addSequence(batches[n-1].LastSeq, 1)
	}
	if a.FirstSeq == next {
		return nil, m.checkTxn(a)
	}
	batches = sinceGap(batches)
	appended := map[int32]bool{}
	for _, b := range batches[:max(0, len(batches)-5)] { // as in Kafka, a part of one of the last five is out of order
		for s := b.FirstSeq; ; s = addSequence(s, 1) {
			appended[s] = true
			if s == b.LastSeq {
				break
			}
		}
	}
	for s := a.FirstSeq; ; s = addSequence(s, 1) {
		if !appended[s] {
			return nil, producer.ErrOutOfOrder
		}
		if s == a.LastSeq {
			return nil, producer.ErrDuplicate
		}
	}
}

// sinceGap returns the batches after the last gap in their sequences. The state cannot know which lower sequences were appended.
func sinceGap(batches []*producer.Append) []*producer.Append {
	for i := len(batches) - 1; i > 0; i-- {
		if batches[i].FirstSeq != addSequence(batches[i-1].LastSeq, 1) {
			return batches[i:]
		}
	}
	return batches
}

// open is the first offset of the producer's open transaction, -1 if none.
func (m *spec) open(pid int64) int64 {
	first := int64(-1)
	for _, e := range m.of(pid) {
		switch {
		case e.marker != nil:
			first = -1
		case e.append.Transactional && first < 0:
			first = e.append.FirstOffset
		}
	}
	return first
}

func (m *spec) checkTxn(a *producer.Append) error {
	if m.open(a.ProducerID) >= 0 && !a.Transactional {
		return producer.ErrTxnState
	}
	return nil
}

// unstable returns the lowest first offset among the transactions that are open or whose marker is at or above
// m.hw. It returns -1 if there are none.
func (m *spec) unstable(pids []int64) int64 {
	least := int64(-1)
	note := func(o int64) {
		if o >= 0 && (least < 0 || o < least) {
			least = o
		}
	}
	for _, pid := range pids {
		first := int64(-1)
		for _, e := range m.of(pid) {
			switch {
			case e.marker != nil:
				if e.marker.Offset >= m.hw {
					note(first)
				}
				first = -1
			case e.append.Transactional && first < 0:
				first = e.append.FirstOffset
			}
		}
		note(first)
	}
	return least
}

// coordinatorEpoch returns the coordinator epoch in the producer's last marker, or -1 if the producer has no
// marker.
func (m *spec) coordinatorEpoch(pid int64) int32 {
	for _, e := range slices.Backward(m.of(pid)) {
		if e.marker != nil {
			return e.marker.CoordinatorEpoch
		}
	}
	return -1
}

// addSequence returns seq+n, wrapping from 2^31-1 to 0 as producer sequences do.
func addSequence(seq, n int32) int32 { return int32((int64(seq) + int64(n)) % (1 << 31)) }
