package group

// readers counts the committed and pending offsets of each topic by group. With it, deleting a
// topic visits only the groups that have read it.
type readers map[string]map[string]int32

func (r readers) add(topic, group string, n int32) {
	if r[topic] == nil {
		r[topic] = map[string]int32{}
	}
	groups := r[topic]
	groups[group] += n
	if groups[group] == 0 {
		delete(groups, group)
	}
	if len(groups) == 0 {
		delete(r, topic)
	}
}

// obsoleteOffset is a committed offset for a deleted topic. The field `at` is the position of the commit's
// record in __consumer_offsets, and tells this commit from a later commit of the same key.
type obsoleteOffset struct {
	key OffsetKey
	at  int64
}

// topicsDeleted queues the offsets of deleted topics for removal, and proposes the first batch of tombstones.
func (s *Shard) topicsDeleted(c TopicsDeleted) {
	gone := map[string]bool{}
	groups := map[string]bool{}
	for _, t := range c.Topics {
		gone[t] = true
		for id := range s.readers[t] { //order: into a map
			groups[id] = true
		}
	}
	for _, id := range sortedKeys(groups) {
		g := s.groups[id]
		for _, k := range s.offsetKeys(g, func(topic string) bool { return gone[topic] }) {
			s.obsolete = append(s.obsolete, obsoleteOffset{k, s.lastWritten(g, k)})
		}
	}
	w := &sweep{}
	s.sweepObsolete(w)
	if w.full() {
		s.setTimer(TimerKey{Kind: TimerRetention}, s.now.Mono)
	}
	s.proposeSweep(w)
}

// sweepObsolete fills the batch with tombstones from the front of s.obsolete. An entry stays in the list until a
// later sweep finds the offset deleted, because the log may reject its tombstone.
func (s *Shard) sweepObsolete(w *sweep) {
	var swept []obsoleteOffset
	n := 0
	for ; n < len(s.obsolete) && !w.full(); n++ {
		d := s.obsolete[n]
		g := s.groups[d.key.Group]
		if g == nil {
			continue
		}
		if at := s.lastWritten(g, d.key); at < 0 || at > d.at {
			continue
		}
		swept = append(swept, d)
		w.offset(d.key)
	}
	s.obsolete = s.obsolete[n-len(swept):]
	copy(s.obsolete, swept)
	if len(s.obsolete) == 0 {
		s.obsolete = nil
	}
}
