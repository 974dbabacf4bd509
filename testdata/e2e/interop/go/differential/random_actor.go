package main

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// An actor plays all clients of one sequence on one broker. It keeps what the broker has told them, and waits
// after each step until the broker has finished the work that the step has started.
type actor struct {
	*broker
	values  map[string]string // the variables that are numbers or text, without the "$"
	aliases map[any]string    // the same names on both brokers for generated topic, member and producer IDs

	produced          map[producerPartition]producedBatch
	refused           map[producerPartition]int32                  // the lowest first sequence of the refused batches and the retries
	refusedInVersion1 map[producerPartition]bool                   // in any epoch
	joins             map[string]map[string]*kmsg.JoinGroupRequest // the last accepted join of each group and classic member
}

func newActor(b *broker) *actor {
	a := &actor{
		broker:            b,
		values:            map[string]string{"time": fmt.Sprint(baseTimeMs), "long": strings.Repeat("m", 5000), "session": "0", "sessionEpoch": "0"},
		aliases:           map[any]string{},
		produced:          map[producerPartition]producedBatch{},
		refused:           map[producerPartition]int32{},
		refusedInVersion1: map[producerPartition]bool{},
		joins:             map[string]map[string]*kmsg.JoinGroupRequest{},
	}
	clear(b.vars)
	a.defineTopics()
	a.defineProducers()
	a.defineGroups()
	return a
}

// An outcome is what a step has shown on one broker.
type outcome struct {
	// situation describes the state that the step has met, so that an allowance can be limited to it.
	situation string
	fields    fields
}

// play sends one step. For a request that may change a group or a transaction, the outcome includes the new state.
func (a *actor) play(s step) outcome {
	req := a.request(s.key, s.version, a.resolve(s.text()))
	switch r := req.(type) {
	case *kmsg.CreateTopicsRequest, *kmsg.DeleteTopicsRequest, *kmsg.CreatePartitionsRequest, *kmsg.AlterConfigsRequest, *kmsg.IncrementalAlterConfigsRequest:
		return a.changeTopics(req)
	case *kmsg.MetadataRequest:
		return a.metadata(r)
	case *kmsg.ProduceRequest:
		return a.produce(r)
	case *kmsg.FetchRequest:
		return a.fetch(r)
	case *kmsg.ListOffsetsRequest:
		return a.listOffsets(r)
	case *kmsg.InitProducerIDRequest, *kmsg.AddPartitionsToTxnRequest, *kmsg.AddOffsetsToTxnRequest, *kmsg.EndTxnRequest:
		return a.transact(req)
	case *kmsg.TxnOffsetCommitRequest:
		result := a.transact(req)
		a.showNewGroups(result.fields)
		return result
	case *kmsg.OffsetCommitRequest:
		f := a.flatten(a.send(req))
		a.showNewGroups(f)
		return outcome{fields: f}
	case *kmsg.JoinGroupRequest:
		return a.inGroup(r.Group, func() fields { return a.join(r) })
	case *kmsg.SyncGroupRequest:
		return a.inGroup(r.Group, func() fields { return a.sync(r) })
	case *kmsg.LeaveGroupRequest:
		return a.inGroup(r.Group, func() fields { return a.flatten(a.send(r)) })
	case *kmsg.ConsumerGroupHeartbeatRequest:
		repeats := a.repeatsStaticJoin(r)
		out := a.inGroup(r.Group, func() fields { return a.consumerHeartbeat(r) })
		if repeats {
			out.situation = repeatedStaticJoin
		}
		return out
	}
	return outcome{fields: a.flatten(a.send(req))}
}

var variable = regexp.MustCompile(`\$(\w+(?:\.-?\w+)*)([+-]\d+)?`)

// resolve replaces the variables that are numbers or text. A number may be followed by +N or -N. broker.fill
// replaces the other variables. Below, T is a topic, P a partition, X a producer, G a group and M a member.
//
//	$id-T, $old-T              the topic's ID, and its ID before it was last deleted
//	$start.T.P, $end.T.P       the partition's first and next offset
//	$time                      the timestamp from which those of the batches count
//	$session, $sessionEpoch    the fetch session and its next epoch
//	$producer.X, $epoch.X      the ID and epoch that the producer was last given
//	$member.G.M, $protocol.G   the ID and protocol that a classic member was last given
//	$generation.G.M            the generation or epoch that a member was last given
//	$assigned.G.M              the partitions that a member of the consumer protocol was last given
//	$subscription.TT           a classic member's metadata for the topics with these one-letter names
//	$assignment.P              a classic member's assignment of one partition of the topic a
//	$long                      text that is too long for the metadata of an offset
func (a *actor) resolve(body string) string {
	return variable.ReplaceAllStringFunc(body, func(text string) string {
		match := variable.FindStringSubmatch(text)
		value, ok := a.values[match[1]]
		if parts := strings.Split(match[1], "."); parts[0] == "start" || parts[0] == "end" {
			value = a.logOffset(parts[0], parts[1], parts[2])
			ok = true
		}
		switch {
		case !ok:
			return text
		case match[2] != "":
			return fmt.Sprint(number(value) + number(match[2]))
		}
		return "'" + value + "'"
	})
}

func number(text string) int64 {
	n, _ := strconv.ParseInt(text, 10, 64)
	return n
}

// set defines the variable whose name consists of the parts. It removes the run's prefix from them.
func (a *actor) set(value any, parts ...string) { a.values[variableName(parts...)] = fmt.Sprint(value) }

func (a *actor) get(parts ...string) string { return a.values[variableName(parts...)] }

func variableName(parts ...string) string {
	return strings.ReplaceAll(strings.Join(parts, "."), prefix, "")
}

// alias names a generated ID by its owner and by the order of its appearance.
func (a *actor) alias(id any, owner string) {
	if a.aliases[id] == "" {
		a.aliases[id] = fmt.Sprintf("%s/%d", variableName(owner), len(a.aliases))
	}
}

// include adds the fields of another response to f, below the given name.
func (f fields) include(name string, other fields) {
	for path, value := range other {
		f[name+"."+path] = value
	}
}

func (f fields) hasCode(code string) bool { return slices.Contains(f.errorCodes(), code) }

// cleanUp removes what would slow down later sequences.
func (a *actor) cleanUp() {
	a.abortTransactions()
	a.deleteGroups()
	a.do(kmsg.Fetch, 12, a.resolve(`SessionID:$session SessionEpoch:-1`))
	a.do(kmsg.DeleteTopics, 5, `TopicNames:[~a ~b]`)
}
