package meta

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
)

// To protect the object store's contents, the metadata records which brokers have used the store and when
// topics were deleted. Both are stored as config settings of the nonexistent broker -1. No client can change
// those settings, and Kafka preserves them without acting on them.
const (
	storeUserPrefix    = "seedlog.store.user."
	deletedTopicPrefix = "seedlog.deleted.topic."
	// deletedTopicsKept is how many earlier topic deletions the metadata keeps when a DeleteTopics request records
	// new ones.
	deletedTopicsKept = 1000
)

// StoreUsedTag is the one-byte field of BrokerHeartbeat that reports the use of the object store.
//
// Deprecated: the broker takes the number from its own table.
const StoreUsedTag = 10004

// UsedStore reports whether a broker has reported that it has used the cluster's object store.
func (i *Image) UsedStore(broker int32) bool {
	return i.hiddenSetting(storeUserPrefix+strconv.Itoa(int(broker))) == "true"
}

// UsedStoreRecord returns the metadata record that stores whether a broker has used the object store; see
// [Image.UsedStore].
func UsedStoreRecord(broker int32, used bool) Record {
	return hiddenRecord(storeUserPrefix+strconv.Itoa(int(broker)), strconv.FormatBool(used))
}

// TopicDeletedAt returns the time at which a topic with objects in the object store was deleted. The result ok is
// false if the metadata has no such record. The topic may then be newer than the metadata.
func (i *Image) TopicDeletedAt(id UUID) (unixMs int64, ok bool) {
	unixMs, err := strconv.ParseInt(i.hiddenSetting(deletedTopicPrefix+UUIDString(id)), 10, 64)
	return unixMs, err == nil
}

// TopicDeletedRecords returns the records that set [Image.TopicDeletedAt] for the topics, and that forget the
// oldest deletions.
func (i *Image) TopicDeletedRecords(ids []UUID, unixMs int64) (records []Record) {
	if len(ids) == 0 {
		return nil
	}
	var known []ConfigEntry
	for _, e := range i.Config(BrokerResource, legacyHashBroker) {
		if strings.HasPrefix(e.Name, deletedTopicPrefix) {
			known = append(known, e)
		}
	}
	slices.SortStableFunc(known, func(a, b ConfigEntry) int { return cmp.Or(len(a.Value)-len(b.Value), cmp.Compare(a.Value, b.Value)) })
	for _, e := range known[:max(len(known)-deletedTopicsKept, 0)] {
		records = append(records, Record{Body: &ConfigRecord{ResourceType: BrokerResource, ResourceName: legacyHashBroker, Name: e.Name}})
	}
	for _, id := range ids {
		records = append(records, hiddenRecord(deletedTopicPrefix+UUIDString(id), strconv.FormatInt(unixMs, 10)))
	}
	return records
}
