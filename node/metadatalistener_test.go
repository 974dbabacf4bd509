package node

import (
	"testing"

	"seedlog/clock/task"
	"seedlog/node/config"
	"seedlog/node/meta"
)

func TestListenersGetNoMetadataBeforeThisProcessHasRegistered(t *testing.T) {
	lifecycle := &brokerLifecycle{lifecycleDeps: lifecycleDeps{env: &env{cfg: &config.Config{NodeID: 1}}}, incarnation: meta.UUID{2}}
	var got []*meta.Delta
	l := registeredListener{registered: lifecycle.registeredIn, next: listenerFunc(func(_ *task.T, d *meta.Delta) { got = append(got, d) })}
	image := meta.Empty()
	for offset, incarnation := range []meta.UUID{{1}, {2}} {
		r := meta.Record{Body: &meta.RegisterBrokerRecord{BrokerID: 1, BrokerEpoch: int64(offset), IncarnationID: incarnation}}
		next, delta, err := image.Apply([]meta.Record{r}, int64(offset), 1)
		if err != nil {
			t.Fatal(err)
		}
		image = next
		l.MetadataChanged(nil, delta)
	}
	if len(got) != 1 || got[0].From.Offset >= 0 || got[0].To != image {
		t.Errorf("the listener gets %+v, want only the whole image with the second registration", got)
	}
}
