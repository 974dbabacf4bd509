package main

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// numbers returns the integers in [from, to], one on each line.
func numbers(from, to int) string {
	var b strings.Builder
	for i := from; i <= to; i++ {
		fmt.Fprintln(&b, i)
	}
	return b.String()
}

// Scripts rely on --format json, so every command must support it.
func TestEveryCommandPrintsJSON(t *testing.T) {
	t.Parallel()
	b, _ := runningBroker(t)
	plan := `{"version":1,"partitions":[{"topic":"t","partition":0,"replicas":[1]}]}`
	reassign := []string{"topic", "reassign", "--reassignment-json-file", "-"}
	for _, c := range []struct {
		stdin string
		args  []string
		want  string
	}{
		{"", []string{"topic", "create", "t"}, `"topic": "t"`},
		{"k\tv\n\tw\xff\n", []string{"produce", "t", "-f", "%k\t%v\n", "-H", "h=x"}, `{"topic":"t","partition":0,"offset":1}`},
		{"", []string{"consume", "t", "-o", "start", "-n", "1"}, `"key":"k","value":"v","headers":[{"key":"h","value":"x"}]}`},
		{"", []string{"consume", "t", "-o", "1", "-e"}, `"value":{"base64":"d/8="}`},
		{"", []string{"topic", "elect-leaders", "t"}, `"elected": false`},
		{plan, append(reassign, "--execute"), `"partitions": 1`},
		{plan, append(reassign, "--verify"), `"state": "done"`},
		{plan, append(reassign, "--cancel"), `"ended": 0`},
		{"", []string{"topic", "delete", "t"}, `"topic": "t"`},
	} {
		out, errs, code := runSeedlog(t, c.stdin, append(slices.Clone(c.args), "--format", "json", "-b", b.Addr)...)
		if code != 0 || !strings.Contains(out, c.want) {
			t.Errorf("%v: exit code %d, no %s in %s%s", c.args, code, c.want, out, errs)
		}
		for d := json.NewDecoder(strings.NewReader(out)); d.More(); {
			var v any
			if err := d.Decode(&v); err != nil {
				t.Errorf("%v: %v in %q", c.args, err, out)
				break
			}
		}
	}
	expectError(t, 2, []string{"consume", "t", "--format", "json", "-f", "%v", "-b", b.Addr}, "exclude each other")
}

func TestConsumeHonorsStartAndEndFlags(t *testing.T) {
	t.Parallel()
	b, _ := runningBroker(t, "offsets.topic.num.partitions=1")
	run := func(stdin string, args ...string) string {
		t.Helper()
		out, errs, code := runSeedlog(t, stdin, append(args, "-b", b.Addr)...)
		if code != 0 {
			t.Errorf("%v: exit code %d: %s", args, code, errs)
		}
		return out
	}
	run(numbers(1, 10), "produce", "t", "-q")
	consume := func(want string, args ...string) {
		t.Helper()
		if got := run("", append([]string{"consume", "t"}, args...)...); got != want {
			t.Errorf("consume %v prints %q, want %q", args, got, want)
		}
	}
	consume(numbers(1, 10), "-o", "start", "-e")
	consume(numbers(1, 10), "--from-beginning", "-e")
	consume("", "-e")
	consume(numbers(8, 10), "-o", "7", "-e")
	consume(numbers(9, 10), "-o", "-2", "-e")
	consume(numbers(1, 10), "-o", "-200", "-e")
	consume("", "-o", "1000", "-e")

	// A group resumes exactly after the last record that was printed.
	consume(numbers(1, 3), "-g", "g", "-o", "start", "-n", "3")
	consume(numbers(4, 6), "-g", "g", "-o", "start", "-n", "3")
	consume(numbers(7, 10), "-g", "g", "-o", "start", "-e")
	consume("", "-g", "g", "-o", "start", "-e")
	run(numbers(11, 12), "produce", "t", "-q")
	consume(numbers(11, 12), "-g", "g", "-o", "start", "-e")
}

// Another group member owns the only partition, so `seedlog consume` reads nothing. The command must still
// exit once that member commits the end offset, which happens after the command has joined the group.
func TestConsumeEndsWhereAnotherMemberReadsToTheEnd(t *testing.T) {
	t.Parallel()
	b, _ := runningBroker(t, "offsets.topic.num.partitions=1")
	if _, errs, code := runSeedlog(t, numbers(1, 10), "produce", "t", "-q", "-b", b.Addr); code != 0 {
		t.Fatal(errs)
	}
	other, err := kgo.NewClient(kgo.SeedBrokers(b.Addr), kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"),
		kgo.DisableAutoCommit(), kgo.HeartbeatInterval(100*time.Millisecond),
		kgo.OnPartitionsAssigned(func(ctx context.Context, cl *kgo.Client, _ map[string][]int32) {
			_ = cl.CommitUncommittedOffsets(ctx) // runs in the rebalance that `seedlog consume` triggers; that command exits only after this commit
		}))
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	for n := 0; n < 10; {
		n += other.PollFetches(t.Context()).NumRecords()
	}
	if out, errs, code := runSeedlog(t, "", "consume", "t", "-g", "g", "-o", "start", "-e", "-b", b.Addr); code != 0 || out != "" {
		t.Errorf("exit code %d: %s%s", code, out, errs)
	}
}
