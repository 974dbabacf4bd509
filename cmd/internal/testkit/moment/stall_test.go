package moment

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/cmd/internal/testkit/intercept"
)

type testSocket struct {
	id           uint64
	owes, closed bool
	onClose      func()
}

func (s *testSocket) OwesResponse() bool { return s.owes }

func (s *testSocket) Close() {
	s.closed = true
	s.onClose()
}

func (s *testSocket) exchange(w *Watcher, req kmsg.Request, resp kmsg.Response) {
	h := w.tap(&intercept.Request{Conn: s.id, Socket: s, ClientID: "billing", Body: req})
	if h.Closed != nil {
		s.onClose = h.Closed
	}
	if resp != nil {
		h.Responded(resp)
	}
}

func TestOnlyAStallWithinLibrdkafkaClosesAConnection(t *testing.T) {
	const python = "confluent-kafka-python"
	answer := func(code int16) kmsg.Response {
		partitions := []kmsg.TxnOffsetCommitResponseTopicPartition{{ErrorCode: code}}
		return &kmsg.TxnOffsetCommitResponse{Topics: []kmsg.TxnOffsetCommitResponseTopic{{Partitions: partitions}}}
	}
	commit := &kmsg.TxnOffsetCommitRequest{}
	for name, c := range map[string]struct {
		software         string
		next             kmsg.Request
		response         kmsg.Response
		lost, owes, want bool
	}{
		"the offsets never come":         {software: python, want: true},
		"the retry never comes":          {software: python, next: commit, response: answer(kerr.NotCoordinator.Code), want: true},
		"the response is lost":           {software: python, next: commit, response: answer(0), lost: true, want: true},
		"the application never commits":  {software: python, next: commit, response: answer(0)},
		"the application never aborts":   {software: python, next: commit, response: answer(kerr.IllegalGeneration.Code), lost: true},
		"the transaction has ended":      {software: python, next: &kmsg.EndTxnRequest{}},
		"the client waits for a broker":  {software: python, owes: true},
		"the client has another library": {software: "apache-kafka-java"},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newWatcher(nil, nil)
			group := &testSocket{id: 1}
			txn := &testSocket{id: 2, owes: c.owes}
			txn.exchange(w, &kmsg.ApiVersionsRequest{ClientSoftwareName: c.software}, nil)
			txn.exchange(w, &kmsg.AddOffsetsToTxnRequest{}, &kmsg.AddOffsetsToTxnResponse{})
			if c.next != nil {
				group.exchange(w, c.next, c.response)
			}
			if c.lost {
				group.Close()
			}
			time.Sleep(StallTimeout - time.Second)
			if _, found := w.WakeStalled(); found {
				t.Errorf("%s: a connection was closed too early", name)
			}
			time.Sleep(time.Second)
			if _, found := w.WakeStalled(); found != c.want || txn.closed != c.want {
				t.Errorf("%s: found %v and closed %v, want %v", name, found, txn.closed, c.want)
			}
			if _, found := w.WakeStalled(); found {
				t.Errorf("%s: a second connection was closed at once", name)
			}
		})
	}
}
