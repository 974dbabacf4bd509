package config

import (
	"testing"

	"seedlog/node/meta"
)

func TestGroupSettingsAreCheckedAsInKafka(t *testing.T) {
	c := defaultGroups()
	if n := len(c.DescribeGroup(nil)); n != 21 {
		t.Errorf("%d group settings are listed, want Kafka's 21", n)
	}
	for name, values := range map[string]struct{ good, bad []string }{
		"consumer.session.timeout.ms":      {[]string{"45000", "60000"}, []string{"44999", "60001", "x"}},
		"share.heartbeat.interval.ms":      {[]string{"15000"}, []string{"4999", "15001"}},
		"share.record.lock.duration.ms":    {[]string{"15000", "60000"}, []string{"14999", "60001"}},
		"share.delivery.count.limit":       {[]string{"2", "10"}, []string{"1", "11"}},
		"share.partition.max.record.locks": {[]string{"100", "4000"}, []string{"99", "4001"}},
		"share.auto.offset.reset": {
			[]string{"earliest", "by_duration:PT1H"},
			[]string{"none", "by_duration", "by_duration:P", "by_duration:PT", "by_duration:PT-1S", "by_duration:PT1S1H"},
		},
		"share.isolation.level":              {[]string{"read_committed"}, []string{"committed"}},
		"streams.num.standby.replicas":       {[]string{"2"}, []string{"-1", "3"}},
		"streams.task.offset.interval.ms":    {[]string{"15000"}, []string{"14999"}},
		"streams.assignor.name":              {[]string{"sticky"}, []string{"range"}},
		"streams.rack.aware.assignment.tags": {[]string{"", "zone,rack"}, []string{"zone,zone"}},
		"errors.deadletterqueue.topic.name":  {[]string{"", "dlq.a"}, []string{"__a"}},
		"no.such.setting":                    {nil, []string{"1"}},
	} {
		for i, value := range append(values.good, values.bad...) {
			if err := c.CheckGroup(map[string]string{name: value}); (err == nil) != (i < len(values.good)) {
				t.Errorf("%s=%s: %v", name, value, err)
			}
		}
	}
}

func TestOverridesAreHeldToTheBrokersBounds(t *testing.T) {
	got := DefaultShareGroups().With(meta.Config{
		{Name: "share.auto.offset.reset", Value: "by_duration:P1DT2H3M4.5S"},
		{Name: "share.delivery.count.limit", Value: "25"},
		{Name: "share.renew.acknowledge.enable", Value: "false"},
	})
	wantReset := OffsetReset{ByDuration: true, DurationMs: 93_784_500}
	if got.AutoOffsetReset != wantReset || got.DeliveryCountLimit != 10 || got.RenewAcknowledge || got.RecordLockDurationMs != 30000 {
		t.Errorf("got %+v", got)
	}
}
