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

// A pair runs the cases of a suite on both brokers and counts the results.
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

// send runs a case of one request; see broker.fill for the body. Fields named in skip are not compared.
func (p *pair) send(name string, key kmsg.Key, version int16, body string, skip ...string) {
	p.compare(fmt.Sprintf("%s v%d: %s", key.Name(), version, name), func(b *broker) fields {
		return flatten(b.do(key, version, body), skip...)
	})
}

// change is like send, but then waits until both brokers have applied any metadata change.
func (p *pair) change(name string, key kmsg.Key, version int16, body string, skip ...string) {
	p.send(name, key, version, body, skip...)
	p.each((*broker).settle)
}

// create creates the topic ~name, whose id becomes $id-name.
func (p *pair) create(name string, partitions int, configs string) {
	body := fmt.Sprintf(`Topics:[{Topic:~%s NumPartitions:%d ReplicationFactor:1 Configs:[%s]}]`, name, partitions, configs)
	p.change(name, kmsg.CreateTopics, 7, body, "Configs")
}

// compare runs a case of any number of requests. run must return the same fields for both brokers.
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
