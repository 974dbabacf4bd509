package quorum

// Recovery forms a new quorum after a majority of the voters is lost, or has moved. It works on
// stopped nodes:
//
//	ExportNode on each survivor --> PlanRecovery, once --> ApplyRecovery on each survivor

import (
	"cmp"
	"errors"
	"fmt"

	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/node/meta"
	"seedlog/node/raft"
	"seedlog/storage/record"
)

// Formats of a NodeExport and a RecoveryPlan, with their versions.
const (
	exportFormat = "seedlog-quorum-export-1"
	planFormat   = "seedlog-quorum-plan-1"
)

// StoppedNode is what a node's settings say about it.
type StoppedNode struct {
	NodeID         int32
	LogDirs        []string
	MetadataLogDir string
	Broker         bool
	// Endpoints are a controller's advertised listeners. A host is empty if the settings name none.
	Endpoints    []raft.Endpoint
	StaticVoters []raft.Voter
}

// LogPosition says how new a metadata log is. It is zero for a node without metadata.
type LogPosition struct {
	Generation int32 `json:"generation"`
	Epoch      int32 `json:"epoch"`
	EndOffset  int64 `json:"endOffset"`
	// LastRecordMs is the timestamp of the last record.
	LastRecordMs int64 `json:"lastRecordMs"`
}

// compare orders logs as a Raft election does.
func (p LogPosition) compare(o LogPosition) int {
	return cmp.Or(cmp.Compare(p.Generation, o.Generation), cmp.Compare(p.Epoch, o.Epoch), cmp.Compare(p.EndOffset, o.EndOffset))
}

// Survivor describes a node that takes part in a recovery.
type Survivor struct {
	NodeID      int32  `json:"nodeId"`
	DirectoryID string `json:"directoryId"`
	Broker      bool   `json:"broker"`
	// Endpoints are empty unless the node is a controller.
	Endpoints []record.VoterEndpoint `json:"endpoints"`
	Position  LogPosition            `json:"position"`
	// Damage says why the log could not be read beyond Position. It is empty if the log ends there.
	Damage string `json:"damage,omitempty"`
	// Incomplete says that the node may have lost records, and cannot vote as it is.
	Incomplete bool `json:"incomplete,omitempty"`
}

// NodeExport is a node's metadata. It includes secrets, such as SCRAM credentials.
type NodeExport struct {
	Format    string `json:"format"`
	ClusterID string `json:"clusterId"`
	Survivor
	// RecoveryID is that of the last plan that the node has applied, if any.
	RecoveryID string `json:"recoveryId,omitempty"`
	// History identifies the metadata that the node knew to be committed. Earlier releases export none.
	History []byte `json:"history,omitempty"`
	// Snapshot holds all that is in the node's log, committed or not, and the voters. It is nil without metadata.
	Snapshot []byte `json:"snapshot"`
}

// ExportNode reads a node's metadata. The error is disk.ErrLocked if the node runs.
func ExportNode(t *task.T, d disk.Disk, n StoppedNode) (*NodeExport, error) {
	id, lock, err := n.lock(t, d)
	if err != nil {
		return nil, err
	}
	defer lock.Close(t)
	in, err := n.read(t, d)
	if err != nil {
		return nil, err
	}
	voters := in.voters
	if voters == nil {
		voters = recordVoters(n.StaticVoters)
	}
	e := &NodeExport{Format: exportFormat, ClusterID: id.ClusterID, RecoveryID: in.Image.Recovery().ID, Survivor: Survivor{
		NodeID: n.NodeID, DirectoryID: meta.UUIDString(id.DirectoryID), Broker: n.Broker, Position: in.position(),
	}}
	if err := n.exportHistory(t, d, e); err != nil {
		return nil, err
	}
	if in.damage != nil {
		e.Damage = in.damage.Error()
	}
	if e.Endpoints, err = n.endpoints(voters); err != nil || e.Position.EndOffset == 0 {
		return e, err
	}
	image := in.Image
	if image.InTransaction() {
		if image, _, err = image.Apply([]meta.Record{{Body: &meta.AbortTransactionRecord{}}}, image.Offset, image.Epoch); err != nil {
			return nil, err
		}
	}
	e.Snapshot, err = encodeSnapshot(snapshotSpec{
		epoch: in.end.epoch, unixMilli: in.lastTime, lastTimestamp: in.lastTime, kraftVersion: meta.KRaftVersion, voters: voters, records: image.Records(),
	})
	return e, err
}

func (n *StoppedNode) logPath() string { return n.MetadataLogDir + "/" + ClusterMetadata + "-0" }

// lock checks that the directories are this node's, and keeps it from starting.
func (n *StoppedNode) lock(t *task.T, d disk.Disk) (Identity, disk.Closer, error) {
	dir := n.MetadataLogDir
	found, err := Load(t, d, n.NodeID, allDirs(n.LogDirs, dir))
	if err = cmp.Or(err, found.Unreadable[dir]); err != nil {
		return Identity{}, nil, err
	}
	id, formatted := found.IDs[dir]
	if !formatted {
		return id, nil, fmt.Errorf("%s has no %s: check log.dirs and metadata.log.dir", dir, metaPropertiesFile)
	}
	lock, err := d.Lock(t, dir+"/.lock")
	if errors.Is(err, disk.ErrLocked) {
		err = fmt.Errorf("stop node %d first: %w", n.NodeID, err)
	}
	return id, lock, err
}

// read replays the node's metadata log, up to its first damaged batch.
func (n *StoppedNode) read(t *task.T, d disk.Disk) (*inspector, error) {
	in := &inspector{Inspection: Inspection{Image: meta.Empty()}}
	if err := in.read(t, d, n.logPath()); errors.Is(err, ErrSnapshot) {
		return nil, fmt.Errorf("%w; to recover without this node's metadata, move %s out of the log directory", err, n.logPath())
	} else if err != nil {
		return nil, err
	}
	if in.unknown != nil {
		return nil, fmt.Errorf("%s: %w", n.logPath(), in.unknown)
	}
	return in, nil
}

func (in *inspector) position() LogPosition {
	if in.end.end == 0 || in.Image.MetadataVersion() == 0 || in.Image.Offset < 0 {
		return LogPosition{}
	}
	return LogPosition{in.Image.Recovery().Generation, in.end.epoch, in.end.end, in.lastTime}
}

// endpoints completes the node's endpoints with the hosts that the voters have for it.
func (n *StoppedNode) endpoints(voters []record.Voter) (out []record.VoterEndpoint, err error) {
	for _, e := range n.Endpoints {
		for _, v := range voters {
			for _, known := range v.Endpoints {
				if e.Host == "" && v.ID == n.NodeID && known.Port == e.Port {
					e.Host = known.Host
				}
			}
		}
		if e.Host == "" || e.Port == 0 {
			return nil, fmt.Errorf("the address of listener %s is unknown: add it to advertised.listeners", e.Name)
		}
		out = append(out, record.VoterEndpoint(e))
	}
	return out, nil
}
