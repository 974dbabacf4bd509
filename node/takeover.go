package node

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kbin"

	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/node/config"
	"seedlog/node/event"
	"seedlog/node/meta"
	"seedlog/node/quorum"
	"seedlog/storage"
	"seedlog/storage/record"
)

// InspectTakeover adds to in.Obstacles what Kafka served from the log directories of a node and
// Seedlog would not. It only reads. It adds nothing once Seedlog has registered the node, because
// the remedies need Kafka.
func InspectTakeover(t *task.T, d disk.Disk, in *quorum.Inspection, nodeID int32, dirs []string) error {
	if !in.Image.RegisteredByKafka(nodeID) {
		return nil
	}
	for resource, set := range in.Image.Configs() {
		in.Obstacles = append(in.Obstacles, refusedSettings(resource, set)...)
	}
	if n := in.Image.NumDelegationTokens(); n > 0 {
		in.Obstacles = append(in.Obstacles, fmt.Errorf("the metadata contains delegation tokens (%d), which are not supported: move their clients to SCRAM and run kafka-delegation-tokens --expire", n))
	}
	offsets := in.Image.Topic(meta.OffsetsTopic)
	if offsets == nil {
		return nil
	}
	for _, dir := range dirs {
		for p := range offsets.Partitions {
			path := fmt.Sprintf("%s/%s-%d", dir, meta.OffsetsTopic, p)
			groups, err := unsupportedGroups(t, d, path)
			if err != nil {
				return fmt.Errorf("%s: %w", path, err)
			}
			in.Obstacles = append(in.Obstacles, groups...)
		}
	}
	return nil
}

// refusedSettings lists the dynamic settings of a resource whose values Seedlog does not apply.
func refusedSettings(r meta.ConfigResource, set meta.Config) (list []error) {
	for _, e := range set {
		var def *config.Def
		var owner string
		switch {
		case r.Type == meta.TopicResource && e.Name != "remote.storage.enable": // see Image.Obstacles
			def, owner = config.TopicDef(e.Name), "topic "+r.Name
		case r.Type == meta.BrokerResource && r.Name == "":
			def, owner = config.BrokerDef(e.Name), "all brokers"
		case r.Type == meta.BrokerResource:
			def, owner = config.BrokerDef(e.Name), "broker "+r.Name
		}
		if def == nil || def.Status == config.NoEffect {
			continue
		}
		err := def.Check(e.Value)
		if r.Type == meta.BrokerResource {
			err = config.CheckDynamicBroker(e.Name, e.Value)
		}
		if err != nil {
			list = append(list, fmt.Errorf("dynamic setting of %s: %w (kafka-configs --alter --delete-config %s)", owner, err, e.Name))
		}
	}
	return list
}

// warnOfRefusedSettings logs the refused values that another controller, such as Kafka's, accepted.
func (l *life) warnOfRefusedSettings(d *meta.Delta) {
	if l.h.Events == nil {
		return
	}
	for _, r := range d.Configs {
		for _, err := range refusedSettings(r, d.To.Config(r.Type, r.Name)) {
			l.h.Events.Emit(settingNotApplied{err})
		}
	}
}

type settingNotApplied struct{ err error }

func (settingNotApplied) Name() string             { return "setting-not-applied" }
func (settingNotApplied) Level() event.Level       { return event.Warn }
func (e settingNotApplied) Fields(f *event.Fields) { f.Err(e.err) }

// Types of keys in __consumer_offsets. Each is followed by the group id.
const (
	shareGroupMetadataKey   = 11
	streamsGroupMetadataKey = 17
)

// groupBatchMaxBytes bounds a decompressed batch of __consumer_offsets.
const groupBatchMaxBytes = 256 << 20

// unsupportedGroups lists the share and streams groups in a partition of __consumer_offsets.
func unsupportedGroups(t *task.T, d disk.Disk, path string) (list []error, err error) {
	if _, err := d.ReadDir(t, path); errors.Is(err, disk.ErrNotExist) {
		return nil, nil
	}
	live := map[string]error{} // by record key
	var malformed error
	err = storage.ScanLog(t, d, path, 0, func(h *record.Header, batch []byte) bool {
		if h.IsControl() {
			return true
		}
		it := record.NewRecords(batch, nil, groupBatchMaxBytes)
		defer it.Close()
		for it.Next() {
			r := it.Record()
			key := kbin.Reader{Src: r.Key}
			switch kind := key.Int16(); {
			case r.Value == nil:
				delete(live, string(r.Key))
			case kind == shareGroupMetadataKey:
				live[string(r.Key)] = fmt.Errorf("share group %q is not supported: move its clients to a consumer group and run kafka-share-groups --delete", key.String())
			case kind == streamsGroupMetadataKey:
				live[string(r.Key)] = fmt.Errorf("streams group %q is not supported: restart the application with group.protocol=classic, or run kafka-streams-groups --delete", key.String())
			}
		}
		malformed = it.Err()
		return malformed == nil
	})
	for _, key := range slices.Sorted(maps.Keys(live)) {
		list = append(list, live[key])
	}
	return list, errors.Join(err, malformed)
}
