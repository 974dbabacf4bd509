package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
	"pgregory.net/rapid"
)

// The names that sequences use. They are few, so that the steps of a sequence affect each other.
var (
	topicNames = []string{"a", "b"}
	groupNames = []string{"g", "h"}
	txnNames   = []string{"x", "y"}
)

// An operation draws a few steps that belong together, and usually one.
type operation func(*generator)

// A generator draws one sequence. It does not know the brokers' state: a step names IDs, epochs and offsets by
// variables, and so still makes sense after shrink has removed other steps.
type generator struct {
	t      *rapid.T
	steps  sequence
	joined map[string]bool // the members that earlier steps have tried to join, by group and name

	// The other fields are drawn once for the sequence.
	topics, groups, txns, classicNames []string
	mistakeOdds                        int  // one in so many places has a mistake; 0 means none
	txnProtocol                        int  // 1 or 2; 0 means that each request chooses
	sharedGroups                       bool // whether classic members and those of the consumer protocol join the same groups
}

// sequences draws the cases of the random suite. Each case uses a random subset of the operations, so that an
// operation that destroys state does not keep all cases shallow.
var sequences = rapid.Custom(func(t *rapid.T) sequence {
	g := &generator{t: t, joined: map[string]bool{}}
	g.topics = topicNames[:g.between(1, 2)]
	g.groups = groupNames[:g.between(1, 2)]
	g.txns = txnNames[:g.between(1, 2)]
	g.mistakeOdds = pick(g, 16, 8, 0, 4, 32)
	g.txnProtocol = g.between(0, 2)
	g.sharedGroups = g.oneIn(2)
	g.classicNames = []string{"m", "s"}
	if g.sharedGroups {
		g.classicNames = []string{pick(g, g.classicNames...)}
	}

	var enabled []operation
	for len(enabled) == 0 {
		for _, area := range [][]operation{topicOperations, recordOperations, txnOperations, offsetOperations, classicOperations, consumerOperations} {
			if g.oneIn(2) {
				enabled = append(enabled, slices.DeleteFunc(slices.Clone(area), func(operation) bool { return g.oneIn(4) })...)
			}
		}
	}
	enabled = rapid.Permutation(enabled).Draw(t, "operations") // pick prefers the first ones

	for _, topic := range g.topics {
		g.add(kmsg.CreateTopics, 7, 7, `Topics:[{Topic:~%s NumPartitions:2 ReplicationFactor:1 Configs:[%s]}]`, topic, g.sometimes(g.validSetting()))
	}
	for _, producer := range g.txns {
		for range g.between(1, 2) { // after two, there is an earlier epoch
			g.add(kmsg.InitProducerID, 4, 4, `TransactionalID:~%s TransactionTimeoutMillis:600000`, producer)
		}
	}
	g.add(kmsg.InitProducerID, 4, 4, ``)
	for range pick(g, 40, 80, 20) {
		pick(g, enabled...)(g)
	}
	g.readEverything()
	return g.steps
})

// readEverything compares the final state.
func (g *generator) readEverything() {
	for _, topic := range g.topics {
		partitions := repeat(2, `<{Partition:%d FetchOffset:$start.`+topic+`.%[1]d PartitionMaxBytes:1000000}>`)
		g.add(kmsg.Fetch, 12, 12, `IsolationLevel:%d Topics:[{Topic:~%s Partitions:[%s]}]`, g.between(0, 1), topic, partitions)
		g.add(kmsg.DescribeProducers, 0, 0, `Topics:[{Topic:~%s Partitions:[0 1]}]`, topic)
	}
	g.add(kmsg.OffsetFetch, 9, 9, `RequireStable:%v Groups:[<{Group:~g}> <{Group:~h}>]`, g.oneIn(2))
}

// add appends a step with a version from low to high.
func (g *generator) add(key kmsg.Key, low, high int, format string, args ...any) {
	version := high - g.between(0, high-low)
	g.steps = append(g.steps, step{key, int16(version), fmt.Sprintf(format, args...)})
}

func pick[T any](g *generator, choices ...T) T { return rapid.SampledFrom(choices).Draw(g.t, "choice") }

func (g *generator) between(low, high int) int { return rapid.IntRange(low, high).Draw(g.t, "number") }

// oneIn is true once in n calls, where n is a power of two. It draws bits, because rapid's numbers are biased.
func (g *generator) oneIn(n int) bool {
	for ; n > 1; n /= 2 {
		if !rapid.Bool().Draw(g.t, "bit") {
			return false
		}
	}
	return n == 1
}

// sometimes returns one of the choices as an optional part, or nothing.
func (g *generator) sometimes(choices ...string) string {
	if !g.oneIn(2) {
		return ""
	}
	return "<" + pick(g, choices...) + ">"
}

// mistake usually returns nothing, and otherwise one of the choices as an optional part. In a struct, a later
// field replaces an earlier one of the same name, so a mistake follows the valid fields.
func (g *generator) mistake(choices ...string) string {
	if !g.oneIn(g.mistakeOdds) {
		return ""
	}
	return "<" + pick(g, choices...) + ">"
}

// some draws a list element for each name of a subset that is not empty. No name occurs twice: the suite
// "duplicates" covers that.
func some[T any](g *generator, names []T, element func(T) string) string {
	names = rapid.Permutation(names).Draw(g.t, "names")
	if len(names) == 1 || !g.oneIn(4) {
		return element(names[0])
	}
	elements := []string{element(names[0])}
	for _, name := range names[1:] {
		elements = append(elements, "<"+element(name)+">")
	}
	return strings.Join(elements, " ")
}

// named returns the fields that name a topic. withID adds its ID, for the APIs whose later versions have one.
func (g *generator) named(topic string, withID bool) string {
	if !withID {
		return fmt.Sprintf(`Topic:~%s %s`, topic, g.mistake(`Topic:~none-`+topic, `Topic:~bad/`+topic))
	}
	mistake := g.mistake(`Topic:~none-`+topic+` TopicID:none-`+topic, `TopicID:$old-`+topic, `Topic:~bad/`+topic)
	return fmt.Sprintf(`Topic:~%s TopicID:$id-%[1]s %s`, topic, mistake)
}

// partitions draws the field Topics of a request, with an element for each of a few partitions.
func (g *generator) partitions(withID bool, element func(topic string, partition int) string) string {
	return "Topics:[" + some(g, g.topics, func(topic string) string {
		numbers := []int{0, 1}
		if g.oneIn(g.mistakeOdds) {
			numbers[1] = pick(g, 2, 9, -1)
		}
		return fmt.Sprintf(`{%s Partitions:[%s]}`, g.named(topic, withID), some(g, numbers, func(p int) string { return element(topic, p) }))
	}) + "]"
}

// partitionNumbers is like partitions, for the APIs that list only the numbers.
func (g *generator) partitionNumbers(withID bool) string {
	return g.partitions(withID, func(_ string, partition int) string { return fmt.Sprint(partition) })
}
