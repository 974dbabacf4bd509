// Package readers says which readers are at risk after a loss of records, and what they must do.
//
// Every recovery ends in the same way: a partition has lost its newest records, and new records get their offsets.
//
//	before the loss    0 ........ 100 ........ 150     a reader is at 150
//	after it           0 ........ 100                  End is 100
//	later              0 ........ 100 new records ...  the reader skips the first 50 of them
//
// So one rule covers all recoveries: a reader that is beyond the first new offset must go back to End. The recoveries differ
// only in what their commands know. Each fills in a [Recovery], and prints its advice.
//
// This file finds the groups at risk, and advice.go has the words. The package does no I/O, so the simulator can compare its
// verdicts with the records that readers really get.
package readers

import (
	"cmp"
	"fmt"
	"slices"
)

// Kind is a way in which offsets come to be used again.
type Kind int

const (
	// Unexplained is a running cluster whose history is unknown, as `cluster health` finds it.
	Unexplained Kind = iota
	Restore
	// Extraction is a restore of deleted records or of an earlier state into a spare cluster. The original cluster keeps its readers.
	Extraction
	ForcedPromotion
	Undelete
	QuorumRecovery
	UncleanElection
	ReplacedDisk
)

// Unknown stands for an offset or a leader epoch that is not known.
const Unknown = -1

// Partition names a partition.
type Partition struct {
	Topic string `json:"topic"`
	Index int32  `json:"partition"`
}

func (p Partition) String() string { return fmt.Sprintf("%s-%d", p.Topic, p.Index) }

func (p Partition) compare(other Partition) int {
	return cmp.Or(cmp.Compare(p.Topic, other.Topic), cmp.Compare(p.Index, other.Index))
}

// Log is a partition after a recovery.
type Log struct {
	Partition
	// End is where the records from before the loss end, or Unknown. If the recovery is Unexplained, it is the present end of the
	// log, which may include new records.
	End int64
	// Next is the first new offset if that may be above End, as after a gap. Otherwise it is 0.
	Next int64
	// FirstEpoch is the first leader epoch after the loss, or 0 if no reader can have seen that epoch yet.
	FirstEpoch int32
	// EpochEnds has the end offsets of the leader epochs that [Commit.OldestEpoch] names. Only an Unexplained recovery needs them.
	EpochEnds map[int32]int64
	// Renamed means that the topic has come back under another name, so that no reader remembers an offset in it.
	Renamed bool
}

// Resume returns the offset from which a reader at the given offset gets every new record.
func (l Log) Resume(offset int64) int64 {
	if l.End != Unknown && offset > max(l.End, l.Next) {
		return l.End
	}
	return offset
}

// Commit is a group's committed offset, or a share group's start offset.
type Commit struct {
	Partition
	Offset int64
	// Epoch is the leader epoch of the last record that the group has read. Many clients commit Unknown, and Sarama can commit
	// an older one: always 0 in a transaction, and otherwise the one that it found at its start. So an old epoch is no sign of a loss.
	Epoch int32
}

// OldestEpoch returns the oldest leader epoch that the commit may belong to. A loss begins a new epoch, so all records up to
// the end of this one are from before any loss that the group has missed.
func (c Commit) OldestEpoch() int32 { return max(c.Epoch, 0) }

// The types of groups that need other advice than consumer groups. The names are those of ListGroups.
const (
	Share   = "share"
	Streams = "streams"
)

// Group is what a command knows about a group.
type Group struct {
	Name, Type string
	Commits    []Commit
	// Running means that the group has members, and Subscribed lists their topics if the command has looked them up.
	Running    bool
	Subscribed []string
	// Rejoined means that an undelete has removed members, so that they give up their positions. Unfenced says why it could not.
	Rejoined bool
	Unfenced error
}

// Recovery is what a command knows about a recovery.
type Recovery struct {
	Kind Kind
	// Planned means that nothing has changed yet, as in a dry run.
	Planned bool
	Logs    []Log
	Groups  []Group
	// Idle names the groups that have neither members nor offsets, so that nothing shows which topics they read.
	Idle []string
	// Unchecked says why Groups may be incomplete.
	Unchecked error
	// Transactional means that the old cluster had transactional producers, and Schemas that the registry's topic is among Logs.
	Transactional, Schemas bool
	// Seek returns the command line of `seedlog group seek` for a group.
	Seek func(group string, flags ...string) string
}

// Reason says why a group can skip new records.
type Reason string

const (
	// BeyondEnd is an offset that the log has not reached again, or that is known to be from before the loss.
	BeyondEnd Reason = "beyond-end"
	// NoOffset is a partition in which the group follows auto.offset.reset.
	NoOffset Reason = "no-offset"
)

// Move takes a group to an offset from which it gets every new record. From is Unknown if the group has no offset.
// A To of 0 stands for the log start.
type Move struct {
	Partition
	From int64 `json:"from"`
	To   int64 `json:"to"`
	// End is the partition's [Log.End]. If it is above To, only the user knows whether the group needs the records between them.
	End int64 `json:"end"`
}

// Risk is a group that can skip new records, with the moves that prevent it.
type Risk struct {
	Group  string `json:"group"`
	Type   string `json:"type"`
	Reason Reason `json:"reason"`
	Moves  []Move `json:"offsets"`
	// Commands skip no record, but can repeat some.
	Commands []string `json:"commands"`
	// EndCommands replace Commands if no producer has written since the loss, and then repeat nothing. Only a group that is
	// beyond the end has them, and only if they differ.
	EndCommands []string `json:"endCommands,omitempty"`
}

// Risks returns the groups that can skip new records, sorted by name. A group appears once for each of its reasons.
func (r Recovery) Risks() (risks []Risk) {
	logs := make(map[Partition]*Log, len(r.Logs))
	byTopic := map[string][]Log{}
	for i := range r.Logs {
		l := &r.Logs[i]
		logs[l.Partition] = l
		byTopic[l.Topic] = append(byTopic[l.Topic], *l)
	}

	for _, g := range r.Groups {
		moves := map[Reason][]Move{}
		for _, c := range g.Commits {
			if l := logs[c.Partition]; l != nil {
				if m, needed := r.judge(c, l); needed {
					moves[BeyondEnd] = append(moves[BeyondEnd], m)
				}
			}
		}
		if r.losesOffsets() {
			var read []Log
			for _, topic := range g.topics() {
				read = append(read, byTopic[topic]...)
			}
			moves[NoOffset] = g.WithoutOffset(read)
		}

		for _, reason := range []Reason{BeyondEnd, NoOffset} {
			if list := moves[reason]; len(list) > 0 {
				risks = append(risks, r.risk(g, reason, list))
			}
		}
	}
	slices.SortStableFunc(risks, func(a, b Risk) int { return cmp.Compare(a.Group, b.Group) })
	return risks
}

func (r Recovery) risk(g Group, reason Reason, moves []Move) Risk {
	slices.SortFunc(moves, func(a, b Move) int { return a.compare(b.Partition) })
	k := Risk{Group: g.Name, Type: g.Type, Reason: reason, Moves: moves, Commands: r.commands(g.Name, moves)}
	if reason == BeyondEnd && slices.ContainsFunc(moves, func(m Move) bool { return m.To < m.End }) {
		// The commands name the offsets, because `--to end` would skip what producers write before the user runs them.
		toEnd := slices.Clone(moves)
		for i := range toEnd {
			toEnd[i].To = toEnd[i].End
		}
		k.EndCommands = r.commands(g.Name, toEnd)
	}
	return k
}

// judge returns the move for a commit, and whether it needs one.
func (r Recovery) judge(c Commit, l *Log) (Move, bool) {
	m := Move{Partition: c.Partition, From: c.Offset, To: l.Resume(c.Offset), End: l.End}
	if m.To == m.From {
		return m, false
	}
	if r.Kind == Unexplained {
		// The log may have new records already, so go to the earliest place of the loss. Without the epoch's end, that is 0.
		m.To = min(l.EpochEnds[c.OldestEpoch()], l.End)
		return m, true
	}
	hasReadNewRecords := l.FirstEpoch > 0 && c.Epoch >= l.FirstEpoch
	return m, !hasReadNewRecords
}

// losesOffsets reports whether the groups' offsets come from an older copy, which may lack some.
func (r Recovery) losesOffsets() bool {
	return r.Kind == Restore || r.Kind == ForcedPromotion || r.Kind == Undelete
}

// WithoutOffset returns a move for each of the logs in which the group has no offset, although it reads the topic.
// The move goes to the log start, because a group with auto.offset.reset=earliest may not have read the partition yet.
func (g Group) WithoutOffset(logs []Log) (moves []Move) {
	committed := make(map[Partition]bool, len(g.Commits))
	for _, c := range g.Commits {
		committed[c.Partition] = true
	}
	topics := g.topics()
	for _, l := range logs {
		if _, reads := slices.BinarySearch(topics, l.Topic); reads && !committed[l.Partition] {
			moves = append(moves, Move{Partition: l.Partition, From: Unknown, To: 0, End: l.End})
		}
	}
	return moves
}

// topics returns the topics that the group is known to read, sorted.
func (g Group) topics() []string {
	topics := slices.Clone(g.Subscribed)
	for _, c := range g.Commits {
		topics = append(topics, c.Topic)
	}
	slices.Sort(topics)
	return slices.Compact(topics)
}
