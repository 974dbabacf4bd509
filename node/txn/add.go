package txn

import "slices"

func (c Add) apply(s *Shard, k Ticket) {
	e := s.ids[c.ID]
	if e != nil && (e.prepared() || s.takeover.blocks(c)) {
		s.awaitMarkers(e, k, c)
		return
	}
	if code := e.checkProducer(c.Producer); code != 0 {
		s.reply(k, Failed(code))
		return
	}
	missing := slices.DeleteFunc(slices.Clone(c.Partitions), e.has)
	switch {
	case c.VerifyOnly:
		r := Result{Missing: map[Partition]bool{}}
		for _, p := range missing {
			r.Missing[p] = true
		}
		s.reply(k, r)
	case e.state == ongoing && len(missing) == 0:
		s.reply(k, Result{Repeated: !c.V2})
	default:
		m := s.transition(e)
		if m.state != ongoing {
			m.state = ongoing
			m.startMs = s.now.UnixMs
		}
		m.partitions = Sorted(append(missing, e.partitions...))
		m.version = protocolVersion(c.V2)
		s.proposeFor(k, c.ID, m, func(*entry) { s.reply(k, Result{}) })
	}
}

// protocolVersion returns the transaction protocol version to store in state records and markers. As in Kafka,
// version 1 is stored as 0.
func protocolVersion(v2 bool) int16 {
	if v2 {
		return Version2
	}
	return 0
}
