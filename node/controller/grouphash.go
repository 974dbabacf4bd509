package controller

import "seedlog/node/meta"

// keepGroupHash records the use of the legacy group hash when a decision replaces or removes a registration,
// which may have been the last evidence of it.
func (s *State) keepGroupHash(d Decision) Decision {
	if len(d.Records) > 0 {
		d.Records = append(d.Records, s.image.GroupHashRecords()...)
	}
	return d
}

// lacksGroupHash reports whether a node with these features would look for groups in the wrong
// partitions of __consumer_offsets.
func (s *State) lacksGroupHash(features []meta.FeatureRange) bool {
	return meta.OnlyLegacyGroupHash(features) && s.image.Topic(meta.OffsetsTopic) != nil && !s.image.LegacyGroupHash()
}
