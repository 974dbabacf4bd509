package config

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// groupSettingDefs are the settings that can be overridden per group, sorted by name.
var groupSettingDefs = newGroupSettingDefs()

func newGroupSettingDefs() []*Def {
	defs := []*Def{
		inherited("consumer.assignor.offload.enable"),
		def("errors.deadletterqueue.copy.record.enable", Boolean, "false", "Whether a dead letter of a share group holds the record's key and value."),
		def("errors.deadletterqueue.topic.name", String, "", "The dead-letter topic of a share group; empty for none.").checkedBy(notInternalTopic),
		inherited("share.assignor.offload.enable"),
		def("share.auto.offset.reset", String, "latest", "Where a share group starts: earliest, latest or by_duration:PnDTnHnMn.nS.").
			checkedBy(checkOffsetReset),
		inherited("share.delivery.count.limit").atLeast(2),
		def("share.isolation.level", String, "read_uncommitted", "With read_committed, a share group skips aborted records.").
			in("read_committed", "read_uncommitted"),
		inherited("share.partition.max.record.locks").atLeast(100),
		inherited("share.record.lock.duration.ms").atLeast(1000),
		def("share.renew.acknowledge.enable", Boolean, "true", "Whether the members of a share group may renew their locks."),
		inherited("streams.acceptable.recovery.lag"),
		def("streams.assignor.name", String, "sticky", "The task assignor of a streams group.").in("sticky").from("group.streams.assignors"),
		inherited("streams.assignor.offload.enable"),
		inherited("streams.initial.rebalance.delay.ms"),
		inherited("streams.num.standby.replicas"),
		inherited("streams.num.warmup.replicas"),
		inherited("streams.rack.aware.assignment.tags").checkedBy(distinctTags),
		inherited("streams.task.offset.interval.ms"),
	}
	for _, typ := range []string{"consumer", "share", "streams"} {
		for _, f := range timeFields(typ, nil, nil, nil) {
			defs = append(defs, inherited(f.name))
		}
	}
	slices.SortFunc(defs, func(a, b *Def) int { return cmp.Compare(a.Name, b.Name) })
	return defs
}

// inherited derives a group setting from the broker setting group.NAME, which supplies its default.
func inherited(name string) *Def {
	d := *brokerByName["group."+name]
	d.Name = name
	d.synonyms = nil
	return d.from("group." + name)
}

func notInternalTopic(_, value string) string {
	if strings.HasPrefix(value, "__") {
		return "The name must not start with __"
	}
	return ""
}

// GroupDef returns the definition of a group setting, or nil.
func GroupDef(name string) *Def {
	i, ok := slices.BinarySearchFunc(groupSettingDefs, name, func(d *Def, name string) int { return cmp.Compare(d.Name, name) })
	if !ok {
		return nil
	}
	return groupSettingDefs[i]
}

// CheckGroup validates a group's overrides. It returns an error if one is unknown, invalid or outside the
// broker's bounds, or if they contradict each other.
func (c *Config) CheckGroup(overrides map[string]string) error {
	for _, name := range sortedKeys(overrides) {
		d := GroupDef(name)
		if d == nil {
			return fmt.Errorf("unknown group config name: %s", name)
		}
		if err := d.Check(overrides[name]); err != nil {
			return err
		}
	}
	share := c.ShareGroups
	streams := c.StreamsGroups
	return cmp.Or(c.ConsumerGroups.Check(overrides), share.fields().check(share.bounds, overrides), streams.fields().check(streams.bounds, overrides))
}

// DescribeGroup lists the settings of a group that has the given overrides, sorted by name.
func (c *Config) DescribeGroup(overrides map[string]string) (out []Entry) {
	for _, d := range groupSettingDefs {
		e := Entry{Name: d.Name, Type: d.Type, Doc: d.documentation()}
		if v, ok := overrides[d.Name]; ok {
			e.Synonyms = []Synonym{{Name: d.Name, Value: v, Source: SourceGroup}}
		} else if d.Internal {
			continue
		}
		e.Synonyms = append(e.Synonyms, c.layers(d.synonyms)...)
		if len(d.synonyms) == 0 {
			e.Synonyms = append(e.Synonyms, Synonym{Name: d.Name, Value: d.Default, Source: SourceDefault})
		}
		e.Value = e.Synonyms[0].Value
		e.Source = e.Synonyms[0].Source
		out = append(out, e)
	}
	return out
}
