package controller

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/node/meta"
)

// configDecision returns the decision for a configuration request. It adds the ELR changes and elections that
// the new settings cause.
func (s *State) configDecision(records []meta.Record, validateOnly bool, resp kmsg.Response, in Input) Decision {
	if validateOnly || len(records) == 0 {
		return Decision{Response: resp}
	}
	next := s.after(records)
	elr := s.elrEnabled() && sets(records, minISRName)
	if elr {
		s.minISRSetAt = in.NextOffset + int64(len(records)) - 1
	}
	unclean := sets(records, uncleanElectionName)
	if elr || unclean {
		records = append(records, next.applySettings(elr, unclean)...)
	}
	return Decision{Records: records, Response: resp}
}

func sets(records []meta.Record, name string) bool {
	return slices.ContainsFunc(records, func(r meta.Record) bool { return r.Body.(*meta.ConfigRecord).Name == name })
}

// applySettings returns the partition changes that follow from new settings. If elr is true, it reconsiders
// the partitions with an ELR, which they may no longer need. If unclean is true, it reconsiders the leaderless
// partitions, which may now get an unclean election.
func (s *State) applySettings(elr, unclean bool) []meta.Record {
	var out []meta.Record
	for t := range s.image.Topics() {
		for id, p := range t.Partitions {
			mayDropELR := elr && len(p.ELR) > 0
			mayElect := unclean && p.Leader < 0
			if mayDropELR || mayElect {
				out = s.appendChange(out, s.newChange(t, int32(id)))
			}
		}
	}
	return out
}
