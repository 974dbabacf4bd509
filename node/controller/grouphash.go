package controller

import "seedlog/node/meta"

// keepGroupHash completes a decision that replaces or removes a registration, which may be the
// last evidence that the cluster uses the legacy group hash.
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
