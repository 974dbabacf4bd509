package simstore

import "slices"

// Op is a kind of request.
type Op uint8

// The kinds of request.
const (
	OpPut Op = iota
	OpGet
	OpDelete
	OpList
)

func (op Op) String() string { return [...]string{"put", "get", "delete", "list"}[op] }

// Counts holds the numbers of requests sent, whether or not they succeeded.
type Counts struct {
	Puts, Gets, Deletes, Lists int64
	// PutBytes is the number of bytes that Puts sent, and GetBytes the number that Gets requested.
	PutBytes, GetBytes int64
}

// Requests is the number of requests of all kinds.
func (c Counts) Requests() int64 { return c.Puts + c.Gets + c.Deletes + c.Lists }

func (c *Counts) add(op Op, bytes int) {
	switch op {
	case OpPut:
		c.Puts++
		c.PutBytes += int64(bytes)
	case OpGet:
		c.Gets++
		c.GetBytes += int64(bytes)
	case OpDelete:
		c.Deletes++
	case OpList:
		c.Lists++
	}
}

// Counts returns the request counts of the named machine, or the totals of all machines if the name is [All].
func (s *Store) Counts(machine string) Counts { return *s.countsOf(machine) }

func (s *Store) countsOf(machine string) *Counts {
	if s.counts[machine] == nil {
		s.counts[machine] = new(Counts)
	}
	return s.counts[machine]
}

// Change is a write or a deletion that took effect. The slices Old and New must not be modified.
type Change struct {
	// Machine names the machine that sent the request. It is empty for Store.Set and Store.Remove.
	Machine          string
	Key              string
	Old, New         []byte
	Created, Deleted bool
}

// Watch calls fn right after every change, outside any task. fn must not wait.
func (s *Store) Watch(fn func(Change)) { s.watchers = append(s.watchers, fn) }

func (s *Store) changed(c Change) {
	for _, fn := range s.watchers {
		fn(c)
	}
}

// OnCall registers fn to be called in the sender's task whenever a request has been sent. For a List request,
// key is the prefix. fn must not wait.
func (s *Store) OnCall(fn func(machine string, op Op, key string)) { s.onCall = append(s.onCall, fn) }

// Keys returns the sorted keys that begin with prefix.
func (s *Store) Keys(prefix string) []string { return slices.Clone(s.keysAfter(prefix, "")) }

// Object returns an object's bytes, which must not be modified.
func (s *Store) Object(key string) (data []byte, ok bool) {
	o, ok := s.objects[key]
	return o.data, ok
}

// Set writes an object at once, as another program would.
func (s *Store) Set(key string, data []byte) { s.write("", key, slices.Clone(data)) }

// Remove deletes an object at once, as another program would.
func (s *Store) Remove(key string) { s.remove("", key) }

// InFlight is the number of requests that have yet to take effect.
func (s *Store) InFlight() int { return len(s.inFlight) }
