package main

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

var (
	nowMs = time.Now().UnixMilli()
	// prefix replaces ~ in requests, so that runs on the same brokers use different names.
	prefix = "d" + strconv.FormatInt(nowMs, 36) + "-"
)

// printedMax is how many differences of one case are printed without -v.
const printedMax = 8

// A pair runs the cases of a suite on one Seedlog broker and one Kafka broker, and counts the results.
type pair struct {
	seedlog, kafka           *broker
	allowed                  allowList
	verbose                  bool
	total, tolerated, failed int
}

func newPair(s suite, seedlog, kafka string, verbose bool) *pair {
	p := &pair{seedlog: newBroker(seedlog, s.admin), kafka: newBroker(kafka, s.admin), allowed: newAllowList(s.allowed), verbose: verbose}
	p.as(s.admin)
	p.each((*broker).prepare)
	return p
}

// each calls fn for both brokers and compares nothing.
func (p *pair) each(fn func(*broker)) {
	fn(p.seedlog)
	fn(p.kafka)
}

// as selects the principal that sends the following requests.
func (p *pair) as(l login) { p.each(func(b *broker) { b.login = l }) }

// set defines a $variable for the following requests.
func (p *pair) set(name string, value any) { p.each(func(b *broker) { b.vars[name] = value }) }

// send sends one request to both brokers and compares the responses, except for the fields listed in the last
// argument. broker.fill describes the syntax of body.
func (p *pair) send(name string, key kmsg.Key, version int16, body string, skip ...string) {
	p.compare(fmt.Sprintf("%s v%d: %s", key.Name(), version, name), func(b *broker) fields {
		return flatten(b.do(key, version, body), skip...)
	})
}

// change is like pair.send, but then waits until both brokers have applied any metadata change.
func (p *pair) change(name string, key kmsg.Key, version int16, body string, skip ...string) {
	p.send(name, key, version, body, skip...)
	p.each((*broker).settle)
}

// create creates the topic "~NAME" on both brokers, where ~ is this run's prefix. Later requests can refer to
// its topic ID as "$id-NAME".
func (p *pair) create(name string, partitions int, configs string) {
	body := fmt.Sprintf(`Topics:[{Topic:~%s NumPartitions:%d ReplicationFactor:1 Configs:[%s]}]`, name, partitions, configs)
	p.change(name, kmsg.CreateTopics, 7, body, "Configs")
}

// compare runs one test case: it calls the callback once for each broker, and compares the returned fields.
// The callback may send any number of requests.
func (p *pair) compare(name string, run func(*broker) fields) {
	if l := p.kafka.login; l != p.kafka.admin {
		name += " as " + l.user
	}
	p.total++
	seedlog, kafka := run(p.seedlog), run(p.kafka)
	if p.verbose {
		fmt.Println("case", name, kafka.errorCodes())
	}
	lines := differences(seedlog, kafka)
	if len(lines) == 0 {
		return
	}
	lines = slices.DeleteFunc(lines, func(line string) bool { return p.allowed.allows(name, line) })
	if len(lines) == 0 {
		p.tolerated++
		return
	}
	p.failed++
	fmt.Println("DIFF", name)
	for i, line := range lines {
		if i == printedMax && !p.verbose {
			fmt.Printf("    and %d more\n", len(lines)-i)
			break
		}
		fmt.Println("   ", line)
	}
}
