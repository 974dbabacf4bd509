package controller

import "seedlog/node/meta"

// keepGroupHash adds a record to d that persists meta.Image.LegacyGroupHash, if needed. Seedlog's first
// release maps groups to partitions of __consumer_offsets with another hash than Kafka. Until that record
// exists, only a registration of that release shows that the hash is in use, and d may replace or remove the
// last one.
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
