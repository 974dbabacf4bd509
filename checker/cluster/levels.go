package cluster

import (
	"fmt"
	"strconv"

	"seedlog/checker"
	"seedlog/checker/logfile"
)

// metadataVersion is the feature that limits the versions of metadata records.
const metadataVersion = "metadata.version"

// versions gives, by record type, the lowest metadata.version for each record version from 1 up. Other types
// have only version 0.
var versions = map[uint64][]int16{
	0:  {7, 8, 17, 30}, // RegisterBrokerRecord: versions 1 to 4 add controlled shutdown, migration, directories and cordons
	3:  {17, 23},       // PartitionRecord: version 1 adds directories, version 2 the ELR
	5:  {17, 23},       // PartitionChangeRecord
	17: {7, 17, 30},    // BrokerRegistrationChangeRecord
}

// tooNew returns a message if the given metadata.version level does not allow the version of the record b, or
// else "". A log that has no level yet is being bootstrapped, and is not checked.
func tooNew(b []byte, level int16) string {
	r := &reader{b: b}
	r.uvarint() // skip the frame version
	key := r.uvarint()
	version := r.uvarint()
	if key == 29 && level < 33 {
		return fmt.Sprintf("an UnregisterControllerRecord needs %s 33, but the finalized level is %d", metadataVersion, level)
	}
	if level == 0 || version == 0 {
		return ""
	}
	since := versions[key]
	if version > uint64(len(since)) {
		return fmt.Sprintf("a record of type %d has the unknown version %d", key, version)
	}
	if need := since[version-1]; need > level {
		return fmt.Sprintf("a record of type %d has version %d, which needs %s %d, but the finalized level is %d", key, version, metadataVersion, need, level)
	}
	return ""
}

// checkVersion checks that the currently finalized metadata.version allows the version of the record b.
func (s *State) checkVersion(b []byte, at int64) {
	if s.loading {
		return // this record is from a snapshot, which Quorum.checkVersions checks instead
	}
	if why := tooNew(b, s.features[metadataVersion]); why != "" {
		s.v.Failf(checker.FeatureLevelsFit, "metadata log", "%s (metadata offset %d)", why, at)
	}
}

// checkVersions checks that the metadata.version stored in a snapshot allows the versions of all its records.
func (q *Quorum) checkVersions(where string, batches []logfile.Batch, got *image) {
	level, _ := strconv.ParseInt(got.entries["feature "+metadataVersion], 10, 16)
	for i := range batches {
		records, err := batches[i].Records()
		if err != nil || batches[i].IsControl() {
			continue
		}
		for _, rec := range records {
			if why := tooNew(rec.Value, int16(level)); why != "" {
				q.v.Failf(checker.FeatureLevelsFit, where, "%s", why)
				return
			}
		}
	}
}

// featureRange is the range of levels that a node supports for a feature.
type featureRange struct {
	name     string
	min, max int16
}

// supports reports whether a node with these ranges supports a level. An unlisted feature is supported only at
// level 0.
func supports(spans []featureRange, name string, level int16) bool {
	for _, f := range spans {
		if f.name == name {
			return f.min <= level && level <= f.max
		}
	}
	return level == 0
}

// checkLevels runs after a batch that changed a feature level or registered a broker. Every registered broker
// must support all finalized levels, even if fenced, because it may be unfenced at any time. A controller must
// support the levels that are finalized while it is registered. Levels finalized before it registered are not
// checked here, because the controller verifies those itself.
func (s *State) checkLevels(at int64) {
	for name, level := range s.features { //order: each is judged alone
		for _, b := range s.Brokers {
			if !supports(b.features, name, level) {
				s.v.Failf(checker.FeatureLevelsFit, fmt.Sprintf("broker %d", b.ID), "supports %v, but %s is finalized at %d (metadata offset %d)",
					b.features, name, level, at)
			}
		}
	}
	if s.loading {
		return // a snapshot does not show when each controller registered
	}
	for _, f := range s.finalized {
		for id, spans := range s.controllers { //order: each is judged alone
			if !supports(spans, f.name, f.level) {
				s.v.Failf(checker.FeatureLevelsFit, fmt.Sprintf("controller %d", id), "supports %v, but %s is finalized at %d (metadata offset %d)",
					spans, f.name, f.level, at)
			}
		}
	}
}
