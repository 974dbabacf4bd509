package mirror

// State is the stage of a mirror's life. The controller stores it in the topic setting mirror.state.
//
//	Paused, Failed <--> Mirroring --> Promoting --> Promoted
//
// A forced promotion can also begin in Paused or Failed.
type State string

const (
	// Mirroring means that the partitions' leaders copy from the source.
	Mirroring State = "mirroring"
	// Paused means that an operator has stopped the copying.
	Paused State = "paused"
	// Failed means that copying has stopped because the source has replaced records that were already copied.
	Failed State = "failed"
	// Promoting means that copying has ended for good, and that open transactions are being aborted.
	Promoting State = "promoting"
	// Promoted means that the topic accepts writes like any other.
	Promoted State = "promoted"
)

// ReadOnly reports whether a topic in this state refuses writes. A topic that is not a mirror has the empty State.
func (s State) ReadOnly() bool { return s != "" && s != Promoted }

// Condition says whether a partition's leader is copying, or why it is not.
type Condition string

// The conditions of a partition. The leader keeps retrying after each failure except Diverged.
const (
	Copying      Condition = "copying"
	Connecting   Condition = "connecting"   // the leader has not yet compared its log with the source's
	Stopped      Condition = "stopped"      // the topic's State is not Mirroring
	Offline      Condition = "offline"      // the mirror's partition has no leader that responds and can write
	Unconfigured Condition = "unconfigured" // the leader's settings do not define the source
	Unreachable  Condition = "unreachable"  // the source does not respond, or has no leader for the partition
	Denied       Condition = "denied"       // TLS, SASL or an ACL of the source refuses access
	Missing      Condition = "missing"      // the source does not have the topic or partition
	Recreated    Condition = "recreated"    // the source has another cluster ID or topic ID than before
	Truncated    Condition = "truncated"    // the source's log ends below the mirror's
	Diverged     Condition = "diverged"     // the source has other records at offsets that were copied
	Overtaken    Condition = "overtaken"    // the source has deleted records before they were copied
	Outdated     Condition = "outdated"     // the source may have removed tombstones or markers before they were copied
	Unreadable   Condition = "unreadable"   // the source sends invalid batches, or is too old
	Stalled      Condition = "stalled"      // the mirror lags and makes no progress, although nothing reports an error
)

// Failing reports whether the condition needs attention if it lasts.
func (c Condition) Failing() bool { return c != Copying && c != Connecting && c != Stopped }

// Topic describes one mirror.
type Topic struct {
	Name string `json:"name"`
	// Error is set if the request failed for this topic.
	Error  *Error `json:"error,omitempty"`
	Source string `json:"source,omitempty"`
	State  State  `json:"state,omitempty"`
	// Failure explains the state Failed.
	Failure string `json:"failure,omitempty"`
	// Waiting says what a promotion still waits for.
	Waiting string `json:"waiting,omitempty"`
	// Partitions is sorted by index. It is set in responses to Status and Promote.
	Partitions []Partition `json:"partitions,omitempty"`
	// Aborted lists up to MaxAborted of the transactions that the promotion aborted. AbortedCount counts them all.
	Aborted      []Transaction `json:"aborted,omitempty"`
	AbortedCount int           `json:"abortedCount,omitempty"`
}

// MaxAborted is the maximum length of Topic.Aborted. The brokers log every aborted transaction.
const MaxAborted = 500

// Done reports whether the topic is promoted and all running brokers know that.
func (t Topic) Done() bool { return t.State == Promoted && t.Waiting == "" }

// Partition describes one partition of a mirror, as its leader sees it. Unknown offsets are -1.
type Partition struct {
	Index       int32     `json:"partition"`
	Leader      int32     `json:"leader"`
	LeaderEpoch int32     `json:"leaderEpoch"`
	Condition   Condition `json:"condition"`
	// Detail explains a failing Condition.
	Detail        string `json:"detail,omitempty"`
	LogStart      int64  `json:"logStart"`
	HighWatermark int64  `json:"highWatermark"`
	LogEnd        int64  `json:"logEnd"`
	// SourceEnd is the source's high watermark in its last response, or its log end if it has refused the fetch offset.
	SourceEnd int64 `json:"sourceEnd"`
	// CaughtUpMs is the last time at which the leader knows the partition to have been empty or complete, or 0.
	CaughtUpMs int64 `json:"caughtUpMs,omitempty"`
	// Unconfirmed is set if the leader continued without comparing its last batch with the source's, because
	// retention or compaction had removed that batch.
	Unconfirmed bool `json:"unconfirmed,omitempty"`
	// Open lists the copied transactions that have no marker yet.
	Open []Transaction `json:"open,omitempty"`
}

// Lag returns the number of the source's offsets that consumers of the mirror cannot read yet, or -1 if that is
// unknown.
func (p Partition) Lag() int64 {
	if p.SourceEnd < 0 || p.HighWatermark < 0 {
		return -1
	}
	return max(p.SourceEnd-p.HighWatermark, 0)
}

// Transaction identifies a copied transaction in one partition.
type Transaction struct {
	Partition int32 `json:"partition"`
	// ProducerID is the producer's ID in the source.
	ProducerID  int64 `json:"producerId"`
	FirstOffset int64 `json:"firstOffset"`
}

// Pattern is a rule by which the cluster creates mirrors. Request documents the fields that both types have.
type Pattern struct {
	Source            string            `json:"source"`
	Pattern           string            `json:"pattern"`
	ReplicationFactor int16             `json:"replicationFactor,omitempty"`
	Configs           map[string]string `json:"configs,omitempty"`
	// ClusterID is the ID that the source had when the pattern was added.
	ClusterID string `json:"clusterId"`
}

// Problem is a broker's failure to follow a source's topics, settings or group offsets.
type Problem struct {
	Broker int32  `json:"broker"`
	Source string `json:"source"`
	// Work is "topics", "settings", "group offsets", "topics and group offsets" or "certificates".
	Work string `json:"work"`
	// Topic is empty if the problem concerns the whole source.
	Topic  string `json:"topic,omitempty"`
	Detail string `json:"detail"`
	// Notice is set if the cause may be intended, so that the cluster still counts as healthy.
	Notice bool `json:"notice,omitempty"`
}

// Stats is one broker's part of mirroring, for monitoring.
type Stats struct {
	// Topics has all read-only mirrors, each with only the partitions that the broker leads.
	Topics   []Topic
	Problems []Problem
	// CopiedBytes counts the bytes that the broker has copied since its start, for each source in its settings.
	CopiedBytes map[string]int64
}
