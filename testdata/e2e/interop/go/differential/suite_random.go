package main

import (
	"cmp"
	_ "embed"
	"flag"
	"fmt"
	"log"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// randomSettings make Kafka do its work at once, and stop the work that depends on the clock.
const randomSettings = `offsets.topic.num.partitions=2
transaction.state.log.num.partitions=1
controller.quorum.append.linger.ms=0
group.consumer.assignors=range
group.consumer.assignor.offload.enable=false
group.consumer.assignment.interval.ms=0
group.consumer.session.timeout.ms=60000
log.retention.check.interval.ms=86400000
log.segment.delete.delay.ms=1000
log.index.size.max.bytes=4096`

// failuresMax is the number of distinct differences after which the suite stops.
const failuresMax = 20

var (
	firstSeed    = flag.Int("seed", 1, "the first seed of the suite random")
	seedCount    = flag.Int("seeds", 50, "how many seeds the suite random runs")
	duration     = flag.Duration("duration", 0, "how long the suite random runs, instead of -seeds")
	examplesFile = flag.String("examples", "", "a file of sequences that the suite random runs instead of random_examples.txt")

	//go:embed random_examples.txt
	examples string
)

// A randomRun runs sequences on both brokers, each with a prefix of its own.
type randomRun struct {
	*pair
	prefix             string
	continuing, ending allowList // parts of pair.allowed
	reported           map[string]bool
	sequences          int
}

// A result tells how a sequence has ended.
type result struct {
	steps       sequence // the steps that were sent
	situation   string   // that of the last step on Kafka
	differences []string // those of the last step that are not allowed
	tolerated   bool     // whether a step had an allowed difference
	diverged    bool     // whether an allowed difference has ended the sequence
}

// random runs the examples, and then one generated sequence for each seed.
func random(p *pair) {
	p.each(func(b *broker) {
		b.retry(kmsg.FindCoordinator, 3, `CoordinatorType:1 CoordinatorKey:t`)
		b.retry(kmsg.InitProducerID, 4, `TransactionalID:~first TransactionTimeoutMillis:1000`)
	})
	r := &randomRun{pair: p, prefix: prefix, reported: map[string]bool{}}
	r.continuing, r.ending = p.allowed[:len(randomAllowed)], p.allowed[len(randomAllowed):]
	if *examplesFile != "" {
		text, err := os.ReadFile(*examplesFile)
		if err != nil {
			log.Fatal(err)
		}
		examples, p.allowed = string(text), nil // other examples need not match every allowance
	}
	for i, q := range parseSequences(examples) {
		r.check(fmt.Sprint("example ", i+1), q, "--seeds 0")
	}

	seed := *firstSeed
	steps := 0
	diverged := 0
	began := time.Now()
	more := func() bool {
		if *duration > 0 {
			return time.Since(began) < *duration
		}
		return seed < *firstSeed+*seedCount
	}
	for ; more() && len(r.reported) < failuresMax; seed++ {
		end := r.check(fmt.Sprint("seed ", seed), sequences.Example(seed), fmt.Sprintf("--seed %d --seeds 1", seed))
		steps += len(end.steps)
		if end.diverged {
			diverged++
		}
	}
	fmt.Printf("%d seeds from %d: %d steps; %d sequences ended at an allowed difference; %d requests to Kafka, with those that wait and observe\n",
		seed-*firstSeed, *firstSeed, steps, diverged, p.kafka.requests)
}

// check runs a sequence. It shrinks and prints the first sequence that shows each difference.
func (r *randomRun) check(name string, q sequence, flags string) result {
	log.SetPrefix(name + ": ")
	first := r.run(q, r.verbose)
	r.total++
	if len(first.differences) == 0 {
		if first.tolerated {
			r.tolerated++
		}
		return first
	}
	r.failed++
	if r.reported[first.kind()] {
		fmt.Printf("DIFF %s: again %s\n", name, first.kind())
		return first
	}
	r.reported[first.kind()] = true
	smallest := first
	shrink(first.steps, func(q sequence) sequence {
		next := r.run(q, false)
		if len(next.differences) == 0 || next.kind() != first.kind() {
			return nil
		}
		smallest = next
		return next.steps
	})
	fmt.Printf("DIFF %s, shrunk from %d steps to %d:\n%v  the last step (%s) differs in\n",
		name, len(first.steps), len(smallest.steps), smallest.steps, smallest.situation)
	for _, line := range smallest.differences[:min(printedMax, len(smallest.differences))] {
		fmt.Println("   ", line)
	}
	fmt.Printf("  repeat with: testdata/e2e/interop/run --only differential/random %s\n", flags)
	return first
}

// incidental matches the parts of a difference that may change while its sequence shrinks.
var incidental = regexp.MustCompile(`\[[^\]]*\]|Attempt\d|=.*[\d"].*`)

// kind identifies the difference that has ended a sequence, by the API, the field and any error codes.
func (r result) kind() string {
	line := r.differences[0]
	if i := slices.IndexFunc(r.differences, func(line string) bool { return !strings.HasPrefix(line, "Then.") }); i >= 0 {
		line = r.differences[i]
	}
	return r.steps[len(r.steps)-1].key.Name() + " " + incidental.ReplaceAllString(line, "")
}

// run sends the steps to both brokers, up to the first difference that is not allowed or that parts their states.
func (r *randomRun) run(q sequence, verbose bool) (end result) {
	r.sequences++
	prefix = fmt.Sprintf("%s%d-", r.prefix, r.sequences)
	seedlog, kafka := newActor(r.seedlog), newActor(r.kafka)
	defer together(seedlog.cleanUp, kafka.cleanUp)
	for i, s := range q {
		var ours, theirs outcome
		together(func() { ours = seedlog.play(s) }, func() { theirs = kafka.play(s) })
		end.steps = q[:i+1]
		end.situation = cmp.Or(theirs.situation, "any state")
		name := fmt.Sprintf("%v (%s)", s, end.situation)
		if verbose {
			fmt.Println("step", name, theirs.fields.errorCodes())
		}
		codesPart := false
		for _, line := range differences(ours.fields, theirs.fields) {
			switch {
			case r.continuing.allows(name, line):
				end.tolerated = true
			case r.ending.allows(name, line):
				end.tolerated = true
				end.diverged = true
				codesPart = codesPart || aboutErrorCode(line)
			default:
				end.differences = append(end.differences, line)
			}
		}
		if end.diverged { // the step's other differences follow from the allowed one, but a refusal follows only from a refusal
			end.differences = slices.DeleteFunc(end.differences, func(line string) bool { return codesPart || !aboutErrorCode(line) })
		}
		if strings.HasSuffix(ours.situation, "with a wrong assignment") && end.diverged {
			end.differences = append(end.differences, "Assignment: seedlog=wrong kafka=allowed")
		}
		if end.diverged || len(end.differences) > 0 {
			break
		}
	}
	return end
}

// aboutErrorCode reports whether a difference is in an error code of the step's own response.
func aboutErrorCode(line string) bool {
	return strings.Contains(line, "ErrorCode:") && !strings.HasPrefix(line, "Then.")
}

func together(first, second func()) {
	var wg sync.WaitGroup
	wg.Go(first)
	second()
	wg.Wait()
}
