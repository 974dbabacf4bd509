package meta

import "iter"

// TopicSet is the set of an image's topic names. The zero value is empty.
type TopicSet struct{ chunks []chunk[string, *Topic] }

// TopicSet returns the names of the image's topics, without copying them.
func (i *Image) TopicSet() TopicSet { return TopicSet{i.byName.chunks} }

// Since yields in order each name that only one of the two sets has, with true if that is s. It skips the
// chunks that their images share, so it does not visit every topic.
func (s TopicSet) Since(old TopicSet) iter.Seq2[string, bool] {
	return func(yield func(string, bool) bool) {
		was := topicCursor{rest: old.chunks}
		is := topicCursor{rest: s.chunks}
		was.fill()
		for ; is.fill() || len(was.chunk) > 0; was.fill() {
			switch a, b := was.chunk, is.chunk; {
			case len(a) > 0 && len(a) == len(b) && &a[0] == &b[0]:
				was.chunk = nil
				is.chunk = nil
			case len(b) == 0 || (len(a) > 0 && a[0].key < b[0].key):
				was.chunk = a[1:]
				if !yield(a[0].key, false) {
					return
				}
			case len(a) == 0 || b[0].key < a[0].key:
				is.chunk = b[1:]
				if !yield(b[0].key, true) {
					return
				}
			default:
				was.chunk = a[1:]
				is.chunk = b[1:]
			}
		}
	}
}

type topicCursor struct {
	chunk []entry[string, *Topic] // the unread entries of the current chunk
	rest  []chunk[string, *Topic]
}

// fill moves to the next chunk if the current one is used up, and reports whether an entry is left.
func (c *topicCursor) fill() bool {
	if len(c.chunk) == 0 && len(c.rest) > 0 {
		c.chunk = c.rest[0].entries
		c.rest = c.rest[1:]
	}
	return len(c.chunk) > 0
}
