package quorum

// A recovery begins a new generation of the quorum, whose log contradicts the earlier one's. Members
// of different generations must never vote for or fetch from each other. So a recovered member
// appends its recovery's ID to the cluster ID in its requests, which every release refuses otherwise.
//
// A refusal names the refusing member's generation in a tagged field. A member that learns of a later
// generation this way stops, and does not start again before the recovery is applied to it.

import (
	"encoding/binary"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/node/meta"
	"seedlog/storage/checkpoint"
)

// ErrSuperseded means that the quorum was recovered without this node.
var ErrSuperseded = errors.New("the metadata quorum was recovered without this node")

const (
	recoverySeparator = "/recovery/"
	// generationTag is far above Kafka's tags. Its value is an int32.
	generationTag = 0x5eed
	// supersededFile holds the later generation that this node has heard of.
	supersededFile = "superseded"
)

// refusedBy is a refusal by a member of this cluster with another recovery.
type refusedBy struct{ generation int32 }

func (e refusedBy) Error() string {
	return fmt.Sprintf("the other node has applied another recovery plan (generation %d)", e.generation)
}

func (h *Host) recovery() meta.Recovery {
	if r := h.misfit.recovery.Load(); r != nil {
		return *r
	}
	return meta.Recovery{}
}

// wireID is the cluster ID of requests between members.
func (h *Host) wireID() *string {
	id := h.ClusterID()
	if r := h.recovery(); r.ID != "" {
		id += recoverySeparator + r.ID
	}
	return &id
}

// memberRefusal is the error of a request that only a member of this generation may send. tags are the
// response's.
func (h *Host) memberRefusal(clusterID *string, tags *kmsg.Tags) int16 {
	if clusterID == nil || *clusterID == *h.wireID() {
		return 0
	}
	sameCluster := *clusterID == h.ClusterID() || strings.HasPrefix(*clusterID, h.ClusterID()+recoverySeparator)
	if r := h.recovery(); sameCluster && r.ID != "" {
		tags.Set(generationTag, binary.BigEndian.AppendUint32(nil, uint32(r.Generation)))
	}
	return kerr.InconsistentClusterID.Code
}

// refusedGeneration returns a refusedBy if a response has the tag of memberRefusal.
func refusedGeneration(resp kmsg.Response) error {
	if value, _ := tagged(tagsOf(resp), generationTag); len(value) == 4 {
		return refusedBy{int32(binary.BigEndian.Uint32(value))}
	}
	return nil
}

func (h *Host) supersededError(generation int32) error {
	return fmt.Errorf(`%w (generation %d, noted in %s/%s): run "seedlog quorum recover apply" on it, or replace it with a new node that has controller.quorum.bootstrap.servers`,
		ErrSuperseded, generation, h.path, supersededFile)
}

// suspectRecovery ends a node that is refused by a later generation. A file keeps it from starting
// again, even if it cannot reach the new quorum then.
func (h *Host) suspectRecovery(t *task.T, err error) {
	var later refusedBy
	if !errors.As(err, &later) || later.generation <= h.recovery().Generation {
		return
	}
	h.mu.Lock()
	known := h.misfit.superseded
	h.misfit.superseded = true
	h.mu.Unlock()
	if !known {
		err := checkpoint.Replace(t, h.env.Disk, h.path+"/"+supersededFile, fmt.Appendf(nil, "%d\n", later.generation))
		h.expel(errors.Join(h.supersededError(later.generation), err))
	}
}

// checkSuperseded returns ErrSuperseded if suspectRecovery wrote a later generation than the snapshot's.
func (h *Host) checkSuperseded(t *task.T) error {
	path := h.path + "/" + supersededFile
	b, err := readFile(t, h.env.Disk, path)
	if errors.Is(err, disk.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	generation, err := strconv.ParseInt(strings.TrimSpace(string(b)), 10, 32)
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	if int32(generation) > h.recovery().Generation {
		return h.supersededError(int32(generation))
	}
	return nil
}
