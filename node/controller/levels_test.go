package controller

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/node/meta"
)

// serving returns the registration request of a broker that supports metadata.version levels min to max.
func serving(id int32, incarnation byte, min, max int16) *kmsg.BrokerRegistrationRequest {
	req := registration(id, incarnation, -1, "")
	for i := range req.Features {
		if f := &req.Features[i]; f.Name == meta.MetadataVersionFeature {
			f.MinSupportedVersion, f.MaxSupportedVersion = min, max
		}
	}
	return req
}

func TestAnOlderControllerFinalizesNothingThatItDoesNotServe(t *testing.T) {
	w := newWorld(t, map[string]string{"internal.metadata.version.max": "26", "internal.eligible.leader.replicas.version.max": "0"})
	w.start(1)
	for _, c := range []struct {
		feature string
		level   int
		want    string
	}{
		{meta.MetadataVersionFeature, 27, "Local controller only supports versions 21-26"},
		{meta.MetadataVersionFeature, 26, ""},
		{meta.ELRVersionFeature, 1, "Local controller does not support this feature."},
	} {
		if why := w.finalize(upgrade, false, c.feature, c.level); !strings.Contains(why, c.want) || (why == "") != (c.want == "") {
			t.Errorf("%s %d: %q, want %q", c.feature, c.level, why, c.want)
		}
	}
}

func TestABrokerMustServeWhatIsFinalized(t *testing.T) {
	w := newWorld(t, nil)
	w.start(1)
	without := registration(2, 1, -1, "")
	without.Features = nil
	for _, c := range []struct {
		name string
		req  *kmsg.BrokerRegistrationRequest
		want *kerr.Error
	}{
		{"an older one", serving(2, 1, 21, 24), kerr.UnsupportedVersion},
		{"a newer one, that dropped it", serving(2, 1, 26, 30), kerr.UnsupportedVersion},
		{"one that says nothing", without, kerr.UnsupportedVersion},
		{"one that goes just so far", serving(2, 1, 21, 25), nil},
		{"the same with another build, while it is down", serving(2, 2, 21, 24), kerr.UnsupportedVersion},
	} {
		before := len(w.log)
		got := kerr.ErrorForCode(w.do(c.req).(*kmsg.BrokerRegistrationResponse).ErrorCode)
		if (c.want == nil && got != nil) || (c.want != nil && got != c.want) || (c.want != nil && len(w.log) != before) {
			t.Errorf("%s: %v and %d records, want %v", c.name, got, len(w.log)-before, c.want)
		}
	}
	// A fenced broker still limits upgrades until it is unregistered.
	if why := w.finalize(upgrade, false, meta.MetadataVersionFeature, 26); !strings.Contains(why, "Broker 2 only supports versions 21-25") {
		t.Error(why)
	}
	gone := kmsg.NewPtrUnregisterBrokerRequest()
	gone.BrokerID = 2
	w.do(gone)
	if why := w.finalize(upgrade, false, meta.MetadataVersionFeature, 26); why != "" {
		t.Error(why)
	}
}

func TestUnregisterController(t *testing.T) {
	w := newWorld(t, map[string]string{"node.id": "1"})
	unregister := func(id int32, want error) {
		t.Helper()
		resp := w.do(&kmsg.UnregisterControllerRequest{ControllerID: id}).(*kmsg.UnregisterControllerResponse)
		if got := kerr.ErrorForCode(resp.ErrorCode); got != want {
			t.Errorf("controller %d: %v, want %v", id, got, want)
		}
	}
	unregister(2, kerr.UnsupportedVersion)
	w.finalize(upgrade, false, meta.MetadataVersionFeature, 33)
	if why := w.finalize(safeDowngrade, false, meta.MetadataVersionFeature, 32); !strings.Contains(why, "might delete metadata") {
		t.Errorf("downgrade: %q", why)
	}
	w.do(&kmsg.ControllerRegistrationRequest{ControllerID: 2})
	unregister(1, kerr.InvalidRequest)
	unregister(2, nil)
	unregister(2, kerr.ControllerIDNotRegistered)
}

func TestCordonedBrokerGetsNoNewReplicas(t *testing.T) {
	w := newWorld(t, nil)
	w.start(2)
	all := registration(2, 1, -1, "").LogDirs
	for i, c := range []struct {
		level   int
		dirs    []meta.UUID
		records int
		want    error
	}{
		{29, all, 0, nil},
		{30, all, 1, kerr.InvalidReplicationFactor},
		{30, all, 0, kerr.InvalidReplicationFactor},
		{30, nil, 0, kerr.InvalidReplicationFactor},
		{30, []meta.UUID{}, 1, nil},
	} {
		w.finalize(upgrade, false, meta.MetadataVersionFeature, c.level)
		before := len(w.log)
		w.heartbeat(2, func(r *kmsg.BrokerHeartbeatRequest) { r.CordonedLogDirs = c.dirs })
		req := kmsg.NewPtrCreateTopicsRequest()
		req.ValidateOnly, req.Topics = true, []kmsg.CreateTopicsRequestTopic{{Topic: "t", NumPartitions: 1, ReplicationFactor: 2}}
		got := kerr.ErrorForCode(w.do(req).(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode)
		if got != c.want || len(w.log)-before != c.records {
			t.Errorf("step %d: %v and %d records, want %v and %d", i, got, len(w.log)-before, c.want, c.records)
		}
	}
}

// A node that restarts from a snapshot at the lower level has no cordons, so the others must not keep any.
func TestADowngradeClearsTheCordons(t *testing.T) {
	w := newWorld(t, nil)
	w.start(2)
	w.finalize(upgrade, false, meta.MetadataVersionFeature, 30)
	w.heartbeat(2, func(r *kmsg.BrokerHeartbeatRequest) { r.CordonedLogDirs = registration(2, 1, -1, "").LogDirs })
	if len(w.state.Image().Broker(2).CordonedLogDirs) == 0 {
		t.Fatal("the heartbeat has cordoned nothing")
	}

	if why := w.finalize(unsafeDowngrade, false, meta.MetadataVersionFeature, 29); why != "" {
		t.Fatal(why)
	}
	if dirs := w.state.Image().Broker(2).CordonedLogDirs; len(dirs) > 0 {
		t.Errorf("the metadata still has the cordons %v", dirs)
	}
}

// kafkaLevels returns the levels with which a node of Kafka registers.
func kafkaLevels() meta.Levels {
	levels := meta.SupportedFeatures()
	for i := range levels {
		if levels[i].Name == meta.MetadataVersionFeature {
			levels[i].Min = 7
		}
	}
	return levels
}

// Release 0.8.0 lists level 3 of seedlog.mirror.version, and the first releases list none of Seedlog's features.
func TestANodeOfAReleaseBefore090CannotRegister(t *testing.T) {
	current := meta.SupportedFeatures().WithGroupTypes().WithMirrors()
	for name, c := range map[string]struct {
		levels  meta.Levels
		refused bool
	}{
		"0.2.0": {meta.SupportedFeatures(), true},
		"0.8.0": {current.UpTo(meta.MirrorFeature, 3), true},
		"0.9.0": {current, false},
		"Kafka": {kafkaLevels(), false},
	} {
		controller := &kmsg.ControllerRegistrationRequest{ControllerID: 7}
		for _, f := range c.levels {
			controller.Features = append(controller.Features,
				kmsg.ControllerRegistrationRequestFeature{Name: f.Name, MinSupportedVersion: f.Min, MaxSupportedVersion: f.Max})
		}
		for _, req := range []kmsg.Request{registrationWith(7, 1, -1, "", c.levels), controller} {
			w := newWorld(t, nil)
			d := w.state.Decide(req, Input{NextOffset: int64(len(w.log))})
			var code int16
			switch resp := d.Response.(type) {
			case *kmsg.BrokerRegistrationResponse:
				code = resp.ErrorCode
			case *kmsg.ControllerRegistrationResponse:
				code = resp.ErrorCode
			}
			refused := code == kerr.UnsupportedVersion.Code && len(d.Records) == 0 && d.Event == releaseRefused{7}
			accepted := code == 0 && len(d.Records) == 1 && d.Event == nil
			if refused != c.refused || accepted == c.refused {
				t.Errorf("%s, %T: code %d, %d records, event %v", name, req, code, len(d.Records), d.Event)
			}
		}
	}
}
