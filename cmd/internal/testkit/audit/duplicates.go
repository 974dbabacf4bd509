package audit

// A record is a duplicate if a producer without idempotence sent it again before it was acknowledged, and the
// log has it twice. Records are compared one by one, because clients form new batches for a retry. Some
// clients also set new timestamps, so each record is tracked twice: with and without its timestamp.
//
// An application may also send equal records on purpose. A record that was acknowledged twice, or that was in
// flight twice on one connection, cannot be a retry, and is never reported.

import (
	"fmt"
	"hash/maphash"
	"math"

	"seedlog/clock/task"
	"seedlog/cmd/internal/testkit/intercept"
	"seedlog/node/replica"
	"seedlog/storage/record"
)

const (
	// generationRecords is how many records each of the two maps in recentRecords can hold. A record takes two map
	// entries: one for its hash with the timestamp, and one for its hash without.
	generationRecords = 65536
	// inflatedMaxBytes is how much of a compressed batch is read.
	inflatedMaxBytes = 64 << 20
)

type recordHash uint64

// sentRecord tracks the attempts to produce a record. Equal records of a partition share one sentRecord.
type sentRecord struct {
	conn             uint64 // the connection of the last attempt
	from             int64  // the lowest offset at which the record can be stored
	inFlight, acked  int32
	failed, intended bool
}

// resentRecord is a record that may have been stored twice.
type resentRecord struct {
	*sentRecord
	partition replica.Key
	client    string
}

// recentRecords is a cache of recently sent records. When the map `young` is full, it replaces the map `old`,
// whose records are forgotten.
type recentRecords struct{ young, old map[recordHash]*sentRecord }

func (r *recentRecords) get(h recordHash, from int64) *sentRecord {
	if s := r.young[h]; s != nil {
		return s
	}
	s := r.old[h]
	if s == nil {
		s = &sentRecord{from: from}
	}
	if r.young == nil || len(r.young) >= 2*generationRecords {
		r.young, r.old = map[recordHash]*sentRecord{}, r.young
	}
	r.young[h] = s
	return s
}

// hashes returns two hashes that identify a record. The first omits its timestamp, and the second includes it.
func (a *Audit) hashes(partition replica.Key, r *record.Record) [2]recordHash {
	var h maphash.Hash
	h.SetSeed(a.seed)
	field := func(b []byte) {
		maphash.WriteComparable(&h, len(b))
		h.Write(b)
	}
	maphash.WriteComparable(&h, partition)
	field(r.Key)
	field(r.Value)
	for _, header := range r.Headers {
		field([]byte(header.Key))
		field(header.Value)
	}
	content := h.Sum64()
	maphash.WriteComparable(&h, r.Timestamp)
	return [2]recordHash{recordHash(content), recordHash(h.Sum64())}
}

// sending records an attempt to produce a batch. The caller must later report the outcome by calling settle().
func (a *Audit) sending(r *intercept.Request, partition replica.Key, batch []byte) (attempts []*sentRecord) {
	own := a.cluster.Replica(r.Node, partition)
	if own == nil {
		return nil
	}
	from := own.Log().HighWatermark()
	records := record.NewRecords(batch, &a.decompressor, inflatedMaxBytes)
	defer records.Close()
	for records.Next() && len(attempts) < 2*generationRecords {
		for _, h := range a.hashes(partition, records.Record()) {
			s := a.sent.get(h, from)
			switch {
			case s.inFlight > 0 && s.conn == r.Conn:
				s.intended = true
			case s.acked == 0 && !s.intended && (s.failed || s.inFlight > 0):
				if resent := entry(a, a.resent, h, len(r.ClientID)); resent != nil {
					*resent = resentRecord{s, partition, r.ClientID}
				}
			}
			s.conn, s.inFlight = r.Conn, s.inFlight+1
			attempts = append(attempts, s)
		}
	}
	return attempts
}

func settle(attempts []*sentRecord, acknowledged bool) {
	for _, s := range attempts {
		s.inFlight--
		if acknowledged {
			s.acked = min(s.acked+1, 2)
		} else {
			s.failed = true
		}
	}
}

// retry is a record that was sent again because its producer did not learn that it was stored.
type retry struct {
	client string
	from   int64
	stored bool // the scan has already found one copy
}

func (a *Audit) retries() map[replica.Key]map[recordHash]*retry {
	all := map[replica.Key]map[recordHash]*retry{}
	for h, r := range a.resent {
		if !r.failed || r.intended || r.acked > 1 {
			continue
		}
		if all[r.partition] == nil {
			all[r.partition] = map[recordHash]*retry{}
		}
		all[r.partition][h] = &retry{client: r.client, from: r.from}
	}
	return all
}

// findDuplicates scans a partition for the retried records, and counts each copy of a record except the first.
func (r *report) findDuplicates(t *task.T, partition replica.Key, retries map[recordHash]*retry) {
	from := int64(math.MaxInt64)
	for _, x := range retries {
		from = min(from, x.from)
	}
	r.scan(t, partition, span{from, math.MaxInt64}, func(h *record.Header, rec *record.Record) {
		if h.HasProducerID() {
			return
		}
		var repeated *retry
		for _, hash := range r.audit.hashes(partition, rec) {
			if x := retries[hash]; x != nil && rec.Offset >= x.from {
				if x.stored {
					repeated = x
				}
				x.stored = true
			}
		}
		if repeated != nil {
			remedy := "set enable.idempotence=true on the producer, and leave retries to the client library"
			r.count(subject{Duplicated, repeated.client, partition.Topic, "", remedy}, partition.Partition, rec.Offset, 1)
		}
	})
}

func describeDuplicated(records, place, _ string) string {
	return fmt.Sprintf("stored %s again (%s): it retried without idempotence a request that had taken effect", records, place)
}
