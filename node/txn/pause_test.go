package txn

import "testing"

func TestAPausePostponesTheDecisionAndTheCompletionOfACommit(t *testing.T) {
	h, p := newHost(t, 0), Producer{7, 0}
	h.run(h.shard.Handle(1, add(p), h.now))
	h.do(Pause{1, 50}, []Markers(nil))
	h.do(end(p, true, NoProducerID))
	h.do(Resume{1}, true, granted(7, 1))

	committing := []Markers{{id, Producer{7, 1}, true, Version2, orders}}
	h.do(Pause{2, 50}, committing)
	h.do(MarkersWritten{id})
	h.do(Pause{3, 50}, committing)
	h.do(Resume{2}, false)
	h.do(Resume{3}, true)
	h.do(Pause{4, 50}, []Markers(nil))
}

func TestAPauseEndsAtItsDeadline(t *testing.T) {
	h, p := newHost(t, 0), Producer{7, 0}
	h.run(h.shard.Handle(1, add(p), h.now))
	h.do(Pause{1, 50}, []Markers(nil))
	h.expect(h.timer.Sub(h.now.Mono).Milliseconds(), int64(50))
	h.do(end(p, true, NoProducerID))
	h.do(Expired{pauseTimer}, granted(7, 1))
	h.do(Resume{1}, false)
}
