package controller

// A schema registry is a client, but only the controller can tell it that its topic has had an earlier life.

import (
	"crypto/sha256"
	"strings"

	"seedlog/node/internal/mirroring/link"
	"seedlog/node/meta"
	"seedlog/node/mirror"
)

// recreatedEpochGap is the distance between leader epochs that a registry takes for a recovery. It then skips IDs.
const recreatedEpochGap = 1000

// holdsSchemas reports whether a topic has a name like that of a registry's topic.
func holdsSchemas(topic string) bool { return strings.Contains(topic, "schemas") }

// nameID returns the ID under which the metadata records that a topic of this name was deleted.
func nameID(topic string) meta.UUID {
	sum := sha256.Sum256([]byte(topic))
	return meta.UUID(sum[:])
}

// epochGap returns how far above the usual one the first leader epoch of a new topic is.
func (s *State) epochGap(topic string) int32 {
	if _, deleted := s.image.TopicDeletedAt(nameID(topic)); deleted {
		return recreatedEpochGap
	}
	return 0
}

// noteForced tells a registry that the promotion of its topic may have lost versions. Any value of the setting does that.
func noteForced(l *link.Link) []meta.Record {
	if holdsSchemas(l.Name) && l.State != mirror.Failed {
		return setMirrorSetting(l, link.FailureSetting, link.Forced)
	}
	return forgetRestart(l)
}
