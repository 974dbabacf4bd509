package access

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"seedlog/cmd/seedlogtest"
)

// Other Kafka services have quotas that Apache Kafka lacks.
func TestAnUnknownQuotaIsRefusedAlone(t *testing.T) {
	cl, err := kgo.NewClient(kgo.SeedBrokers(seedlogtest.Start(t).Brokers()...))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	source := &cluster{quotas: kadm.DescribedClientQuotas{{
		Entity: kadm.ClientQuotaEntity{{Type: "user"}},
		Values: kadm.ClientQuotaValues{{Key: "producer_byte_rate", Value: 1}, {Key: "producer_ids_rate", Value: 2}},
	}}}
	for _, want := range []status{missing, added, present} {
		var here cluster
		if err := here.read(t.Context(), cl, nil); err != nil {
			t.Fatal(err)
		}
		p, err := newPlan(source, &here, scope{}, nil)
		if err != nil {
			t.Fatal(err)
		}
		p.DryRun = want == missing
		if err := p.apply(t.Context(), cl); err == nil || p.Quotas[0].Status != want || p.Quotas[1].Status != refused {
			t.Errorf("want %s and refused, got %v: %q", want, err, p.lines())
		}
	}
}
