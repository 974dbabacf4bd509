package cluster

import (
	"fmt"
	"io"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/cmd/seedlog/internal/cli"
	"seedlog/node/partition"
)

// ImpairedBroker is a running broker that reports a problem with its network or disk.
type ImpairedBroker struct {
	Broker      int32   `json:"broker"`
	Isolated    bool    `json:"isolated"`
	DiskStalled bool    `json:"diskStalled"`
	CannotReach []int32 `json:"cannotReach"`
}

func (h *Health) addImpairment(broker int32, resp *kmsg.DescribeLogDirsResponse) {
	i := partition.ReadImpairment(&resp.UnknownTags)
	if !i.Any() {
		return
	}
	b := ImpairedBroker{Broker: broker, Isolated: i.Isolated, DiskStalled: i.DiskStalled, CannotReach: []int32{}}
	for _, m := range i.Unreachable {
		b.CannotReach = append(b.CannotReach, m.ID)
	}
	h.Impaired = append(h.Impaired, b)
}

func (h *Health) printImpairments(w io.Writer) {
	for _, b := range h.Impaired {
		if b.Isolated {
			fmt.Fprintf(w, "Broker %d is isolated from the cluster, and sends its clients away\n", b.Broker)
		}
		if b.DiskStalled {
			fmt.Fprintf(w, "Broker %d has a disk that hangs\n", b.Broker)
		}
		if len(b.CannotReach) > 0 {
			fmt.Fprintf(w, "Broker %d cannot reach the inter-broker listener of: %s\n", b.Broker, cli.IDList(b.CannotReach))
		}
	}
}
