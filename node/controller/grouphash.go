package controller

import "seedlog/node/meta"

// keepGroupHash adds a record to d that persists meta.Image.LegacyGroupHash, if needed. Seedlog's first
// release maps groups to partitions of __consumer_offsets with a different hash than Kafka. Until the record
// exists, the only sign that this hash is in use is the registration of a node that runs that release, and d
// may replace or remove the last such registration.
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
