package cluster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/cmd/internal/cli"
)

const rackSetting = "broker.rack"

var errNoRack = errors.New("it has no " + rackSetting)

// UnknownZone is a broker or a voter whose zone could not be read.
type UnknownZone struct {
	ID     int32  `json:"id"`
	Reason string `json:"reason"`
}

// zoneMap says in which zone each broker and each voter is. A node's zone is its broker.rack.
type zoneMap struct {
	members map[string][]int32
	unknown []UnknownZone
}

// readZones finds the zones of the registered brokers and of the voters.
//
// A broker's rack is in the cluster's metadata, but a controller registers none. So each voter that is not a broker
// is asked for its setting, at its controller listener and with the connection settings in f. That often fails,
// because the listener is closed to clients. The voter's zone is then unknown, which is not an error.
func readZones(ctx context.Context, f *cli.ClientFlags, s *State, q *quorumState) zoneMap {
	zones := zoneMap{members: map[string][]int32{}}
	controllers := q.voters()
	for _, b := range s.Brokers {
		zones.add(b.ID, cli.Text(b.Rack), nil)
		controllers = without(controllers, b.ID)
	}

	racks := make([]string, len(controllers))
	failures := make([]error, len(controllers))
	var requests sync.WaitGroup
	for i, id := range controllers {
		requests.Go(func() { racks[i], failures[i] = readControllerRack(ctx, f, id, q.addresses[id]) })
	}
	requests.Wait()

	for i, id := range controllers {
		zones.add(id, racks[i], failures[i])
	}
	return zones
}

func (z *zoneMap) add(id int32, rack string, err error) {
	if err == nil && rack == "" {
		err = errNoRack
	}
	if err != nil {
		z.unknown = append(z.unknown, UnknownZone{id, err.Error()})
		return
	}
	z.members[rack] = append(z.members[rack], id)
}

// nodesIn returns the nodes that are known to be in a zone. It fails if there are none, because a misspelt zone
// must not be reported as safe to stop.
func (z *zoneMap) nodesIn(zone string) ([]int32, error) {
	switch {
	case len(z.members) == 0:
		return nil, fmt.Errorf("no node has a %s, so name the nodes of zone %q with --ids instead", rackSetting, zone)
	case z.members[zone] == nil:
		return nil, fmt.Errorf("no node has %s=%q; the zones are %q", rackSetting, zone, slices.Sorted(maps.Keys(z.members)))
	}
	return z.members[zone], nil
}

// readControllerRack returns the broker.rack of the controller at an address, or "" if it has none. A node describes
// only its own settings, so a wrong address cannot yield the rack of a node with another ID.
func readControllerRack(ctx context.Context, f *cli.ClientFlags, id int32, address string) (string, error) {
	if address == "" {
		return "", errors.New("the quorum's leader does not list its address")
	}
	cl, err := f.Client(kgo.SeedBrokers(address))
	if err != nil {
		return "", err
	}
	defer cl.Close()

	ctx, cancel := context.WithTimeout(ctx, cli.BrokerTimeout)
	defer cancel()
	req := kmsg.NewPtrDescribeConfigsRequest()
	req.Resources = []kmsg.DescribeConfigsRequestResource{
		{ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: fmt.Sprint(id), ConfigNames: []string{rackSetting}},
	}
	resp, err := req.RequestWith(ctx, cli.Bootstrap(cl))
	if err != nil {
		return "", fmt.Errorf("its controller listener %s did not answer: %w", address, err)
	}

	for _, resource := range resp.Resources {
		if err := cli.ResponseError(resource.ErrorCode, resource.ErrorMessage); err != nil {
			return "", fmt.Errorf("its controller listener %s did not describe %s: %w", address, rackSetting, err)
		}
		for _, c := range resource.Configs {
			if c.Name == rackSetting {
				return cli.Text(c.Value), nil
			}
		}
	}
	return "", nil
}
