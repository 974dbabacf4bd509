package txn

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
)

func endInVersion1(p Producer, commit bool) End { return End{id, p, commit, false, NoProducerID} }

func TestACommitCanBeRepeatedInVersion1(t *testing.T) {
	for p, successor := range map[Producer]Result{{7, 0}: granted(7, 1), {7, 32765}: granted(7, 32766), {7, 32766}: granted(8, 0)} {
		h := newHost(t, p.Epoch)
		h.do(add(p), Result{})
		h.do(end(p, true, 8), successor)
		complete := func() { h.do(MarkersWritten{id}) }
		for _, step := range []func(){func() {}, h.failOver, complete, h.failOver} {
			step()
			stored := h.last
			h.do(endInVersion1(p, true), Result{Producer: p})
			h.expect(h.last, stored)
		}
		h.do(add(successor.Producer), Result{})
	}
}

func TestARepeatedCommitIsRefusedWithoutProof(t *testing.T) {
	p, next := Producer{7, 4}, Producer{7, 5}
	finish := func(p Producer, commit bool) func(*host) {
		return func(h *host) {
			h.do(end(p, commit, NoProducerID), granted(7, p.Epoch+1))
			h.do(MarkersWritten{id})
		}
	}
	timeOut := func(h *host) {
		h.wait(1000)
		h.do(MarkersWritten{id})
	}
	restart := func(h *host) { h.do(Init{id, 1000, nobody, NoProducerID}, granted(7, 6)) }
	resume := func(h *host) { h.do(Init{id, 1000, p, NoProducerID}, granted(7, 5)) }
	openNext := func(h *host) { h.do(add(next), Result{}) }
	commitNextInVersion1 := func(h *host) {
		h.do(endInVersion1(next, true), granted(7, 5))
		h.do(MarkersWritten{id})
	}

	for name, steps := range map[string][]func(*host){
		"aborted":                              {finish(p, false)},
		"timed out":                            {timeOut},
		"timed out, then resumed":              {timeOut, resume},
		"timed out, then an open transaction":  {timeOut, openNext},
		"timed out, then a commit":             {timeOut, openNext, finish(next, true)},
		"timed out, then a commit (version 1)": {timeOut, openNext, commitNextInVersion1},
		"committed, then a new producer":       {finish(p, true), restart},
		"committed, then an open transaction":  {finish(p, true), openNext},
		"committed, then another commit":       {finish(p, true), openNext, finish(next, true)},
	} {
		t.Run(name, func(t *testing.T) {
			h := newHost(t, p.Epoch)
			h.do(add(p), Result{})
			for _, step := range steps {
				step(h)
			}
			h.do(endInVersion1(p, true), Failed(kerr.ProducerFenced.Code))
			h.failOver()
			h.do(endInVersion1(p, true), Failed(kerr.ProducerFenced.Code))
		})
	}
}

func TestACommitProvesNoOtherRequest(t *testing.T) {
	h := newHost(t, 4)
	h.do(add(Producer{7, 4}), Result{})
	h.do(end(Producer{7, 4}, true, NoProducerID), granted(7, 5))
	h.do(MarkersWritten{id})
	h.do(endInVersion1(Producer{7, 4}, false), Failed(kerr.ProducerFenced.Code))
	h.do(endInVersion1(Producer{7, 3}, true), Failed(kerr.ProducerFenced.Code))
	h.do(endInVersion1(Producer{6, 4}, true), Failed(kerr.InvalidProducerIDMapping.Code))
	h.wait(60_000) // the transactional id expires
	h.do(endInVersion1(Producer{7, 4}, true), Failed(kerr.InvalidProducerIDMapping.Code))
}

func TestANewProducerIDDoesNotProveTheCommitOfTheOldOne(t *testing.T) {
	old, next := Producer{7, 32766}, Producer{8, 0}
	h := newHost(t, old.Epoch)
	h.do(add(old), Result{})
	h.wait(1000)
	h.do(endInVersion1(old, true))
	h.do(MarkersWritten{id}, Failed(kerr.ProducerFenced.Code))
	h.do(end(old, false, 8), granted(8, 0))
	h.do(endInVersion1(old, true), Failed(kerr.InvalidProducerIDMapping.Code))
	h.do(add(next), Result{})
	h.do(endInVersion1(next, true), granted(8, 0))
	h.do(MarkersWritten{id})
	h.do(endInVersion1(old, true), Failed(kerr.InvalidProducerIDMapping.Code))
}
