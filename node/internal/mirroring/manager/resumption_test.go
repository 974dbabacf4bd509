package manager

import (
	"errors"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/node/config"
	"seedlog/node/internal/metatest"
	"seedlog/node/internal/mirroring/link"
	"seedlog/node/meta"
	"seedlog/node/mirror"
	"seedlog/sim/sched"
	"seedlog/sim/trace"
)

// standby is one broker with the mirror "clicks", which has no group at first.
type standby struct {
	image *meta.Image
	// These say what happens when the mirror is to be paused.
	offsetArrives, controllerFails, coordinatorFails bool
}

func stateRecord(state mirror.State) meta.Body {
	return &meta.ConfigRecord{ResourceType: meta.TopicResource, ResourceName: "clicks", Name: link.StateSetting, Value: new(string(state))}
}

func (s *standby) Propose(_ *task.T, req kmsg.Request, _ clock.Instant) (kmsg.Response, int64, error) {
	if changes, _ := link.Changes(req.(*kmsg.AlterPartitionRequest)); s.controllerFails || changes[0].Kind != link.Pause {
		return nil, 0, errors.New("refused")
	}
	s.image, _ = metatest.Append(s.image, stateRecord(mirror.Paused))
	resp := new(kmsg.AlterPartitionResponse)
	link.Outcome{Errors: []*mirror.Error{nil}}.Attach(resp)
	return resp, s.image.Offset, nil
}

func (s *standby) paused() bool { return link.StateOf(s.image, "clicks") == mirror.Paused }

func (s *standby) report(*task.T, Query) Report {
	if s.paused() && s.coordinatorFails {
		return Report{Error: "loading"}
	}
	return Report{
		Partitions:   map[string][]mirror.Partition{meta.UUIDString(meta.UUID{1}): {{}}},
		Coordinators: link.Leadership(nil),
		Resumed:      &Resumed{Consumed: map[string]bool{"clicks": s.paused() && s.offsetArrives}},
	}
}

func TestAForcedPromotionPausesCleanupUnlessNoOffsetCanArrive(t *testing.T) {
	const chosenMs = 5000
	cfg, _, err := config.Parse(nil)
	if err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		standby
		dryRun bool
		wantMs int64
	}{
		"no group":       {wantMs: -1},
		"a dry run":      {dryRun: true, wantMs: -1},
		"a late offset":  {standby: standby{offsetArrives: true}, wantMs: chosenMs},
		"no controller":  {standby: standby{controllerFails: true}, wantMs: chosenMs},
		"no coordinator": {standby: standby{coordinatorFails: true}, wantMs: chosenMs},
	} {
		c.image, _ = metatest.Append(meta.Empty(),
			&meta.RegisterBrokerRecord{BrokerID: 1, Features: []meta.FeatureRange{{Name: meta.MirrorFeature, Max: 3}}},
			&meta.TopicRecord{Name: "clicks", TopicID: meta.UUID{1}},
			&meta.PartitionRecord{TopicID: meta.UUID{1}, Replicas: []int32{1}, ISR: []int32{1}, Leader: 1},
			stateRecord(mirror.Mirroring))
		r := resumer{&broker{ownReport: c.report, Env: Env{
			Self: 1, Controller: &c.standby,
			Config:        func() *config.Config { return cfg },
			Image:         func() *meta.Image { return c.image },
			BrokerEpoch:   func() int64 { return 0 },
			AwaitMetadata: func(*task.T, int64, clock.Instant) task.Reason { return task.Woken },
		}}}
		var changes []link.Change
		s := sched.New(1, sched.Calm(), new(trace.Log))
		task.NewGroup(s.NewRuntime("broker", sched.ClockParams{}), "test").Go("promote", func(t *task.T) {
			changes, _ = r.prepare(t, link.All(c.image), chosenMs, c.dryRun, t.Now().Add(time.Second))
		})
		s.Run(func() bool { return changes != nil }, clock.Never)
		s.Close()
		if len(changes) != 1 || changes[0].PauseMs != c.wantMs || c.dryRun && c.paused() {
			t.Errorf("%s: got %+v, want a pause of %d ms; the mirror is paused: %t", name, changes, c.wantMs, c.paused())
		}
	}
}
