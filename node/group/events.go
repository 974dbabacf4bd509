package group

import "seedlog/node/event"

// Rebalanced reports a new generation of a group. Members is 0 if the group is empty.
type Rebalanced struct {
	Group      string
	Generation int32
	Members    int
	Protocol   string
}

// Name implements event.Event.
func (Rebalanced) Name() string { return "group-rebalanced" }

// Fields implements event.Event.
func (e Rebalanced) Fields(f *event.Fields) {
	f.Str("group", e.Group)
	f.Int("generation", int64(e.Generation))
	f.Int("members", int64(e.Members))
	f.Str("protocol", e.Protocol)
}

// Stabilized reports that a group's assignment has been written to __consumer_offsets, which completes the
// rebalance.
type Stabilized struct {
	Group      string
	Generation int32
	Members    int
}

// Name implements event.Event.
func (Stabilized) Name() string { return "group-stable" }

// Fields implements event.Event.
func (e Stabilized) Fields(f *event.Fields) {
	f.Str("group", e.Group)
	f.Int("generation", int64(e.Generation))
	f.Int("members", int64(e.Members))
}

// MemberRemoved reports that a member left or was removed.
type MemberRemoved struct {
	Group  string
	Member string
	Reason string
}

// Name implements event.Event.
func (MemberRemoved) Name() string { return "group-member-removed" }

// Fields implements event.Event.
func (e MemberRemoved) Fields(f *event.Fields) {
	f.Str("group", e.Group)
	f.Str("member", e.Member)
	f.Str("reason", e.Reason)
}

// MemberFenced reports that a member has joined with the instance id of a static member, and has replaced it.
type MemberFenced struct {
	Group    string
	Instance string
	Old      string
	New      string
}

// Name implements event.Event.
func (MemberFenced) Name() string { return "group-member-fenced" }

// Fields implements event.Event.
func (e MemberFenced) Fields(f *event.Fields) {
	f.Str("group", e.Group)
	f.Str("instance", e.Instance)
	f.Str("old", e.Old)
	f.Str("new", e.New)
}

// OffsetsExpired reports how many expired offsets and groups the coordinator has deleted.
type OffsetsExpired struct {
	Offsets int
	Groups  int
}

// Name implements event.Event.
func (OffsetsExpired) Name() string { return "group-offsets-expired" }

// Fields implements event.Event.
func (e OffsetsExpired) Fields(f *event.Fields) {
	f.Int("offsets", int64(e.Offsets))
	f.Int("groups", int64(e.Groups))
}

// Migrated reports that a group has changed its type.
type Migrated struct {
	Group   string
	To      string
	Members int
}

// Name implements event.Event.
func (Migrated) Name() string { return "group-migrated" }

// Fields implements event.Event.
func (e Migrated) Fields(f *event.Fields) {
	f.Str("group", e.Group)
	f.Str("to", e.To)
	f.Int("members", int64(e.Members))
}

// MemoryExhausted reports that a request was rejected at the memory limit for groups. The event is emitted at
// most once a minute for each partition of __consumer_offsets.
type MemoryExhausted struct {
	Group      string
	UsedBytes  int64
	LimitBytes int64
}

// Name implements event.Event.
func (MemoryExhausted) Name() string { return "group-memory-exhausted" }

// Level implements event.Leveled.
func (MemoryExhausted) Level() event.Level { return event.Warn }

// Fields implements event.Event.
func (e MemoryExhausted) Fields(f *event.Fields) {
	f.Str("group", e.Group)
	f.Int("used_bytes", e.UsedBytes)
	f.Int("limit_bytes", e.LimitBytes)
	f.Str("setting", memorySetting)
}
