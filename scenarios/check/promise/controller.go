package promise

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/node/control"
	"seedlog/node/meta"
	"seedlog/scenarios/observers/ledger"
	"seedlog/scenarios/observers/wiretap"
)

// controllerState holds the history that the watcher needs to check the controller's responses.
type controllerState struct {
	// attempts holds the trace event at which a broker first sent each numbered request (see control.Attempt). The
	// controller answers a retry with its cached response, so a retry is checked as of the first sending.
	attempts map[attempt]uint64
	// clean holds the broker epochs that a clean-shutdown marker has named.
	clean map[int64]bool
}

type attempt struct {
	line   string
	number uint64
}

func (w *watcher) watchController(tap *wiretap.Tap) {
	w.controller = controllerState{attempts: map[attempt]uint64{}, clean: map[int64]bool{}}
	w.l.OnMetadata(w.checkBrokers)
	tap.OnRequest(func(x *wiretap.Exchange) {
		a, ok := control.ParseAttempt(x.ClientID)
		if first, known := w.controller.attempts[attempt{a.Line, a.Number}]; known {
			x.Asked = first
		} else if ok {
			w.controller.attempts[attempt{a.Line, a.Number}] = x.Asked
		}
	})
}

var errNotCommitted = errors.New("no metadata that was committed since the request shows this result")

// requireChange fails the run unless shows(v) is true for some metadata version v that was committed after the
// request was sent.
func (m *message) requireChange(check checker.Check, subject any, shows func(*ledger.Version) bool) {
	var err error
	if !slices.ContainsFunc(m.l.Metadata.Since(m.Asked)[1:], shows) {
		err = errNotCommitted
	}
	m.require(check, checker.MetadataMatchesLog, subject, err)
}

// requireState is like requireChange, but also accepts the version that was current when the request was sent.
// It is for requests that succeed without writing a record if nothing has to change.
func (m *message) requireState(check checker.Check, subject any, shows func(*ledger.Version) bool) {
	var err error
	if !slices.ContainsFunc(m.l.Metadata.Since(m.Asked), shows) && !(m.deposed(shows) && m.r.Verdict.Excuse(check, checker.ReplacedLeader)) {
		err = errNotCommitted
	}
	m.require(check, checker.MetadataMatchesLog, subject, err)
}

// deposed reports whether the response could have come from a controller that did not yet know that it had
// been replaced. That is the case if shows(v) is true for the last metadata version v of an earlier quorum
// epoch, and that epoch's leader had not stored a higher epoch when the request was sent.
func (m *message) deposed(shows func(*ledger.Version) bool) bool {
	all := m.l.Metadata.Versions
	for i := len(all) - 2; i > 0; i-- {
		v := all[i]
		if v.Epoch != all[i+1].Epoch && m.l.Metadata.InEpochSince(v.Batch.Writer, v.Epoch, m.Asked) && shows(v) {
			return true
		}
	}
	return false
}

type brokerID int32

func (id brokerID) String() string { return fmt.Sprintf("broker %d", int32(id)) }

// registered returns a broker's registration in v if it has the given broker epoch, and otherwise nil.
func registered(v *ledger.Version, id int32, epoch int64) *meta.Broker {
	if b := v.Broker(id); b != nil && b.Epoch == epoch {
		return b
	}
	return nil
}

func brokerRegistered(m *message, req *kmsg.BrokerRegistrationRequest, resp *kmsg.BrokerRegistrationResponse) {
	if resp.ErrorCode != 0 {
		return
	}
	m.requireChange(checker.ControllerResponses, brokerID(req.BrokerID), func(v *ledger.Version) bool {
		b := registered(v, req.BrokerID, resp.BrokerEpoch)
		return b != nil && b.IncarnationID == req.IncarnationID && slices.Equal(b.LogDirs, req.LogDirs)
	})
}

func controllerRegistered(m *message, req *kmsg.ControllerRegistrationRequest, resp *kmsg.ControllerRegistrationResponse) {
	if resp.ErrorCode != 0 {
		return
	}
	m.requireChange(checker.ControllerResponses, fmt.Sprint("controller ", req.ControllerID), func(v *ledger.Version) bool {
		c := v.Controller(req.ControllerID)
		return c != nil && c.IncarnationID == req.IncarnationID
	})
}

func reporting(m *message, req *kmsg.BrokerHeartbeatRequest) {
	err := m.metadataCommitted("the end of its metadata", req.CurrentMetadataOffset+1)
	m.require(checker.QuorumPositions, checker.MetadataMatchesLog, brokerID(req.BrokerID), err)
}

func brokerHeartbeatAccepted(m *message, req *kmsg.BrokerHeartbeatRequest, resp *kmsg.BrokerHeartbeatResponse) {
	if resp.ErrorCode != 0 {
		return
	}
	m.requireState(checker.ControllerResponses, brokerID(req.BrokerID), func(v *ledger.Version) bool {
		b := registered(v, req.BrokerID, req.BrokerEpoch)
		switch {
		case b == nil || b.Fenced != resp.IsFenced || (resp.IsCaughtUp && req.CurrentMetadataOffset < b.Epoch):
			return false
		case req.CordonedLogDirs != nil && v.MetadataVersion() >= meta.MetadataVersion43IV0 && (len(b.CordonedLogDirs) == 0) != (len(req.CordonedLogDirs) == 0):
			return false
		case slices.ContainsFunc(req.OfflineLogDirs, func(dir meta.UUID) bool { return slices.Contains(b.LogDirs, dir) }) && !b.Fenced:
			return false
		}
		return !resp.ShouldShutdown || ((req.WantShutdown || b.InControlledShutdown) && !leadsAny(v, b.ID))
	})
}

func leadsAny(v *ledger.Version, broker int32) bool {
	for t := range v.Topics() {
		if slices.ContainsFunc(t.Partitions, func(p *meta.Partition) bool { return p.Leader == broker }) {
			return true
		}
	}
	return false
}

func proposedISR(p *kmsg.AlterPartitionRequestTopicPartition) []int32 {
	isr := slices.Clone(p.NewISR)
	for _, b := range p.NewEpochISR {
		isr = append(isr, b.BrokerID)
	}
	return isr
}

func proposingISR(m *message, req *kmsg.AlterPartitionRequest) {
	for _, t := range req.Topics {
		for i := range t.Partitions {
			p := &t.Partitions[i]
			m.requireOfLog(checker.Roles, checker.ValidISR, m.logs("", t.TopicID, p.Partition), func(log *ledger.Log) error {
				term := log.Term(p.LeaderEpoch)
				if term == nil || term.Leader != m.sender.ID {
					return fmt.Errorf("the node does not lead in epoch %d", p.LeaderEpoch)
				}
				return cmp.Or(
					unless(p.PartitionEpoch <= term.PartitionEpoch, "partition epoch %d is not committed", p.PartitionEpoch),
					unless(slices.Contains(proposedISR(p), m.sender.ID), "the proposed ISR lacks the leader"),
				)
			})
		}
	}
}

func partitionAltered(m *message, req *kmsg.AlterPartitionRequest, resp *kmsg.AlterPartitionResponse) {
	for i, t := range resp.Topics {
		for j, p := range t.Partitions {
			if p.ErrorCode != 0 {
				continue
			}
			asked := &req.Topics[i].Partitions[j]
			m.requireState(checker.ControllerResponses, m.l.Log(t.TopidID, p.Partition), func(v *ledger.Version) bool {
				now := v.Partition(t.TopidID, p.Partition)
				switch {
				case now == nil || now.PartitionEpoch < p.PartitionEpoch || registered(v, req.BrokerID, req.BrokerEpoch) == nil:
					return false
				case p.PartitionEpoch > asked.PartitionEpoch+1 || p.LeaderID != req.BrokerID:
					return false // the controller accepted a request with a stale partition epoch or from a non-leader
				}
				return now.PartitionEpoch > p.PartitionEpoch || (now.LeaderEpoch == p.LeaderEpoch && slices.Equal(now.ISR, p.ISR))
			})
		}
	}
}

func producerIDsAllocated(m *message, req *kmsg.AllocateProducerIDsRequest, resp *kmsg.AllocateProducerIDsResponse) {
	if resp.ErrorCode != 0 {
		return
	}
	m.requireChange(checker.ControllerResponses, brokerID(req.BrokerID), func(v *ledger.Version) bool {
		return v.Delta.From.NextProducerID() <= resp.ProducerIDStart && resp.ProducerIDStart+int64(resp.ProducerIDLen) <= v.NextProducerID()
	})
}

func directoriesAssigned(m *message, req *kmsg.AssignReplicasToDirsRequest, resp *kmsg.AssignReplicasToDirsResponse) {
	for _, d := range resp.Directories {
		for _, t := range d.Topics {
			for _, p := range t.Partitions {
				if p.ErrorCode != 0 || resp.ErrorCode != 0 {
					continue
				}
				leaving := false // whether a reassignment was removing the replica; as in Kafka, this request may complete the removal
				m.requireState(checker.ControllerResponses, m.l.Log(t.TopicID, p.Partition), func(v *ledger.Version) bool {
					now := v.Partition(t.TopicID, p.Partition)
					if now == nil {
						return false
					}
					dir, _ := now.Dir(req.BrokerID)
					left := leaving && !slices.Contains(now.Replicas, req.BrokerID)
					leaving = slices.Contains(now.RemovingReplicas, req.BrokerID)
					return dir == d.ID || left
				})
			}
		}
	}
}
