package tiering

import (
	"seedlog/clock/task"
	"seedlog/node/tiering/remotelog"
	"seedlog/storage"
)

// RepairPeer returns a storage.Peer that reads the remote log, for use in one attempt to repair the local log.
// It returns nil if the log is not tiered. The remote log is needed because the other replicas may already
// have evicted the damaged offsets from their disks.
func (p *Partition) RepairPeer() storage.Peer {
	if !p.replica.Log().Config().Tiered {
		return nil
	}
	v, _ := p.view() // use the view even if the damaged log is out of service
	r := &repairSource{p: p, view: v}
	return func(t *task.T, offset int64) storage.PeerData {
		if r.err == nil && (offset < r.chunk.Base || offset >= r.chunk.End) {
			r.err = r.load(t, offset)
		}
		var data storage.PeerData
		for b := r.batches; r.err == nil && len(b) > 0 && data.Batches == nil; {
			s, err := parseSpan(b)
			r.err = err
			if s.next > offset && err == nil {
				data.Batches = b
			}
			b = b[min(s.size, int64(len(b))):]
		}
		for _, a := range r.index.Aborted {
			if a.LastOffset >= offset {
				data.Aborted = append(data.Aborted, storage.AbortedTxn{ProducerID: a.ProducerID, FirstOffset: a.FirstOffset})
			}
		}
		return data
	}
}

// repairSource holds the chunk that a repair last asked for. It gives up at the first error, so that the whole
// attempt fails. Otherwise the repair would take an outage for the end of the remote log, and drop the records after it.
type repairSource struct {
	p       *Partition
	view    view
	stored  *cachedManifest
	index   remotelog.Index
	chunk   remotelog.Chunk
	batches []byte
	err     error
}

func (r *repairSource) load(t *task.T, offset int64) (err error) {
	r.chunk = remotelog.Chunk{}
	r.batches = nil
	if r.stored == nil {
		if r.stored, err = r.p.refresh(t, r.view); err != nil {
			return err
		}
	}
	entries := r.stored.From(offset)
	if len(entries) == 0 || offset < entries[0].Base {
		return nil
	}
	if len(r.index.Chunks) == 0 || r.index.Chunks[0].Base != entries[0].Base {
		if r.index, err = ReadIndex(t, r.p.m.env.Objects, r.view.at, entries[0]); err != nil {
			return err
		}
	}
	r.chunk = r.index.From(offset)[0]
	r.batches = make([]byte, r.chunk.Bytes)
	return r.p.download(t, r.view.at, entries[0], r.chunk, r.batches)
}
