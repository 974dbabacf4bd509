package raft

// Event is an input to Core.Step. The caller of Step, which does all I/O, is called the host.
type Event interface{ event() }

// Start is the first event. The whole log must be durable by then, because the leader takes the offset in this
// node's first Fetch as an acknowledgement of all records below it.
type Start struct{}

// Tick reports that NextDeadline has passed. An early Tick is harmless.
type Tick struct{}

// Synced reports that this node's log is durable below End. The host must also pass it after every Begin,
// Change, Append and Truncate effect, even if nothing was written. Only a leader may have unsynced records
// between steps.
type Synced struct{ End int64 }

// VotersChanged reports that a voter set was appended at Offset, by this node as the leader or from a Fetch.
// The host passes it before the Synced that covers the record. A truncation needs no such event.
type VotersChanged struct {
	Offset int64
	Voters []Voter
}

// KRaftVersionChanged reports that a level of kraft.version was appended at Offset. The host passes it before
// the VotersChanged of the same batch, and before the Synced that covers the record.
type KRaftVersionChanged struct {
	Offset  int64
	Version int16
}

// Request delivers an incoming request, with an ID that the host chooses. Core.Step returns exactly one Answer
// with that ID, in this call or a later one, unless the node stops first.
type Request struct {
	ID   uint64
	Body Message
}

// Response delivers the reply to a Send. It is ignored if the request has timed out or the node's role has
// changed.
type Response struct {
	Seq   uint64 // the Seq of the Send
	Reply Reply
}

// NoResponse reports that a Send failed, or got no valid response.
type NoResponse struct{ Seq uint64 }

// ResponseArriving reports that more bytes of an incomplete response have arrived. Seq is that of a Fetch, or 0 for
// a FetchSnapshot request that carries out Effects.Install.
type ResponseArriving struct{ Seq uint64 }

// SnapshotPart delivers the leader's reply to one of the FetchSnapshot requests that the host sends to carry
// out Effects.Install.
type SnapshotPart struct{ Reply Reply }

// SnapshotInstalled reports that the snapshot of Effects.Install is durable, and that the log now starts at
// its end. Voters is nil if the snapshot has no voter set; the static voters then apply.
type SnapshotInstalled struct {
	ID           SnapshotID
	Voters       []Voter
	KRaftVersion int16
}

// SnapshotFailed reports that Effects.Install failed, for example because the leader has replaced the
// snapshot.
type SnapshotFailed struct{ ID SnapshotID }

// AppendFailed reports that the records of Effects.Append were invalid, and that none was appended. The node
// fetches again after a back-off.
type AppendFailed struct{}

// Resign reports that the node is shutting down. A leader hands over with EndQuorumEpoch. The node starts no
// more elections, but keeps responding to requests.
type Resign struct{}

// Failed reports that the log can no longer be written. The node stops leading and rejects all requests.
type Failed struct{}

func (Start) event()               {}
func (Tick) event()                {}
func (Synced) event()              {}
func (VotersChanged) event()       {}
func (KRaftVersionChanged) event() {}
func (Request) event()             {}
func (Response) event()            {}
func (NoResponse) event()          {}
func (ResponseArriving) event()    {}
func (SnapshotPart) event()        {}
func (SnapshotInstalled) event()   {}
func (SnapshotFailed) event()      {}
func (AppendFailed) event()        {}
func (Resign) event()              {}
func (Failed) event()              {}
