package controller

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"seedlog/node/config"
	"seedlog/node/meta"
)

// cordoned reports whether all of b's log directories are closed to new replicas (KIP-1066). Kafka learns that
// only from the broker's heartbeats. Here a dynamic cordoned.log.dirs=* also counts, so it applies at once, at
// every metadata.version, and to a broker that is down.
func cordoned(image *meta.Image, b *meta.Broker) bool {
	set, _ := image.Config(meta.BrokerResource, decimal(int64(b.ID))).Get(config.CordonedLogDirs)
	if strings.TrimSpace(set) == config.CordonAll {
		return true
	}
	return len(b.CordonedLogDirs) > 0 && image.MetadataVersion() >= meta.MetadataVersion43IV0 && containsDirs(b.CordonedLogDirs, b.LogDirs)
}

// clearCordons returns the records that must precede a downgrade to a metadata.version without cordons. Snapshots at that level
// cannot hold them, so they would otherwise remain only on the nodes that keep running.
func clearCordons(image *meta.Image) (records []meta.Record) {
	level := image.MetadataVersion()
	for b := range image.Brokers() {
		if len(b.CordonedLogDirs) > 0 && level >= meta.MetadataVersion43IV0 {
			change := &meta.BrokerRegistrationChangeRecord{BrokerID: b.ID, BrokerEpoch: b.Epoch, CordonedLogDirs: []meta.UUID{}}
			records = append(records, meta.Record{Version: meta.BrokerRegistrationChangeVersion(level), Body: change})
		}
	}
	return records
}

func checkCordonScope(broker, name string) *apiError {
	if name == config.CordonedLogDirs && broker == "" {
		return failf(kerr.InvalidRequest, "%s can be set only for one broker, not as the default of all.", name)
	}
	return nil
}

// checkUncordoned refuses a manual replica assignment to broker id if all of its log directories are cordoned.
// The broker must be registered.
func checkUncordoned(image *meta.Image, id int32) *apiError {
	if cordoned(image, image.Broker(id)) {
		return failf(kerr.InvalidReplicaAssignment, "Broker %d takes no new replicas, because all of its log directories are cordoned.", id)
	}
	return nil
}

func containsDirs(set, dirs []meta.UUID) bool {
	return !slices.ContainsFunc(dirs, func(d meta.UUID) bool { return !slices.Contains(set, d) })
}
