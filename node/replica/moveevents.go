package replica

import (
	"seedlog/node/event"
	"seedlog/node/partition"
)

// MoveStage is a stage of a replica's move to another log directory.
type MoveStage uint8

const (
	// MoveBegan means that an empty future log was created.
	MoveBegan MoveStage = iota
	// MoveResumed means that copying continues into a future log from before the restart.
	MoveResumed
	// MoveDone means that the replica is in the target directory.
	MoveDone
	// MoveCancelled means that the future log was deleted.
	MoveCancelled
	// MoveLeftTwo means that a crash left the replica in two directories. The log in the directory ReplicaMove.To
	// is used.
	MoveLeftTwo
)

// ReplicaMove reports that a replica's move to the directory To has reached a stage. Offset is the end offset
// of the replica's log or, for MoveResumed, of its future log.
type ReplicaMove struct {
	Topic     string
	Partition int32
	To        string
	Stage     MoveStage
	Offset    int64
}

func (e ReplicaMove) Name() string {
	return [...]string{"move-began", "move-resumed", "move-done", "move-cancelled", "move-left-two"}[e.Stage]
}
func (e ReplicaMove) Fields(f *event.Fields) {
	f.Str("topic", e.Topic)
	f.Int("partition", int64(e.Partition))
	f.Str("to", e.To)
	f.Int("offset", e.Offset)
}

// CopyDiverged reports that a future log was truncated or restarted, because it was no longer a prefix of its
// source log.
type CopyDiverged struct {
	Topic     string
	Partition int32
	From, To  int64
	Step      partition.MoveStep
}

func (CopyDiverged) Name() string { return "copy-diverged" }
func (e CopyDiverged) Fields(f *event.Fields) {
	f.Str("topic", e.Topic)
	f.Int("partition", int64(e.Partition))
	f.Int("from", e.From)
	f.Int("to", e.To)
	f.Str("step", e.Step.String())
}

// MoveFailed reports that a step of a move failed. The step is retried unless a log is offline.
type MoveFailed struct {
	Topic     string
	Partition int32
	Err       error
}

func (MoveFailed) Name() string       { return "move-failed" }
func (MoveFailed) Level() event.Level { return event.Warn }
func (e MoveFailed) Fields(f *event.Fields) {
	f.Str("topic", e.Topic)
	f.Int("partition", int64(e.Partition))
	f.Err(e.Err)
}
