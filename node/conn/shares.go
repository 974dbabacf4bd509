package conn

// chargeKind says on what terms the memory for a request frame's buffer was granted.
type chargeKind uint8

const (
	// An earned buffer is large enough for the whole frame, and was granted only after a fixed fraction of the
	// frame had arrived.
	earned chargeKind = iota
	// A growing buffer fits only the start of the frame, which will need a larger one.
	growing
	// An advanced buffer fits the whole frame, and was granted before the bytes arrived.
	advanced
	// An overflowing buffer fits the whole frame, and does not count against the limit.
	overflowing
)

// charge records the memory that one buffer takes, and the client that it counts against.
type charge struct {
	owner string // the client's principal, or its host if it is anonymous
	kind  chargeKind
	bytes int64
}

// usage is a sum of charges.
type usage struct{ total, growing, advanced int64 }

func (u usage) plus(c charge, sign int64) usage {
	u.total += sign * c.bytes
	switch c.kind {
	case growing:
		u.growing += sign * c.bytes
	case advanced:
		u.advanced += sign * c.bytes
	}
	return u
}

// shares divides a memory limit among owners. An owner is a principal, or the host of an anonymous client.
//
// Let held be the bytes that an owner holds, and free the bytes that nobody holds. The owner may take n more
// if
//
//	held + 2*n <= 3 * (free - n)
//
// So a sole owner gets at most three quarters of the limit, and no owner can take all that is left. Counting n
// twice bounds what one connection can take, and leaves room for the owner's smaller frames.
//
// A buffer whose chargeKind is "growing" or "advanced" must satisfy the formula a second time, counting only
// buffers of its kind against half of the limit. Neither kind can then take the memory that frames need to
// complete.
type shares struct {
	limit  int64
	used   usage
	owners map[string]usage
}

const shareOfFree = 3

func newShares(limit int64) shares {
	return shares{limit: min(limit, 1<<60), owners: map[string]usage{}}
}

// fits reports whether an owner may take n more bytes, given how many bytes it already holds and how many are
// free. See [shares] for the formula.
func fits(held, n, free int64) bool { return held+2*n <= shareOfFree*(free-n) }

func (s *shares) allows(used, held usage, c charge) bool {
	switch {
	case c.kind == growing && !fits(held.growing, c.bytes, s.limit/2-used.growing):
		return false
	case c.kind == advanced && !fits(held.advanced, c.bytes, s.limit/2-used.advanced):
		return false
	}
	return fits(held.total, c.bytes, s.limit-used.total)
}

// canEverHold reports whether c would fit if nothing else were held.
func (s *shares) canEverHold(c charge) bool { return s.allows(usage{}, usage{}, c) }

// exchange replaces the charge old, which may be zero, with the charge next, and reports whether there was
// room to do so. Both charges must have the same owner.
func (s *shares) exchange(old, next charge) bool {
	used := s.used.plus(old, -1)
	held := s.owners[next.owner].plus(old, -1)
	if !s.allows(used, held, next) {
		return false
	}
	s.used = used.plus(next, 1)
	s.owners[next.owner] = held.plus(next, 1)
	return true
}

// markEarned changes the kind of c to earned, once its frame is no longer being read, and returns the new charge.
func (s *shares) markEarned(c charge) charge {
	next := charge{c.owner, earned, c.bytes}
	s.used = s.used.plus(c, -1).plus(next, 1)
	s.owners[c.owner] = s.owners[c.owner].plus(c, -1).plus(next, 1)
	return next
}

func (s *shares) remove(c charge) {
	s.used = s.used.plus(c, -1)
	if held := s.owners[c.owner].plus(c, -1); held.total > 0 {
		s.owners[c.owner] = held
	} else {
		delete(s.owners, c.owner)
	}
}

func (s *shares) heldBy(owner string) int64 { return s.owners[owner].total }
