package declared

import (
	"cmp"
	"reflect"
	"slices"
	"strconv"
	"strings"
)

// CreateTopicsVariable is the variable in which other images take a list of topics.
const CreateTopicsVariable = "KAFKA_CREATE_TOPICS"

// AddCreateTopics adds the topics of CreateTopicsVariable, each name:partitions:replicas[:cleanup.policy]. They are
// only created. A topic that f already has keeps that declaration. An empty separator means a comma.
func (f *File) AddCreateTopics(list, separator string) error {
	for entry := range strings.SplitSeq(list, cmp.Or(separator, ",")) {
		entry = strings.TrimSpace(entry)
		if entry == "" {
			continue
		}
		t := Topic{Place: CreateTopicsVariable, OnlyCreate: true}
		parts := append(strings.Split(entry, ":"), "", "")
		partitions, partitionsErr := strconv.ParseInt(parts[1], 10, 32)
		replicas, replicasErr := strconv.ParseInt(parts[2], 10, 16)
		if partitionsErr != nil || replicasErr != nil || replicas < BrokerDefault || replicas == 0 || len(parts) > 6 {
			return t.errorf("%.300q is not name:partitions:replicas or name:partitions:replicas:cleanup.policy", entry)
		}
		t.Name = parts[0]
		t.Partitions = int32(partitions)
		t.Replicas = int16(replicas)
		if err := checkTopicName(t.Name); err != nil {
			return t.errorf("%w", err)
		}
		if parts[3] != "" {
			t.Settings = []Setting{{Place: t.Place, Name: "cleanup.policy", Value: &parts[3]}}
		}
		if i := slices.IndexFunc(f.Topics, func(other Topic) bool { return other.Name == t.Name }); i < 0 {
			f.Topics = append(f.Topics, t)
		} else if !reflect.DeepEqual(f.Topics[i], t) {
			f.Warnings = append(f.Warnings, t.errorf("%.300q is ignored, because %s already declares that topic", entry, f.Topics[i].Place))
		}
	}
	return nil
}
