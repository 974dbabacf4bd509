package replica

import (
	"slices"

	"seedlog/node/meta"
	"seedlog/storage"
)

// partitionName identifies a partition by topic name, as the name of its folder does.
type partitionName struct {
	topic     string
	partition int32
}

func nameOf(l *storage.Log) partitionName { return partitionName{l.Topic(), l.Partition()} }

func keyOf(l *storage.Log) Key { return Key{l.TopicID(), l.Partition()} }

// unclaimedLogs holds the logs that were loaded at startup and not yet matched with the metadata.
// Both maps index the same logs. catalog.mu guards it.
type unclaimedLogs struct {
	// A Key can have several logs: copies of one partition, or logs of different topics that have no topic ID.
	byKey         map[Key][]*storage.Log
	byName        map[partitionName][]*storage.Log
	deletedTopics []meta.UUID // the IDs of the topics that the first metadata delta after startup lists as deleted
}

func newUnclaimedLogs() unclaimedLogs {
	return unclaimedLogs{byKey: map[Key][]*storage.Log{}, byName: map[partitionName][]*storage.Log{}}
}

func (u *unclaimedLogs) add(l *storage.Log) {
	k := keyOf(l)
	n := nameOf(l)
	u.byKey[k] = append(u.byKey[k], l)
	u.byName[n] = append(u.byName[n], l)
}

// take removes a log, and reports whether it was present.
func (u *unclaimedLogs) take(l *storage.Log) bool {
	k := keyOf(l)
	n := nameOf(l)
	same := func(o *storage.Log) bool { return o == l }
	found := slices.Contains(u.byKey[k], l)
	u.byKey[k] = slices.DeleteFunc(u.byKey[k], same)
	u.byName[n] = slices.DeleteFunc(u.byName[n], same)
	return found
}

func (u *unclaimedLogs) takeByKey(k Key) []*storage.Log { return u.takeAll(u.byKey[k]) }

func (u *unclaimedLogs) takeByName(n partitionName) []*storage.Log { return u.takeAll(u.byName[n]) }

func (u *unclaimedLogs) takeUnidentified(n partitionName) []*storage.Log {
	return u.takeAll(slices.DeleteFunc(slices.Clone(u.byName[n]), func(l *storage.Log) bool { return !unidentified(l) }))
}

func (u *unclaimedLogs) takeAll(logs []*storage.Log) []*storage.Log {
	logs = slices.Clone(logs) // u.take modifies the slice that was passed in
	for _, l := range logs {
		u.take(l)
	}
	return logs
}
