package fetchsession

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"seedlog/clock"
	"seedlog/clock/live"
	"seedlog/node/api/internal/wire"
)

func newCache(slots int) *Cache {
	c := new(Cache)
	c.Init(live.New(live.Options{}), rand.New(rand.NewPCG(1, 2)), slots)
	return c
}

// requestFor returns a request for the first n partitions of a topic.
func requestFor(topic string, n int) *wire.FetchRequest {
	q := new(wire.FetchRequest)
	for i := range n {
		q.Parts = append(q.Parts, wire.FetchPart{FetchKey: wire.FetchKey{Name: []byte(topic), Index: int32(i)}, Offset: 10, MaxBytes: 100})
	}
	return q
}

func incremental(id, epoch int32) *wire.FetchRequest {
	return &wire.FetchRequest{SessionID: id, SessionEpoch: epoch}
}

// newIdleSession creates a session of n partitions and releases it.
func newIdleSession(t *testing.T, c *Cache, n int, now clock.Instant) *Session {
	t.Helper()
	s := c.begin(n, false, "a", now)
	if s == nil {
		t.Fatal("no room for a session")
	}
	s.update(requestFor("orders", n))
	c.release(s)
	return s
}

func TestEachRequestAdvancesTheSessionEpoch(t *testing.T) {
	c := newCache(10)
	s := newIdleSession(t, c, 3, 0)
	for epoch := int32(1); epoch < 5; epoch++ {
		got, code := c.resume(incremental(s.id, epoch), 0)
		if got != s || code != 0 {
			t.Fatalf("epoch %d: session %v, code %d", epoch, got, code)
		}
		if _, code := c.resume(incremental(s.id, epoch+1), 0); code != kerr.InvalidFetchSessionEpoch.Code {
			t.Fatal("two requests of one session are served at once")
		}
		c.release(s)
	}
	if _, code := c.resume(incremental(s.id, 2), 0); code != kerr.InvalidFetchSessionEpoch.Code {
		t.Error("an old epoch is accepted")
	}
	if got, code := c.resume(incremental(s.id+1, 1), 0); got != nil || code != kerr.FetchSessionIDNotFound.Code {
		t.Error("an unknown session is found")
	}
}

func TestSessionEpochsWrapToOne(t *testing.T) {
	for e, want := range map[int32]int32{0: 1, 1: 2, 1<<31 - 1: 1, -1: -1} {
		if got := nextEpoch(e); got != want {
			t.Errorf("after %d comes %d, want %d", e, got, want)
		}
	}
}

func TestASessionAddsUpdatesAndRemovesPartitions(t *testing.T) {
	c := newCache(10)
	s := newIdleSession(t, c, 3, 0)
	q := &wire.FetchRequest{
		Parts: []wire.FetchPart{
			{FetchKey: wire.FetchKey{Name: []byte("orders"), Index: 1}, Offset: 99},
			{FetchKey: wire.FetchKey{Name: []byte("events"), Index: 0}},
		},
		Forgotten: []wire.FetchKey{{Name: []byte("orders"), Index: 0}, {Name: []byte("nothing"), Index: 5}},
	}
	s.update(q)
	s.forget(q)
	q.Parts[0].Name[0] = 'X' // overwrite the request's buffer; the session must have made its own copy of the name
	if len(s.parts) != 3 || len(s.index) != 3 {
		t.Fatalf("%d partitions, %d indexed", len(s.parts), len(s.index))
	}
	for i, want := range []struct {
		topic  string
		index  int32
		offset int64
	}{{"orders", 1, 99}, {"orders", 2, 10}, {"events", 0, 0}} {
		if p := s.activate(View{}, 0)[i]; p.key.topic != want.topic || p.key.index != want.index || p.request.Offset != want.offset {
			t.Errorf("partition %d is %+v, want %+v", i, p, want)
		}
	}
}

func TestAnEmptySessionIsEvicted(t *testing.T) {
	c := newCache(10)
	s := newIdleSession(t, c, 1, 0)
	if got, _ := c.resume(incremental(s.id, 1), 0); got != s {
		t.Fatal("no session")
	}
	s.forget(&wire.FetchRequest{Forgotten: []wire.FetchKey{{Name: []byte("orders"), Index: 0}}})
	c.release(s)
	if got, _ := c.resume(incremental(s.id, 2), 0); got != nil {
		t.Error("an empty session lives on")
	}
	if c.parts != 0 || len(c.list) != 0 {
		t.Errorf("%d partitions in %d sessions left", c.parts, len(c.list))
	}
}

func TestAnEmptyFullRequestGetsASessionUntilItsNextEmptyRequest(t *testing.T) {
	c := newCache(10)
	s, _ := c.Open(new(wire.FetchRequest), false, "a", 0)
	if s == nil {
		t.Fatal("no session")
	}
	c.release(s)
	for epoch, want := range []int16{0, kerr.FetchSessionIDNotFound.Code} {
		if _, code := c.Open(incremental(s.id, int32(epoch+1)), false, "a", 0); code != want {
			t.Fatalf("epoch %d: code %d, want %d", epoch+1, code, want)
		}
		c.release(s)
	}
}

func TestAFullRequestForgetsNothing(t *testing.T) {
	q := requestFor("orders", 2)
	q.Forgotten = []wire.FetchKey{q.Parts[0].FetchKey}
	if s, _ := newCache(10).Open(q, false, "a", 0); s.Len() != 2 {
		t.Errorf("the session has %d partitions, want 2", s.Len())
	}
}

func TestARequestOfTheWrongVersionKeepsTheEpoch(t *testing.T) {
	c := newCache(10)
	q := incremental(newIdleSession(t, c, 1, 0).id, 1)
	q.Version = 13
	if _, code := c.Open(q, false, "a", 0); code != kerr.FetchSessionTopicIDError.Code {
		t.Errorf("version 13: code %d", code)
	}
	q.Version = 12
	if _, code := c.Open(q, false, "a", 0); code != 0 {
		t.Errorf("version 12: code %d", code)
	}
}

func TestAPartitionIsReportedWhenSomethingChanged(t *testing.T) {
	p := &Partition{hw: -1, logStart: -1}
	steps := []struct {
		what string
		r    wire.FetchResult
		want bool
	}{
		{"the first answer", wire.FetchResult{HighWatermark: 5}, true},
		{"the same again", wire.FetchResult{HighWatermark: 5}, false},
		{"a new high watermark", wire.FetchResult{HighWatermark: 6}, true},
		{"a new log start", wire.FetchResult{HighWatermark: 6, LogStart: 2}, true},
		{"an error", wire.FetchResult{HighWatermark: -1, LogStart: -1, Code: 6}, true},
		{"the same error", wire.FetchResult{HighWatermark: -1, LogStart: -1, Code: 6}, true},
		{"recovery", wire.FetchResult{HighWatermark: 6, LogStart: 2}, true},
		{"nothing", wire.FetchResult{HighWatermark: 6, LogStart: 2}, false},
		{"a diverging epoch", wire.FetchResult{HighWatermark: 6, LogStart: 2, Diverges: true}, true},
		{"the same, of which nothing was taken", wire.FetchResult{HighWatermark: 6, LogStart: 2}, true},
		{"nothing more", wire.FetchResult{HighWatermark: 6, LogStart: 2}, false},
	}
	for _, s := range steps {
		if got := p.Report(&s.r); got != s.want {
			t.Errorf("%s: reported %t", s.what, got)
		}
	}
	r := wire.FetchResult{HighWatermark: 6, LogStart: 2}
	r.Data.Size = 1
	if !p.Report(&r) {
		t.Error("data is not reported")
	}
}

// A follower that moves to a new leader epoch discards the response that was in flight. The session must
// therefore send the high watermark again, even if it has not changed.
func TestANewLeaderEpochResendsTheHighWatermark(t *testing.T) {
	c := newCache(10)
	s := newIdleSession(t, c, 1, 0)
	s.replica = true
	fetchIn := func(epoch int32) {
		q := requestFor("orders", 1)
		q.Parts[0].CurrentEpoch = epoch
		s.update(q)
	}
	reported := func() bool { return s.parts[0].Report(&wire.FetchResult{HighWatermark: 5}) }
	fetchIn(3)
	if !reported() || reported() {
		t.Error("the high watermark is not told once")
	}
	fetchIn(3)
	if reported() {
		t.Error("it is told again in the same epoch")
	}
	fetchIn(4)
	if !reported() {
		t.Error("it is not told in the next epoch")
	}
}

func TestPartitionsWithDataGoToTheEnd(t *testing.T) {
	c := newCache(10)
	s := newIdleSession(t, c, 4, 0)
	s.MoveToEnd(s.parts[0])
	s.MoveToEnd(s.parts[2])
	wantActive(t, s, View{}, 1, 3, 0, 2)
}

// wantActive serves one request and checks which partitions it reads. All but partition 3 are idle afterwards.
func wantActive(t *testing.T, s *Session, view View, want ...int32) {
	t.Helper()
	var got []int32
	var targets []Target
	for _, p := range s.activate(view, 0) {
		got = append(got, p.key.index)
		targets = append(targets, Target{Cached: p, Idle: p.key.index != 3})
	}
	s.Finish(targets)
	if !slices.Equal(got, want) {
		t.Errorf("the request reads partitions %v, want %v", got, want)
	}
}

func TestSessionReadsOnlyActivePartitions(t *testing.T) {
	s := newIdleSession(t, newCache(10), 4, 0)
	wantActive(t, s, View{}, 0, 1, 2, 3)
	wantActive(t, s, View{}, 3)
	if s.parts[2].Changed() {
		t.Error("a marked partition stays subscribed between requests")
	}
	s.update(requestFor("orders", 1))
	wantActive(t, s, View{}, 0, 2, 3)
	wantActive(t, s, View{ReadCommitted: true}, 0, 1, 2, 3)
	s.remove(s.parts[3])
	wantActive(t, s, View{ReadCommitted: true})
}

func TestAFullCacheEvictsTheStaleThenTheSmaller(t *testing.T) {
	at := func(s int) clock.Instant { return clock.Instant(time.Duration(s) * time.Second) }
	c := newCache(2)
	small, large := newIdleSession(t, c, 1, at(0)), newIdleSession(t, c, 5, at(0))
	if c.begin(9, false, "a", at(60)) != nil {
		t.Error("a young session was evicted")
	}
	if got, _ := c.resume(incremental(small.id, 1), at(120)); got == nil {
		t.Fatal("no session")
	}
	c.release(small)
	fresh := c.begin(2, false, "a", at(121)) // evicts the session `large`, which has been idle for more than two minutes
	if fresh == nil || !large.evicted || small.evicted {
		t.Fatalf("evicted large %t, small %t", large.evicted, small.evicted)
	}
	fresh.update(requestFor("events", 2))
	c.release(fresh)
	if c.begin(1, false, "a", at(130)) != nil {
		t.Error("a session gave way to one that is not larger")
	}
	if c.begin(2, false, "a", at(130)) == nil || !small.evicted {
		t.Error("a smaller, old session did not give way")
	}
}

func TestSessionsAreBoundedByPartitionsToo(t *testing.T) {
	c := newCache(2)
	newIdleSession(t, c, 2*partitionsPerSlot-1, 0)
	if c.begin(2, false, "a", 0) != nil {
		t.Error("more partitions than the cache may hold")
	}
	if c.begin(1, false, "a", 0) == nil {
		t.Error("there was room")
	}
	if none := newCache(0); none.begin(1, false, "a", 0) != nil {
		t.Error("a session without slots")
	}
}

func TestAFollowerTakesAConsumersSessionAtOnce(t *testing.T) {
	c := newCache(1)
	parked := c.begin(1, false, "a", 0) // a consumer's session that is not released yet, as if its Fetch were still waiting
	follower := c.begin(1, true, "a", 0)
	if follower == nil || !parked.Evicted() || !parked.expect(nil, 1) {
		t.Fatalf("the follower's session is %v; the consumer's request ends: %t", follower, parked.Evicted())
	}
	c.release(parked)
	if c.begin(1, false, "b", 0) != nil || c.begin(1, true, "b", 0) != nil || c.parts != 1 {
		t.Errorf("the follower's session gave way, or %d partitions are counted", c.parts)
	}
}

func TestAnOwnerKeepsOnlyHalfOfAContendedCache(t *testing.T) {
	c := newCache(10)
	for range 10 {
		newIdleSession(t, c, 1, 0)
	}
	got := 0
	for got <= 10 && c.begin(1, false, "b", 0) != nil {
		got++
	}
	if got != 5 || c.begin(1, false, "a", 0) != nil {
		t.Errorf("the second owner got %d of 10 sessions, or the first took one back", got)
	}
}

func TestARefusalDelaysOnlySimilarNewcomersBriefly(t *testing.T) {
	c, stale := newCache(1), clock.Instant(evictionAge)
	newIdleSession(t, c, 1, 0)
	if c.begin(1, false, "a", stale) != nil || c.begin(1, false, "a", stale+1) != nil {
		t.Error("the cache was searched again at once")
	}
	next := newIdleSession(t, c, 1, stale.Add(searchPause))
	now := next.created
	if c.begin(1, false, "a", now) != nil || c.begin(1, true, "a", now) == nil {
		t.Error("a follower was refused because a consumer was")
	}
}

func TestOpenValidatesIncrementalRequests(t *testing.T) {
	c := newCache(1)
	id := newIdleSession(t, c, 1, 0).ID()
	for _, step := range []struct {
		what, topic string
		version     int16
		epoch       int32
		want        error
	}{
		{"the next epoch", "orders", 12, 1, nil},
		{"a repeated epoch", "orders", 12, 1, kerr.InvalidFetchSessionEpoch},
		{"an overlong name", strings.Repeat("x", wire.TopicNameMax+1), 12, 2, kerr.FetchSessionIDNotFound},
		{"a switch to topic ids", "", 13, 2, kerr.FetchSessionTopicIDError},
		{"the final epoch", "orders", 12, epochFinal, nil},
		{"a closed session", "orders", 12, 3, kerr.FetchSessionIDNotFound},
	} {
		q := requestFor(step.topic, 1)
		q.Version = step.version
		q.SessionID = id
		q.SessionEpoch = step.epoch
		s, code := c.Open(q, false, "a", 0)
		if got := kerr.ErrorForCode(code); got != step.want {
			t.Errorf("%s: got %v, want %v", step.what, got, step.want)
		}
		if s != nil {
			c.Release(s, nil)
		}
	}
}

func TestAnAbandonedSessionIsRemovedAlthoughThereIsRoom(t *testing.T) {
	c, at := newCache(10), func(minutes time.Duration) clock.Instant { return clock.Instant(minutes * time.Minute) }
	abandoned := newIdleSession(t, c, 1, 0)
	waiting, _ := c.Open(requestFor("t", 1), false, "", 0)
	paused := newIdleSession(t, c, 1, at(5))
	if abandoned.Evicted() {
		t.Error("a session is removed after five minutes")
	}
	newIdleSession(t, c, 1, at(11))
	if !abandoned.Evicted() || waiting.Evicted() || paused.Evicted() || c.parts != 3 {
		t.Errorf("removed: abandoned %v, waiting %v, paused %v; %d partitions", abandoned.Evicted(), waiting.Evicted(), paused.Evicted(), c.parts)
	}
}
