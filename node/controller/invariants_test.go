package controller

import (
	"strings"
	"testing"

	"seedlog/node/meta"
)

func TestCheckNoticesAnImpossibleDecision(t *testing.T) {
	topic := meta.UUID{1}
	image := mustApply(meta.Empty(), []meta.Record{
		{Body: &meta.RegisterBrokerRecord{BrokerID: 1}},
		{Body: &meta.TopicRecord{Name: "t", TopicID: topic}},
		{Body: &meta.PartitionRecord{TopicID: topic, Replicas: []int32{1, 2, 3}, ISR: []int32{1, 2}, Leader: 1}},
	})
	change := func(edit func(*meta.PartitionChangeRecord)) meta.Body {
		r := meta.NewPartitionChange(topic, 0)
		edit(r)
		return r
	}
	for want, body := range map[string]meta.Body{
		"is not a replica":           change(func(r *meta.PartitionChangeRecord) { r.ISR = []int32{1, 4} }),
		"the leader is not in":       change(func(r *meta.PartitionChangeRecord) { r.ISR = []int32{2} }),
		"overlap":                    change(func(r *meta.PartitionChangeRecord) { r.EligibleLeaderReplicas = []int32{2} }),
		"leader epoch has not grown": change(func(r *meta.PartitionChangeRecord) { r.Replicas = []int32{1, 2} }),
		"broker 2 is not active":     change(func(r *meta.PartitionChangeRecord) { r.Leader = 2 }),
		"still leads":                &meta.BrokerRegistrationChangeRecord{BrokerID: 1, Fenced: 1},
	} {
		_, delta, err := image.Apply([]meta.Record{{Body: body}}, image.Offset+1, 1)
		if err == nil {
			err = CheckInvariants(delta)
		}
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
