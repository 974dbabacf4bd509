package controllermodel

import (
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock"
	"seedlog/node/config"
	"seedlog/node/controller"
	"seedlog/node/event"
	"seedlog/node/internal/security/acl"
	"seedlog/node/meta"
	"seedlog/sim/model"
)

const (
	clusterID           = "cluster"
	maxPartitions       = 3
	minISRName          = "min.insync.replicas"
	uncleanElectionName = "unclean.leader.election.enable"
)

// world is the test fixture: a controller whose metadata log is in memory and commits every record at once.
type world struct {
	t      *model.T
	state  *controller.State
	static *config.Config
	now    clock.Instant
	log    []meta.Record
	view   // the metadata as a fully caught-up broker sees it

	caller  acl.Subject
	written int // the number of records that the last request wrote
	onDelta func(*meta.Delta)
}

func newWorld(t *model.T) *world {
	w := &world{t: t, view: view{meta.Empty(), model.Range(t, minISRName, 1, 3)}}
	var err error
	if w.static, _, err = config.Parse(map[string]string{
		"log.dirs": "d", minISRName: strconv.Itoa(w.staticMinISR), config.PolicyMaxPartitions: strconv.Itoa(maxPartitions),
		"authorizer.class.name": config.StandardAuthorizer, "delegation.token.secret.key": "secret",
		"delete.topic.enable":                       strconv.FormatBool(!t.OneIn(8, "no deletions")),
		"delegation.token.expiry.time.ms":           strconv.Itoa(tokenExpiryMs),
		"delegation.token.max.lifetime.ms":          strconv.Itoa(tokenLifetimeMs),
		"delegation.token.expiry.check.interval.ms": strconv.Itoa(tokenSweepMs),
	}); err != nil {
		t.Fatalf("%v", err)
	}
	w.state = controller.New(clusterID, w.static, meta.Empty())
	w.append(w.state.Activate(w.now, meta.BootstrapRecords()))
	return w
}

func (w *world) unixMs() int64 { return 1_700_000_000_000 + w.now.Sub(0).Milliseconds() }

func (w *world) append(records []meta.Record) {
	if len(records) == 0 {
		return
	}
	records = w.encoded(records)
	w.log = append(w.log, records...)
	delta, err := w.state.Replay(records, int64(len(w.log)-1), 1)
	if err != nil {
		w.t.Fatalf("%v", err)
	}
	if w.image, _, err = w.image.Apply(records, int64(len(w.log)-1), 1); err != nil {
		w.t.Fatalf("%v", err)
	}
	if err := controller.CheckInvariants(delta); err != nil {
		w.t.Fatalf("%v", err)
	}
	controller.Events(delta, w.countEvent)
	if w.checkInvariants(); w.onDelta != nil {
		w.onDelta(delta)
	}
}

// countEvent counts events by name, and elections also by their kind.
func (w *world) countEvent(e event.Event) {
	w.t.Reach(e.Name())
	if l, ok := e.(controller.LeaderChanged); ok {
		w.t.Reach(l.How)
	}
}

func (w *world) do(req kmsg.Request) kmsg.Response {
	d := w.state.Decide(req, controller.Input{NextOffset: int64(len(w.log)), Now: w.now, UnixMs: w.unixMs(), Rand: w.t.Rand, Caller: w.caller})
	w.written = len(d.Records)
	w.append(d.Records)
	return d.Response
}

// checkInvariants checks that each partition's ISR and ELR are valid, disjoint subsets of its replicas, and
// that its leader is in the ISR (I8 in docs/internals/invariants.md).
func (w *world) checkInvariants() {
	for t := range w.image.Topics() {
		for id, p := range t.Partitions {
			name := partitionKey{t.ID, int32(id)}
			for _, b := range append(append([]int32{}, p.ISR...), p.ELR...) {
				if !slices.Contains(p.Replicas, b) {
					w.t.Fatalf("%s: %d is no replica", name, b)
				}
			}
			for _, b := range p.ELR {
				if slices.Contains(p.ISR, b) {
					w.t.Fatalf("%s: ISR and ELR share %d", name, b)
				}
			}
			if w.elrEnabled() && len(p.ISR) >= min(w.minISR(t.Name), len(p.Replicas)) && len(p.ELR) > 0 {
				w.t.Fatalf("%s: a large enough ISR and an ELR", name)
			}
			for _, b := range p.ISR {
				lastMember := !w.elrEnabled() && len(p.ISR) == 1
				if x := w.image.Broker(b); !lastMember && (x == nil || !x.Active()) {
					w.t.Fatalf("%s: broker %d, fenced or stopping, in the ISR", name, b)
				}
			}
			if p.Leader >= 0 && !slices.Contains(p.ISR, p.Leader) {
				w.t.Fatalf("%s: the leader is not in the ISR", name)
			}
		}
	}
}

func registration(id int32, incarnation byte, previous int64, rack string) *kmsg.BrokerRegistrationRequest {
	req := kmsg.NewPtrBrokerRegistrationRequest()
	req.Version, req.BrokerID, req.ClusterID, req.PreviousBrokerEpoch = 4, id, clusterID, previous
	req.IncarnationID = [16]byte{1, byte(id), incarnation}
	if rack != "" {
		req.Rack = &rack
	}
	l := kmsg.NewBrokerRegistrationRequestListener()
	l.Name, l.Host, l.Port = "PLAINTEXT", "127.0.0.1", 9092
	req.Listeners = append(req.Listeners, l)
	for _, f := range meta.SupportedFeatures().WithMirrors() {
		x := kmsg.NewBrokerRegistrationRequestFeature()
		x.Name, x.MinSupportedVersion, x.MaxSupportedVersion = f.Name, f.Min, f.Max
		req.Features = append(req.Features, x)
	}
	return req
}

func (w *world) heartbeat(id int32, change func(*kmsg.BrokerHeartbeatRequest)) *kmsg.BrokerHeartbeatResponse {
	req := kmsg.NewPtrBrokerHeartbeatRequest()
	req.Version, req.BrokerID = 1, id
	if b := w.image.Broker(id); b != nil {
		req.BrokerEpoch = b.Epoch
	}
	req.CurrentMetadataOffset = w.image.Offset
	if change != nil {
		change(req)
	}
	return w.do(req).(*kmsg.BrokerHeartbeatResponse)
}

func createRequest(name string, partitions int32, factor int16) *kmsg.CreateTopicsRequest {
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Version = 7
	t := kmsg.NewCreateTopicsRequestTopic()
	t.Topic, t.NumPartitions, t.ReplicationFactor = name, partitions, factor
	req.Topics = append(req.Topics, t)
	return req
}

func isrOf(pairs ...int64) []kmsg.AlterPartitionRequestTopicPartitionNewEpochISR {
	var out []kmsg.AlterPartitionRequestTopicPartitionNewEpochISR
	for i := 0; i < len(pairs); i += 2 {
		x := kmsg.NewAlterPartitionRequestTopicPartitionNewEpochISR()
		x.BrokerID, x.BrokerEpoch = int32(pairs[i]), pairs[i+1]
		out = append(out, x)
	}
	return out
}
