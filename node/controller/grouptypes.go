package controller

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/node/internal/tagged"
	"seedlog/node/meta"
)

// onlyListed returns an error message if an update raises share.version or streams.version while some broker
// does not implement those group types, and "" otherwise. The usual check of supported levels is not enough,
// because a broker's registration may list a level that the broker does not implement. The last two arguments
// are the current and the requested level.
func (s *State) onlyListed(feature string, now, next int16) string {
	if next > now && (feature == meta.ShareVersionFeature || feature == meta.StreamsVersionFeature) {
		if id, found := s.image.BrokerWithoutGroupTypes(); found {
			return "Broker " + decimal(id) + " does not support this feature."
		}
	}
	return ""
}

// lacksGroupTypes reports whether share or streams groups are in use, but a broker with these features does
// not implement them. Registering such a broker would disable those groups.
func (s *State) lacksGroupTypes(features meta.Levels) bool {
	shares := s.image.ShareGroupsEnabled() && s.image.Topic(meta.ShareStateTopic) != nil
	streams := s.image.StreamsGroupsEnabled() && s.image.StreamsGroupsUsed()
	return !features.ServesGroupTypes() && (shares || streams)
}

// withStreamsUse makes the metadata remember that streams groups are in use. If the broker heartbeat r is the
// first to report such a group, it adds meta.StreamsUsedRecord to d's records.
func (s *State) withStreamsUse(d Decision, r *kmsg.BrokerHeartbeatRequest) Decision {
	if tagged.StreamsUsed.In(&r.UnknownTags) && !s.image.StreamsGroupsUsed() {
		d.Records = append(d.Records, meta.StreamsUsedRecord())
	}
	return d
}
