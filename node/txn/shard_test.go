package txn

import (
	"bytes"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker/logfile"
	"seedlog/clock"
)

const id = "payments"

var (
	nobody = Producer{NoProducerID, -1}
	orders = []Partition{{"orders", 0}}
)

// host drives a Shard that has one transactional id. In place of a log it keeps only the last record written,
// which is all that compaction would leave.
type host struct {
	*testing.T
	shard   *Shard
	now     Now
	last    Record
	refusal int16
	timer   clock.Instant
	replies []any
	markers []Markers
}

// newHost returns a host whose transactional id has producer id 7, the given epoch, and a timeout of one
// second.
func newHost(t *testing.T, epoch int16) *host {
	m := metadata{producer: Producer{7, epoch}, previousID: 7, nextID: NoProducerID, timeoutMs: 1000}
	h := &host{T: t, last: Record{encodeKey(id), m.encode(Version2)}}
	h.failOver()
	return h
}

func (h *host) failOver() {
	h.shard, h.markers = NewShard(Config{Version: Version2, IDExpirationMs: 60_000, PrepareWaitMs: 100}), nil
	if err := h.shard.Replay(h.last.Key, h.last.Value); err != nil {
		h.Fatal(err)
	}
	h.run(h.shard.Loaded(h.now))
}

func (h *host) run(fx Effects) {
	for _, r := range fx.Replies {
		h.replies = append(h.replies, r.Msg)
	}
	for _, tm := range fx.Timers {
		h.timer = tm.At
	}
	h.markers = append(h.markers, fx.Markers...)
	switch {
	case fx.Record == nil:
	case h.refusal != 0:
		h.run(h.shard.Refused(h.refusal, h.now))
	default:
		h.last = *fx.Record
		h.run(h.shard.Appended(h.now))
	}
}

func (h *host) expect(got, want any) {
	h.Helper()
	if diff := cmp.Diff(want, got); diff != "" {
		h.Fatalf("(-want +got):\n%s", diff)
	}
}

// do passes a command to the shard and expects the given replies, which may answer earlier commands.
func (h *host) do(c Command, want ...any) {
	h.Helper()
	h.replies = nil
	h.run(h.shard.Handle(1, c, h.now))
	h.expect(h.replies, want)
}

func (h *host) wait(ms int64, want ...any) {
	h.Helper()
	h.now, h.replies = Now{h.now.Mono.Add(time.Duration(ms) * time.Millisecond), h.now.UnixMs + ms}, nil
	if h.timer <= h.now.Mono {
		h.timer = clock.Never
		h.run(h.shard.Handle(0, Expired{id}, h.now))
	}
	h.expect(h.replies, want)
}

func (h *host) expectMarker(p Producer, commit bool) {
	h.Helper()
	h.expect(h.markers, []Markers{{id, p, commit, Version2, orders}})
}

func add(p Producer) Add { return Add{ID: id, Producer: p, Partitions: orders, V2: true} }

func end(p Producer, commit bool, unused int64) End { return End{id, p, commit, true, unused} }

func granted(producerID int64, epoch int16) Result {
	return Result{Producer: Producer{producerID, epoch}}
}

func TestNextTransactionWaitsForTheMarkers(t *testing.T) {
	h := newHost(t, 0)
	h.do(add(Producer{7, 0}), Result{})
	h.do(end(Producer{7, 0}, true, NoProducerID), granted(7, 1))
	h.do(add(Producer{7, 1}))
	h.wait(99)
	h.do(add(Producer{7, 1}))
	h.wait(1, Failed(kerr.ConcurrentTransactions.Code))
	h.do(MarkersWritten{id}, Result{})
	h.do(end(Producer{7, 0}, true, NoProducerID), Failed(kerr.ProducerFenced.Code))
}

func TestTheWaitForMarkersIsLongUntilTheyAreOverdue(t *testing.T) {
	h := newHost(t, 0)
	h.shard.SetConfig(Config{Version: Version2, IDExpirationMs: 60_000, PrepareWaitMs: 100, MarkersDueMs: 3000})
	h.do(add(Producer{7, 0}), Result{})
	h.do(end(Producer{7, 0}, true, NoProducerID), granted(7, 1))
	h.wait(500)
	h.do(add(Producer{7, 1}))
	h.wait(2499)
	h.wait(1, Failed(kerr.ConcurrentTransactions.Code))
	h.do(add(Producer{7, 1}))
	h.wait(100, Failed(kerr.ConcurrentTransactions.Code))
}

func TestCommitAtTheLastEpochChangesTheProducerID(t *testing.T) {
	h, old := newHost(t, 32766), Producer{7, 32766}
	h.do(add(old), Result{})
	h.do(end(old, true, NoProducerID), Result{NeedsID: true})
	h.do(end(old, true, 8), granted(8, 0))
	h.failOver()
	h.expectMarker(Producer{7, 32767}, true)
	h.do(MarkersWritten{id})
	h.failOver()
	h.do(end(old, true, NoProducerID), granted(8, 0))
	h.do(add(old), Failed(kerr.InvalidProducerIDMapping.Code))
	h.do(add(Producer{8, 0}), Result{})
}

func TestTimeoutAtTheLastEpochChangesTheProducerID(t *testing.T) {
	old := Producer{7, 32766}
	for _, recovery := range []func(int64) Command{
		func(unused int64) Command { return end(old, false, unused) },
		func(unused int64) Command { return Init{id, 1000, old, unused} },
	} {
		h := newHost(t, old.Epoch)
		h.do(add(old), Result{})
		h.wait(1000)
		h.expectMarker(Producer{7, 32767}, false)
		h.do(MarkersWritten{id})
		h.do(add(Producer{7, 32767}), Failed(kerr.ProducerFenced.Code))
		h.do(recovery(NoProducerID), Result{NeedsID: true})
		h.do(recovery(8), granted(8, 0))
		h.do(recovery(NoProducerID), granted(8, 0))
	}
}

// A commit that arrives after the transaction has timed out gets PRODUCER_FENCED (KAFKA-20785). The producer
// can still abort, and continues with the next epoch.
func TestCommitAfterATimeoutIsFenced(t *testing.T) {
	h, p := newHost(t, 3), Producer{7, 3}
	h.do(add(p), Result{})
	h.wait(1000)
	h.do(MarkersWritten{id})
	h.do(end(p, true, NoProducerID), Failed(kerr.ProducerFenced.Code))
	h.do(end(p, false, NoProducerID), granted(7, 4))
}

func TestRefusedAppendsAreRetriedWithoutUsingEpochs(t *testing.T) {
	h, unavailable := newHost(t, 0), kerr.CoordinatorNotAvailable.Code
	h.do(add(Producer{7, 0}), Result{})
	h.refusal = unavailable
	h.do(Init{id, 1000, nobody, NoProducerID}, Failed(unavailable))
	h.wait(1000)
	h.refusal = 0
	h.wait(retryMs)
	h.expectMarker(Producer{7, 1}, false)
	h.refusal = unavailable
	h.do(MarkersWritten{id})
	h.refusal = 0
	h.wait(retryMs)
	h.do(Init{id, 1000, nobody, NoProducerID}, granted(7, 2))
}

func TestTimeoutAndExpirySurviveFailover(t *testing.T) {
	h := newHost(t, 0)
	h.do(add(Producer{7, 0}), Result{})
	h.wait(600)
	h.failOver()
	h.wait(399)
	h.expect(len(h.markers), 0)
	h.wait(1)
	h.expectMarker(Producer{7, 1}, false)
	h.wait(100_000) // longer than IDExpirationMs, but a transactional id does not expire while its transaction is prepared
	h.do(MarkersWritten{id})
	h.wait(59_999)
	h.failOver()
	h.expect(h.last.Value == nil, false)
	h.wait(1)
	h.failOver()
	h.do(add(Producer{7, 1}), Failed(kerr.InvalidProducerIDMapping.Code))
}

func TestTheTimeoutBeginsWhenTheFirstRecordIsWritten(t *testing.T) {
	h := newHost(t, 3)
	h.shard.Handle(1, add(Producer{7, 3}), h.now)
	h.now = Now{h.now.Mono.Add(time.Minute), h.now.UnixMs + 60_000}
	h.run(h.shard.Appended(h.now))
	h.wait(999)
	h.expect(len(h.markers), 0)
	h.wait(1)
	h.expectMarker(Producer{7, 4}, false)
}

// Given the commands that Kafka handled, the shard writes the same bytes as Kafka, apart from the order of
// partitions. The file is __transaction_state-0 of a new Kafka 4.4.0 broker after
// testdata/e2e/interop/go/transactions ran against it.
func TestRecordsEqualKafkas(t *testing.T) {
	file, err := os.ReadFile("testdata/kafka-4.4.log")
	batches, _, _ := logfile.Scan(file)
	if len(batches) < 7 {
		t.Fatalf("%d batches: %v", len(batches), err)
	}
	h, before := newHost(t, 0), nobody
	for _, b := range batches {
		records, _ := b.Records()
		want := records[0]
		name, m, err := decode(want.Key, want.Value)
		if err != nil {
			t.Fatal(err)
		}
		var c Command = MarkersWritten{name}
		switch {
		case m.state == kmsg.TransactionStateEmpty:
			c = Init{name, m.timeoutMs, nobody, m.producer.ID}
		case m.state == kmsg.TransactionStateOngoing:
			c = Add{ID: name, Producer: before, Partitions: m.partitions, V2: true}
		case m.prepared():
			c = End{name, before, m.state == prepareCommit, true, NoProducerID}
		}
		h.now.UnixMs, before = m.updateMs, m.producer
		h.run(h.shard.Handle(1, c, h.now))
		var v kmsg.TxnMetadataValue
		h.expect(v.ReadFrom(want.Value), nil)
		for _, topic := range v.Topics {
			slices.Sort(topic.Partitions)
			want.Value = v.AppendTo(nil)
		}
		if !bytes.Equal(h.last.Key, want.Key) || !bytes.Equal(h.last.Value, want.Value) {
			t.Fatalf("offset %d: wrote\n%x, Kafka\n%x", want.Offset, h.last.Value, want.Value)
		}
	}
}

func TestReplaySkipsUnknownVersionsAndRejectsDamage(t *testing.T) {
	h := newHost(t, 0)
	h.expect(h.shard.Replay([]byte{0, 9}, nil), nil)
	h.expect(h.shard.Replay(h.last.Key, []byte{0, 2}), nil)
	h.expect(h.shard.Unserved, int64(2))
	for n := range h.last.Value {
		if h.shard.Replay(h.last.Key, h.last.Value[:n]) == nil {
			t.Errorf("a value cut to %d bytes was accepted", n)
		}
	}
	h.do(add(Producer{7, 0}), Result{})
}

func TestAnInitThatWaitedForAnIDDoesNotFenceItsRetry(t *testing.T) {
	late := DelayedInit{ID: id, TimeoutMs: 1000, Expected: Producer{NoProducerID, -1}, UnusedID: 99}
	newHost(t, 0).do(late, Failed(kerr.ConcurrentTransactions.Code))
}

func TestAnEpochBumpCanBeRetriedAtTheNextCoordinator(t *testing.T) {
	h, bump := newHost(t, 0), Init{id, 1000, Producer{7, 0}, NoProducerID}
	h.do(bump, granted(7, 1))
	h.failOver()
	h.do(bump, granted(7, 1))
	h.do(Init{id, 1000, nobody, NoProducerID}, granted(7, 2))
	h.failOver()
	h.do(bump, Failed(kerr.ProducerFenced.Code))
}
