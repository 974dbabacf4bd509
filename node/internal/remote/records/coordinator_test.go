package records

import (
	"testing"

	"seedlog/node/meta"
)

func TestCatalogsHaveNoLayersWhileABrokerMayRunAnEarlierRelease(t *testing.T) {
	withWriter(t, func(w *writer) {
		for _, c := range []struct {
			name                    string
			first                   meta.RegisterBrokerRecord
			outdated, layered, want bool
		}{
			{name: "all are current"},
			{name: "one is outdated", outdated: true, layered: true, want: true},
			{name: "one is stopping", first: meta.RegisterBrokerRecord{InControlledShutdown: true}, want: true},
			{name: "one has stopped", first: meta.RegisterBrokerRecord{Fenced: true}, want: true},
			{name: "one has crashed", first: meta.RegisterBrokerRecord{Fenced: true}, layered: true},
		} {
			image, _, err := meta.Empty().Apply([]meta.Record{{Body: &c.first}, {Body: &meta.RegisterBrokerRecord{BrokerID: 1}}}, 2, 1)
			coordinator := &Coordinator{keeper: &keeper{layered: c.layered}, duty: new(duty), completeUntil: w.task.Now().Add(absentFor)}
			if got := coordinator.needsComplete(w.task, &cut{image: image, brokers: []int32{0, 1}, outdated: c.outdated}); got != c.want || err != nil {
				w.Errorf("%s: got %v, %v", c.name, got, err)
			}
		}
	})
}
