package protocol

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/scenarios/client"
	"seedlog/scenarios/client/wire"
	"seedlog/scenarios/harness"
	"seedlog/scenarios/script"
)

// fetchSession is a client's side of one session over a topic's partitions.
type fetchSession struct {
	c        *script.Client
	topic    *client.Topic
	id       int32
	maxBytes int32
}

// fetch sends one request in the session and returns the response. The map "ask" has the fetch offsets by
// partition. The list "forget" has the partitions to remove from the session.
func (f *fetchSession) fetch(epoch int32, ask map[int32]int64, forget ...int32) *kmsg.FetchResponse {
	req := kmsg.NewPtrFetchRequest()
	req.Version = 11
	req.MaxBytes = f.maxBytes
	req.SessionID = f.id
	req.SessionEpoch = epoch
	for i := range f.topic.Partitions {
		if offset, asked := ask[i]; asked {
			wire.AddFetch(req, f.topic.Name, f.topic.ID, i, offset)
		}
	}
	if len(forget) > 0 {
		req.ForgottenTopics = []kmsg.FetchRequestForgottenTopic{{Topic: f.topic.Name, Partitions: forget}}
	}
	return f.c.Call(req)
}

// partitionsIn returns all partitions in a response, and those with records.
func partitionsIn(resp *kmsg.FetchResponse) (all, full []int32) {
	for _, topic := range resp.Topics {
		for i := range topic.Partitions {
			all = append(all, topic.Partitions[i].Partition)
			if len(topic.Partitions[i].RecordBatches) > 0 {
				full = append(full, topic.Partitions[i].Partition)
			}
		}
	}
	slices.Sort(all)
	slices.Sort(full)
	return all, full
}

// fetchSessions checks which partitions a fetch session returns, omits and forgets, and which requests it
// rejects.
func fetchSessions(r *harness.Run) {
	script.Single(r, func(s *script.Script) {
		topic := s.Topic("t", 3)
		s.FillAll(topic)
		s.Client("a session", func(c *script.Client) {
			f := &fetchSession{c: c, topic: topic, maxBytes: 1}
			has := func(resp *kmsg.FetchResponse, all, full []int32, what string) {
				gotAll, gotFull := partitionsIn(resp)
				s.Must(resp.ErrorCode == 0 && slices.Equal(gotAll, all) && slices.Equal(gotFull, full), checker.FetchesComplete,
					"%s: %s, partitions %v, with records %v; expected %v, %v", what, client.CodeName(resp.ErrorCode), gotAll, gotFull, all, full)
			}
			all := []int32{0, 1, 2}
			first := f.fetch(0, map[int32]int64{0: 0, 1: 0, 2: 0})
			has(first, all, []int32{0}, "max_bytes of 1")
			f.id = first.SessionID
			f.maxBytes = 1 << 20
			s.Must(f.id != 0, checker.FetchesComplete, "the broker creates no fetch session")
			has(f.fetch(1, nil), all, all, "the same offsets again")
			has(f.fetch(2, map[int32]int64{0: 2, 1: 2, 2: 2}), nil, nil, "all three at the end")
			c.Write(topic, 1, -1, c.Batch(2, 100, 0))
			has(f.fetch(3, nil), []int32{1}, []int32{1}, "new records in one partition")
			c.DeleteRecords(topic, 1)
			got := f.fetch(4, map[int32]int64{1: 4})
			has(got, []int32{0}, nil, "a new log start offset in one partition")
			if len(got.Topics) == 1 && len(got.Topics[0].Partitions) == 1 {
				start := got.Topics[0].Partitions[0].LogStartOffset
				s.Must(start == 1, checker.ValidLogStart, "the response has the log start offset %d, want 1", start)
			}
			has(f.fetch(5, map[int32]int64{1: 0, 2: 0}, 2), []int32{1}, []int32{1}, "a partition that is both forgotten and requested")
			has(f.fetch(6, map[int32]int64{1: 4}, 1), nil, nil, "another forgotten")
			s.ExpectCode(f.fetch(9, nil).ErrorCode, kerr.InvalidFetchSessionEpoch, "a session epoch that skips ahead")
			s.ExpectCode(f.fetch(6, nil).ErrorCode, kerr.InvalidFetchSessionEpoch, "a used session epoch")
			f.fetch(-1, nil)
			s.ExpectCode(f.fetch(7, nil).ErrorCode, kerr.FetchSessionIDNotFound, "a closed session")
		})
		few := s.Topic("few", 1)
		s.Fill(few, 1)
		s.Client("fetch with min_bytes above the available bytes", func(c *script.Client) {
			req := c.WideFetch(few, 1, 2*time.Second)
			began := c.T.Now()
			req.MinBytes = 1 << 10
			c.Call(req)
			s.Must(c.T.Now().Sub(began) >= 2*time.Second, checker.FetchesComplete, "a fetch returns less than min_bytes after only %v", c.T.Now().Sub(began))
		})
		checkFairness(s, topic)
		checkDistinctSessions(s, topic)
	})
}

// checkDistinctSessions checks that open sessions never share an id, even after others have closed.
func checkDistinctSessions(s *script.Script, topic *client.Topic) {
	s.Client("several sessions", func(c *script.Client) {
		var live []*fetchSession
		for i := range int32(24) {
			f := &fetchSession{c: c, topic: topic, maxBytes: 1 << 20}
			f.id = f.fetch(0, map[int32]int64{i % 3: 2}).SessionID
			taken := slices.ContainsFunc(live, func(o *fetchSession) bool { return o.id == f.id })
			s.Must(f.id != 0 && !taken, checker.FetchesComplete, "session %d has the invalid id %d (used by another session: %v)", i, f.id, taken)
			live = append(live, f)
			if i%3 == 1 {
				live[0].fetch(-1, nil)
				live = live[1:]
			}
		}
		for _, f := range live {
			resp := f.fetch(1, nil)
			s.ExpectCode(resp.ErrorCode, nil, "an open session")
			all, _ := partitionsIn(resp)
			s.Must(len(all) <= 1, checker.FetchesComplete, "a session of one partition returns the partitions %v", all)
		}
	})
}

// checkFairness checks that a response obeys max_bytes, and that partitions which got no records come first in
// the next one.
func checkFairness(s *script.Script, topic *client.Topic) {
	s.Client("in turn", func(c *script.Client) {
		f := &fetchSession{c: c, topic: topic, maxBytes: 1 << 20}
		start := make(map[int32]int64)
		for i := range topic.Partitions {
			start[i] = c.Write(topic, i, -1, c.Batch(2, 100, 0))
		}
		first := f.fetch(0, start)
		_, full := partitionsIn(first)
		s.Must(len(full) == 3, checker.FetchesComplete, "max_bytes allows all three partitions, but only %v have records", full)
		size := bytesOf(first) / 3
		f.id = first.SessionID
		for i, most := range []int{size, size + size/2, 2 * size} {
			f.maxBytes = int32(most)
			got := bytesOf(f.fetch(int32(i+1), nil))
			s.Must(got == most/size*size, checker.FetchesComplete, "a response has %d bytes of records, want the whole batches within max_bytes (%d)",
				got, most)
		}
		f.maxBytes = 1
		seen := make(map[int32]bool)
		for i := range 3 {
			_, full := partitionsIn(f.fetch(int32(i+4), nil))
			for _, id := range full {
				seen[id] = true
			}
		}
		s.Must(len(seen) == 3, checker.FetchesComplete, "three responses with one batch each cover only the partitions %v, want all three", seen)
	})
}

// bytesOf returns the size of the records in a response.
func bytesOf(resp *kmsg.FetchResponse) (n int) {
	for _, topic := range resp.Topics {
		for i := range topic.Partitions {
			n += len(topic.Partitions[i].RecordBatches)
		}
	}
	return n
}
