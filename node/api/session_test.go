package api

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"seedlog/clock"
	"seedlog/clock/live"
)

func newCache(slots int) *sessionCache {
	c := new(sessionCache)
	c.init(live.New(live.Options{}), rand.New(rand.NewPCG(1, 2)), slots)
	return c
}

// asks returns a request for the first n partitions of a topic.
func asks(topic string, n int) *fetchRequest {
	q := new(fetchRequest)
	for i := range n {
		q.parts = append(q.parts, fetchPart{fetchKey: fetchKey{name: []byte(topic), index: int32(i)}, offset: 10, maxBytes: 100})
	}
	return q
}

// begun creates a session of n partitions and releases it.
func begun(t *testing.T, c *sessionCache, n int, now clock.Instant) *fetchSession {
	t.Helper()
	s := c.begin(n, false, "a", now)
	if s == nil {
		t.Fatal("no room for a session")
	}
	s.update(asks("orders", n))
	c.release(s)
	return s
}

func TestASessionsEpochMovesOnWithEachRequest(t *testing.T) {
	c := newCache(10)
	s := begun(t, c, 3, 0)
	for epoch := int32(1); epoch < 5; epoch++ {
		got, stale := c.resume(s.id, epoch, 0)
		if got != s || stale {
			t.Fatalf("epoch %d: session %v, stale %t", epoch, got, stale)
		}
		if _, stale := c.resume(s.id, epoch+1, 0); !stale {
			t.Fatal("two requests of one session are served at once")
		}
		c.release(s)
	}
	if _, stale := c.resume(s.id, 2, 0); !stale {
		t.Error("an old epoch is accepted")
	}
	if got, stale := c.resume(s.id+1, 1, 0); got != nil || stale {
		t.Error("an unknown session is found")
	}
}

func TestSessionEpochsWrapToOne(t *testing.T) {
	for e, want := range map[int32]int32{0: 1, 1: 2, 1<<31 - 1: 1, -1: -1} {
		if got := nextSessionEpoch(e); got != want {
			t.Errorf("after %d comes %d, want %d", e, got, want)
		}
	}
}

func TestASessionTakesChangesAndForgets(t *testing.T) {
	c := newCache(10)
	s := begun(t, c, 3, 0)
	q := &fetchRequest{
		parts:     []fetchPart{{fetchKey: fetchKey{name: []byte("orders"), index: 1}, offset: 99}, {fetchKey: fetchKey{name: []byte("events"), index: 0}}},
		forgotten: []fetchKey{{name: []byte("orders"), index: 0}, {name: []byte("nothing"), index: 5}},
	}
	s.update(q)
	q.parts[0].name[0] = 'X' // simulate reuse of the frame
	if len(s.parts) != 3 || len(s.index) != 3 {
		t.Fatalf("%d partitions, %d indexed", len(s.parts), len(s.index))
	}
	for i, want := range []struct {
		topic  string
		index  int32
		offset int64
	}{{"orders", 1, 99}, {"orders", 2, 10}, {"events", 0, 0}} {
		if p := s.activate(sessionView{}, 0)[i]; p.key.topic != want.topic || p.key.index != want.index || p.asked.offset != want.offset {
			t.Errorf("partition %d is %+v, want %+v", i, p, want)
		}
	}
}

func TestASessionThatForgetsEverythingIsOver(t *testing.T) {
	c := newCache(10)
	s := begun(t, c, 1, 0)
	if got, _ := c.resume(s.id, 1, 0); got != s {
		t.Fatal("no session")
	}
	s.update(&fetchRequest{forgotten: []fetchKey{{name: []byte("orders"), index: 0}}})
	c.release(s)
	if got, _ := c.resume(s.id, 2, 0); got != nil {
		t.Error("an empty session lives on")
	}
	if c.parts != 0 || len(c.list) != 0 {
		t.Errorf("%d partitions in %d sessions left", c.parts, len(c.list))
	}
}

func TestAPartitionIsReportedWhenSomethingChanged(t *testing.T) {
	p := &sessionPart{hw: -1, logStart: -1}
	steps := []struct {
		what string
		r    fetchResult
		want bool
	}{
		{"the first answer", fetchResult{hw: 5}, true},
		{"the same again", fetchResult{hw: 5}, false},
		{"a new high watermark", fetchResult{hw: 6}, true},
		{"a new log start", fetchResult{hw: 6, logStart: 2}, true},
		{"an error", fetchResult{hw: -1, logStart: -1, code: 6}, true},
		{"the same error", fetchResult{hw: -1, logStart: -1, code: 6}, true},
		{"recovery", fetchResult{hw: 6, logStart: 2}, true},
		{"nothing", fetchResult{hw: 6, logStart: 2}, false},
		{"a diverging epoch", fetchResult{hw: 6, logStart: 2, diverges: true}, true},
		{"the same, of which nothing was taken", fetchResult{hw: 6, logStart: 2}, true},
		{"nothing more", fetchResult{hw: 6, logStart: 2}, false},
	}
	for _, s := range steps {
		if got := p.changed(&s.r); got != s.want {
			t.Errorf("%s: reported %t", s.what, got)
		}
	}
	r := fetchResult{hw: 6, logStart: 2}
	r.data.Size = 1
	if !p.changed(&r) {
		t.Error("data is not reported")
	}
}

// A follower that moves to a new leader epoch has discarded the response that was in flight.
func TestAnotherEpochIsToldAnew(t *testing.T) {
	c := newCache(10)
	s := begun(t, c, 1, 0)
	ask := func(epoch int32) {
		q := asks("orders", 1)
		q.parts[0].currentEpoch = epoch
		s.update(q)
	}
	told := func() bool { return s.parts[0].changed(&fetchResult{hw: 5}) }
	ask(3)
	if !told() || told() {
		t.Error("the high watermark is not told once")
	}
	ask(3)
	if told() {
		t.Error("it is told again in the same epoch")
	}
	ask(4)
	if !told() {
		t.Error("it is not told in the next epoch")
	}
}

func TestPartitionsWithDataGoToTheEnd(t *testing.T) {
	c := newCache(10)
	s := begun(t, c, 4, 0)
	s.moveToEnd(s.parts[0])
	s.moveToEnd(s.parts[2])
	wantActive(t, s, sessionView{}, 1, 3, 0, 2)
}

// wantActive serves one request and checks which partitions it reads. All but partition 3 are idle afterwards.
func wantActive(t *testing.T, s *fetchSession, view sessionView, want ...int32) {
	t.Helper()
	var got []int32
	var targets []fetchTarget
	for _, p := range s.activate(view, 0) {
		got = append(got, p.key.index)
		targets = append(targets, fetchTarget{memo: p, idle: p.key.index != 3})
	}
	s.finish(targets)
	if !slices.Equal(got, want) {
		t.Errorf("the request reads partitions %v, want %v", got, want)
	}
}

func TestSessionReadsOnlyActivePartitions(t *testing.T) {
	s := begun(t, newCache(10), 4, 0)
	wantActive(t, s, sessionView{}, 0, 1, 2, 3)
	wantActive(t, s, sessionView{}, 3)
	if s.parts[2].Changed() {
		t.Error("a marked partition stays subscribed between requests")
	}
	s.update(asks("orders", 1))
	wantActive(t, s, sessionView{}, 0, 2, 3)
	wantActive(t, s, sessionView{readCommitted: true}, 0, 1, 2, 3)
	s.remove(s.parts[3])
	wantActive(t, s, sessionView{readCommitted: true})
}

func TestAFullCacheEvictsTheStaleThenTheSmaller(t *testing.T) {
	at := func(s int) clock.Instant { return clock.Instant(time.Duration(s) * time.Second) }
	c := newCache(2)
	small, large := begun(t, c, 1, at(0)), begun(t, c, 5, at(0))
	if c.begin(9, false, "a", at(60)) != nil {
		t.Error("a young session was evicted")
	}
	if got, _ := c.resume(small.id, 1, at(120)); got == nil {
		t.Fatal("no session")
	}
	c.release(small)
	fresh := c.begin(2, false, "a", at(121)) // large was idle for longer than two minutes
	if fresh == nil || !large.evicted || small.evicted {
		t.Fatalf("evicted large %t, small %t", large.evicted, small.evicted)
	}
	fresh.update(asks("events", 2))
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
	begun(t, c, 2*sessionPartitions-1, 0)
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
	parked := c.begin(1, false, "a", 0) // its request has not ended
	follower := c.begin(1, true, "a", 0)
	if follower == nil || !parked.ends() || !parked.expect(nil, 1) {
		t.Fatalf("the follower's session is %v; the consumer's request ends: %t", follower, parked.ends())
	}
	c.release(parked)
	if c.begin(1, false, "b", 0) != nil || c.begin(1, true, "b", 0) != nil || c.parts != 1 {
		t.Errorf("the follower's session gave way, or %d partitions are counted", c.parts)
	}
}

func TestAnOwnerKeepsOnlyHalfOfAContendedCache(t *testing.T) {
	c := newCache(10)
	for range 10 {
		begun(t, c, 1, 0)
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
	c, stale := newCache(1), clock.Instant(millis(sessionIdleMs))
	begun(t, c, 1, 0)
	if c.begin(1, false, "a", stale) != nil || c.begin(1, false, "a", stale+1) != nil {
		t.Error("the cache was searched again at once")
	}
	next := begun(t, c, 1, stale.Add(sessionSearchPause))
	now := next.created
	if c.begin(1, false, "a", now) != nil || c.begin(1, true, "a", now) == nil {
		t.Error("a follower was refused because a consumer was")
	}
}
