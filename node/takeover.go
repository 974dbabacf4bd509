package node

import (
	"fmt"

	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/node/config"
	"seedlog/node/event"
	"seedlog/node/meta"
	"seedlog/node/quorum"
)

// InspectTakeover checks a node whose directories Seedlog is taking over from Kafka. For each dynamic setting
// that Kafka applies and Seedlog does not, it appends an error to in.Obstacles. It adds nothing once Seedlog
// has registered the node, because the fixes that those errors suggest need a running Kafka.
func InspectTakeover(_ *task.T, _ disk.Disk, in *quorum.Inspection, nodeID int32, _ []string) error {
	if !in.Image.RegisteredByKafka(nodeID) {
		return nil
	}
	for resource, set := range in.Image.Configs() {
		in.Obstacles = append(in.Obstacles, refusedSettings(resource, set)...)
	}
	return nil
}

// refusedSettings lists the dynamic settings of a resource whose values Seedlog does not apply.
func refusedSettings(r meta.ConfigResource, set meta.Config) (list []error) {
	for _, e := range set {
		var def *config.Def
		var owner string
		switch {
		case r.Type == meta.TopicResource && e.Name != "remote.storage.enable": // skip remote.storage.enable, because Image.Obstacles already reports it
			def = config.TopicDef(e.Name)
			owner = "topic " + r.Name
		case r.Type == meta.BrokerResource && r.Name == "":
			def = config.BrokerDef(e.Name)
			owner = "all brokers"
		case r.Type == meta.BrokerResource:
			def = config.BrokerDef(e.Name)
			owner = "broker " + r.Name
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

// warnOfRefusedSettings logs the dynamic settings in d that Seedlog does not apply. Another controller, such
// as Kafka's, may have accepted them.
func warnOfRefusedSettings(events event.Sink, d *meta.Delta) {
	for _, r := range d.Configs {
		for _, err := range refusedSettings(r, d.To.Config(r.Type, r.Name)) {
			events.Emit(settingNotApplied{err})
		}
	}
}

type settingNotApplied struct{ err error }

func (settingNotApplied) Name() string             { return "setting-not-applied" }
func (settingNotApplied) Level() event.Level       { return event.Warn }
func (e settingNotApplied) Fields(f *event.Fields) { f.Err(e.err) }
