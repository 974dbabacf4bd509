package cluster

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/node/partition"
)

func TestHealthNamesImpairedBrokers(t *testing.T) {
	var h Health
	for id, i := range []partition.Impairment{
		{},
		{Isolated: true},
		{DiskStalled: true, Unreachable: []partition.Member{{ID: 3, BrokerEpoch: 7}}},
	} {
		resp := kmsg.NewPtrDescribeLogDirsResponse()
		i.Attach(&resp.UnknownTags)
		h.addImpairment(int32(id), resp)
	}
	var out strings.Builder
	h.print(&out, allNames)
	want := `Broker 1 is isolated from the cluster, and sends its clients away
Broker 2 has a disk that hangs
Broker 2 cannot reach the inter-broker listener of: 3
`
	if len(h.Impaired) != 2 || out.String() != want {
		t.Errorf("%d impaired brokers:\n%s", len(h.Impaired), out.String())
	}
}
