package controllermodel

import (
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock"
	"seedlog/node/config"
	"seedlog/node/controller"
	"seedlog/node/controller/controllertest"
	"seedlog/node/controller/handover"
	"seedlog/node/meta"
	"seedlog/node/security/acl"
	"seedlog/sim/model"
)

const (
	clusterID           = controllertest.ClusterID
	maxPartitions       = 3
	defaultPartitions   = 2
	defaultFactor       = 2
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

	minISRUnchosen bool // neither the file nor an operator has set the cluster's min.insync.replicas

	afterOutage bool // the active controller began after an outage of the quorum, or must suspect one

	request     kmsg.Request // the request that the controller is deciding, or nil
	caller      acl.Subject
	ignoresCase bool // whether the file system does
	written     int  // the number of records that the last request wrote
	onDelta     func(*meta.Delta)
}

func newWorld(t *model.T) *world {
	w := &world{t: t, view: view{meta.Empty(), model.Range(t, minISRName, 1, 3)}}
	props := map[string]string{
		"log.dirs": "d", minISRName: strconv.Itoa(w.staticMinISR), config.PolicyMaxPartitions: strconv.Itoa(maxPartitions),
		"authorizer.class.name": config.StandardAuthorizer, "delegation.token.secret.key": "secret",
		"num.partitions":                            strconv.Itoa(defaultPartitions),
		"default.replication.factor":                strconv.Itoa(defaultFactor),
		"delete.topic.enable":                       strconv.FormatBool(!t.OneIn(8, "no deletions")),
		"delegation.token.expiry.time.ms":           strconv.Itoa(tokenExpiryMs),
		"delegation.token.max.lifetime.ms":          strconv.Itoa(tokenLifetimeMs),
		"delegation.token.expiry.check.interval.ms": strconv.Itoa(tokenSweepMs),
	}
	w.minISRUnchosen = w.staticMinISR == 1 && t.OneIn(2, "no min.insync.replicas")
	if w.minISRUnchosen {
		delete(props, minISRName)
	}
	var err error
	if w.static, _, err = config.Parse(props); err != nil {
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
	w.checkEvents(delta)
	if err := controllertest.CheckPartitions(w.image, w.elrEnabled(), w.minISR); err != nil {
		w.t.Fatalf("%v", err)
	}
	if w.onDelta != nil {
		w.onDelta(delta)
	}
}

func (w *world) do(req kmsg.Request) kmsg.Response {
	w.request = req
	defer func() { w.request = nil }()

	wait := &handover.Wait{Limit: time.Millisecond}
	decide := func() controller.Decision {
		in := controller.Input{NextOffset: int64(len(w.log)), Now: w.now, UnixMs: w.unixMs(), Rand: w.t.Rand, Caller: w.caller, HandOver: wait}
		in.IgnoresCase = w.ignoresCase
		return w.state.Decide(req, in)
	}

	d := decide()
	if d.Response == nil { // the leaders stay silent, which must delay the command only until the limit
		before := w.image
		w.append(d.Records)
		if _, changes := w.image.Since(before); !changes.Empty() || w.state.HandedOver(wait, w.now) {
			w.t.Fatalf("a deferred command has changed the metadata, or does not wait")
		}
		w.now = wait.Deadline()
		d = decide()
	}
	w.written = len(d.Records)
	w.append(d.Records)
	return d.Response
}

func (w *world) heartbeat(id int32, change func(*kmsg.BrokerHeartbeatRequest)) *kmsg.BrokerHeartbeatResponse {
	return w.do(controllertest.Heartbeat(w.image, id, change)).(*kmsg.BrokerHeartbeatResponse)
}

func registration(id int32, incarnation byte, previous int64, rack string) *kmsg.BrokerRegistrationRequest {
	return controllertest.Registration(id, incarnation, previous, rack, meta.SupportedFeatures().WithMirrors())
}
