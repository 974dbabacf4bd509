// Package asker has a client that asks one broker for whatever clients ask, whether or not that broker has the role to answer.
//
// Other clients look for the leader or the coordinator first, so they seldom reach a broker that is just gaining or losing a role. An asker's
// requests are valid and change nothing. It judges nothing itself: package answers sees its responses on the wire.
package asker

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock/task"
	"seedlog/scenarios/client"
)

// ClientID begins the client ID of each asker.
const ClientID = "asker"

// Asker is a client of the broker at Env.Addr.
type Asker struct {
	client.Env
	// Known is shared by the askers of a run, so that each also asks for what only other brokers have.
	Known *Known
	// Wanted reports whether to ask now.
	Wanted func() bool
	// Budget is the largest number of requests.
	Budget int
}

// Run asks at the pace of the Env, until the faults end or the budget is spent.
func (a *Asker) Run(t *task.T) {
	link := a.NewLink(a.Addr)
	link.ClientID = ClientID + "-" + a.Name
	defer link.Close()

	for a.Budget > 0 && !a.Enough() && t.Sleep(t.Now().Add(time.Duration(a.Rand.Int64N(int64(2*a.Pace))))) {
		if a.Wanted() {
			a.Budget--
			a.Known.learn(link.Call(t, a.Known.question(a.Rand)))
		}
	}
}

// Known holds the names that responses have shown. It forgets none, so that askers also ask for what has been deleted.
type Known struct {
	partitions       []partition
	groups           []string
	transactionalIDs []string
}

// partition is what responses have last shown of a partition.
type partition struct {
	topic string
	id    [16]byte
	index int32

	epoch          int32
	end, timestamp int64
}

func (k *Known) learn(resp kmsg.Response) {
	switch resp := resp.(type) {
	case *kmsg.MetadataResponse:
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				known := k.partition(*t.Topic, p.Partition)
				known.id = t.TopicID
				known.epoch = max(p.LeaderEpoch, 0)
			}
		}
	case *kmsg.ListOffsetsResponse:
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				known := k.partition(t.Topic, p.Partition)
				known.end = max(known.end, p.Offset)
				known.timestamp = max(known.timestamp, p.Timestamp)
			}
		}
	case *kmsg.ListGroupsResponse:
		for _, g := range resp.Groups {
			k.groups = withName(k.groups, g.Group)
		}
	case *kmsg.ListTransactionsResponse:
		for _, t := range resp.TransactionStates {
			k.transactionalIDs = withName(k.transactionalIDs, t.TransactionalID)
		}
	}
}

func (k *Known) partition(topic string, index int32) *partition {
	i := slices.IndexFunc(k.partitions, func(p partition) bool { return p.topic == topic && p.index == index })
	if i < 0 {
		i = len(k.partitions)
		k.partitions = append(k.partitions, partition{topic: topic, index: index})
	}
	return &k.partitions[i]
}

// withName adds a name to a list, unless it is there or empty. Only old versions of a few APIs take an empty name.
func withName(list []string, name string) []string {
	if name == "" || slices.Contains(list, name) {
		return list
	}
	return append(list, name)
}
