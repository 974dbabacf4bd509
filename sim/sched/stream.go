package sched

import (
	"cmp"
	"math"
	"math/bits"
	"math/rand/v2"
	"strings"

	"seedlog/sim/trace"
)

// split derives the two words of a stream's seed from the run's seed and the name.
func split(seed uint64, name string) (uint64, uint64) {
	h := uint64(14695981039346656037)
	for i := 0; i < len(name); i++ {
		h = (h ^ uint64(name[i])) * 1099511628211
	}
	hi, lo := bits.Mul64(seed^0x9e3779b97f4a7c15, h|1)
	return hi ^ h, lo ^ seed
}

// Stream returns the named random stream for a seed. Streams with different names are independent.
func Stream(seed uint64, name string) *rand.Rand { return rand.New(rand.NewPCG(split(seed, name))) }

// streamKind determines when a random stream is reseeded.
type streamKind uint8

const (
	sequential streamKind = iota
	timed                 // reseeded in each Window of simulated time
	noise                 // like timed, but its seed also includes the extra seed "schedule" of StartWindows
)

// source is the rand.Source behind one named random stream of a run. doc.go explains why each part has its own.
type source struct {
	s    *Scheduler
	kind streamKind
	name [2]uint64
	// successor, unless it is zero, replaces name after the stream's first Window. Runtime.Rand uses it to switch
	// from a name that includes the boot count to one that does not.
	successor [2]uint64
	step      uint64
	id        uint64 // the stream's id in the trace, or 0 if its draws are not traced

	pcg        rand.PCG
	epoch, key uint64 // pcg was last seeded with key; key is checked again when keying.epoch differs from epoch
}

func (s *Scheduler) newSource(kind streamKind, name string) *source {
	src := &source{s: s, kind: kind, epoch: s.keying.epoch}
	src.name[0], src.name[1] = split(s.seed, name)
	src.restart()
	return src
}

func (src *source) currentKey() uint64 {
	k := &src.s.keying
	switch src.kind {
	case timed:
		return mix(0, k.window)
	case noise:
		return mix(mix(0, k.window), k.schedule)
	}
	return mix(0, src.step)
}

func (src *source) restart() {
	src.key = src.currentKey()
	src.pcg.Seed(src.name[0]^src.key, src.name[1]^mix(src.key, 0))
}

func (src *source) Uint64() uint64 {
	// A stream is reseeded at its next draw, so a new window costs nothing for unused streams. It restarts only if its
	// own key has changed. Otherwise a sequential stream would repeat its draws in every window.
	if epoch := src.s.keying.epoch; src.epoch != epoch {
		src.epoch = epoch
		if src.key != src.currentKey() {
			src.name = cmp.Or(src.successor, src.name)
			src.restart()
		}
	}

	v := src.pcg.Uint64()
	if src.id != 0 {
		src.s.draws++
		src.s.log.Add(trace.Draw, src.id, v, 0)
	}
	return v
}

// oneIn returns true with probability 1/n, and never if n is 0.
func (src *source) oneIn(n int) bool { return n > 0 && src.Uint64() <= math.MaxUint64/uint64(n) }

// traced returns a new stream whose draws are events of the trace.
func (s *Scheduler) traced(kind streamKind, name string) *source {
	s.streams++
	s.log.AddString(trace.Stream, s.streams, name)
	src := s.newSource(kind, name)
	src.id = s.streams
	return src
}

// Stream returns the named random stream for the run's seed. Its draws are traced. Each call starts at the
// beginning of the stream.
func (s *Scheduler) Stream(name string) *rand.Rand { return rand.New(s.traced(sequential, name)) }

// Stepped is like Stream, for an actor that works in steps. The actor calls the returned function to begin
// each step. The step's draws then depend on its number, and not on how many draws earlier steps made.
func (s *Scheduler) Stepped(name string) (r *rand.Rand, next func()) {
	src := s.traced(sequential, name)
	return rand.New(src), func() {
		src.step++
		src.restart()
	}
}

// Timed is a stream for choices that are made all the time, such as which messages are lost. After
// StartWindows it is reseeded in each [Window], so one draw more or less changes only the rest of
// that window. Asking for a name again returns the same stream.
func (s *Scheduler) Timed(name string) *rand.Rand { return s.shared(timed, name) }

// Noise is like Timed, for draws that cause small differences in timing. These are the only streams that
// depend on the schedule argument of [Scheduler.StartWindows].
func (s *Scheduler) Noise(name string) *rand.Rand { return s.shared(noise, name) }

func (s *Scheduler) shared(kind streamKind, name string) *rand.Rand {
	if s.byName[name] == nil {
		s.byName[name] = rand.New(s.traced(kind, name))
	}
	return s.byName[name]
}

// Rand returns a named random stream for this boot of the machine, reseeded like [Scheduler.Timed]. After the
// stream's first [Window], its draws do not depend on how often the machine has restarted.
func (rt *Runtime) Rand(name string) *rand.Rand {
	src := rt.s.traced(timed, rt.name+"/"+name)
	src.successor[0], src.successor[1] = split(rt.s.seed, rt.machine+"/"+name)
	return rand.New(src)
}

// taskStreams are the scheduler's random streams for one kind of task on one machine. The kind is the task's
// name without its trailing digits. Those digits count connections and the like, so they would change when a
// failing run is replayed with fewer clients or faults.
type taskStreams struct{ picks, disturbances, holds *source }

func (s *Scheduler) streamsOf(machine, task string) *taskStreams {
	key := [2]string{machine, strings.TrimRight(task, "0123456789")}
	if s.byTask[key] == nil {
		name := machine + "/" + key[1]
		s.byTask[key] = &taskStreams{s.newSource(noise, "picks/"+name), s.newSource(noise, "disturbances/"+name), s.newSource(timed, "holds/"+name)}
	}
	return s.byTask[key]
}

// Entropy returns a source of random bytes for identifiers. Each boot of a machine gets different bytes.
func (rt *Runtime) Entropy(name string) func([]byte) {
	r := rt.s.Stream(rt.name + "/" + name)
	return func(p []byte) {
		for len(p) > 0 {
			v := r.Uint64()
			for i := 0; i < 8 && len(p) > 0; i++ {
				p[0] = byte(v)
				p = p[1:]
				v = v >> 8
			}
		}
	}
}
