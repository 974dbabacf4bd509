package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"seedlog/cmd/internal/testsize"
	"seedlog/cmd/seedlogtest"
	"seedlog/node/mirror"
)

// startMirroring starts two clusters in this process. The second knows the first as the source "old".
func startMirroring(t *testing.T, nodes int) (source, target *seedlogtest.Cluster, from, to shell) {
	t.Parallel()
	source = seedlogtest.Start(t)
	options := []seedlogtest.Option{seedlogtest.Nodes(nodes), seedlogtest.Setting("mirror.source.old.bootstrap.servers", source.Brokers()[0])}
	for _, name := range []string{"metadata.max.age.ms", "group.offsets.interval.ms", "promotion.quiet.ms"} {
		options = append(options, seedlogtest.Setting("mirror.source.old."+name, "200"))
	}
	target = seedlogtest.Start(t, options...)
	return source, target, shell{t, source.Brokers()[0]}, shell{t, strings.Join(target.Brokers(), ",")}
}

// awaitMirrors waits until the output of `mirror status` contains `want`. Each run of white space in the
// output counts as a single space.
func (s shell) awaitMirrors(flags, want string) {
	s.t.Helper()
	eventually(s.t, "mirror status prints "+want, func() bool {
		out, _, _ := runSeedlog(s.t, "", s.args("mirror status "+flags)...)
		return strings.Contains(strings.Join(strings.Fields(out), " "), want)
	})
}

// openTransaction writes the record "open" in a transaction that it does not end.
func (s shell) openTransaction(topic string) *kgo.Client {
	s.t.Helper()
	cl, err := kgo.NewClient(kgo.SeedBrokers(s.addr), kgo.TransactionalID(topic), kgo.TransactionTimeout(10*time.Minute), kgo.DefaultProduceTopic(topic))
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(cl.Close)
	if err := errors.Join(cl.BeginTransaction(), cl.ProduceSync(s.t.Context(), kgo.StringRecord("open")).FirstErr()); err != nil {
		s.t.Fatal(err)
	}
	return cl
}

func TestMirrorPromotionLetsAGroupContinue(t *testing.T) {
	_, _, from, to := startMirroring(t, 1)
	from.expect(0, numbers(0, 9), "produce orders", "")
	from.expect(0, "", "topic delete-records orders -p 0 -o 2", "")
	to.expect(1, "", "mirror create orders --source other", "other")
	if out := to.expect(1, "", "mirror create absent orders --source old", "absent: UNKNOWN_TOPIC"); out != "Created mirror orders.\n" {
		t.Errorf("create prints %q", out)
	}
	to.expect(1, "", "mirror create -t orders --source old", "TOPIC_ALREADY_EXISTS")
	to.awaitMirrors("--partitions", "orders 0 1 copying 2 10 10 0 0")
	to.expect(1, "x\n", "produce orders", "POLICY_VIOLATION: Request parameters do not satisfy the configured policy. A mirror is read-only")
	to.expect(1, "", "mirror promote orders absent", "nothing was promoted")

	to.prints("mirror pause orders", "Paused mirror orders.\n")
	to.awaitMirrors("", "orders old paused - 1 stopped")
	to.awaitMirrors("--partitions", "stopped 2 10 10 - 0")
	from.expect(0, numbers(10, 11), "produce orders", "")
	from.prints("consume orders -g billing -o start -n 9", numbers(2, 10))
	to.prints("consume orders -o start -e", numbers(2, 9))
	to.expect(1, "", "mirror promote orders", "paused")
	to.prints("mirror resume --source old", "Resumed mirror orders.\n")

	to.prints("mirror promote orders", "Promoted topic orders.\n")
	to.expect(0, "12\n", "produce orders", "")
	to.prints(`consume orders -g billing -o start -n 2 -f %o=%v\n`, "11=11\n12=12\n")
	to.expect(1, "", "mirror pause --source old", "no mirror matches")
	if out := to.expect(0, "", "config describe --topic orders", ""); strings.Contains(out, "mirror.") {
		t.Errorf("the promoted topic shows its state:\n%s", out)
	}
	to.expect(0, "", "topic alter orders --delete-config mirror.state", "")
	to.awaitMirrors("--format json", `{ "topics": [], "patterns": [], "problems": [] }`)
}

func TestMirrorPromotionWaitsForATransactionUnlessForced(t *testing.T) {
	testsize.FullOnly(t)
	source, _, from, to := startMirroring(t, 1)
	from.expect(0, "first\n", "produce orders", "")
	id, _, err := from.openTransaction("orders").ProducerID(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	to.expect(0, "", "mirror create orders --source old", "")
	to.awaitMirrors("orders --partitions", "copying 0 2 2 0 1")
	from.expect(0, "", "consume orders -o 1 -e --isolation-level read_committed", "stops at offset 1, where a transaction is open")
	if code := to.interrupt("mirror promote orders", "open transaction", func() {}); code != 130 {
		t.Errorf("exit code %d after Ctrl-C, want 130", code)
	}
	source.Stop()
	to.expect(1, "", "mirror promote orders --timeout 100ms", "Still waiting for [orders]")
	to.awaitMirrors("", "orders old mirroring - 1 unreachable orders-0 (unreachable): ")

	aborted := fmt.Sprintf("Aborted in orders-0: the transaction of the source's producer %d, from offset 1.\n", id)
	to.expect(0, "", "mirror promote orders --force --dry-run", "transactional producers write to [orders]")
	to.expect(0, "", "mirror promote orders --force --dry-run", "orders-0=2")
	to.prints("mirror promote orders --force", "Promoted topic orders.\n"+aborted)
	to.expect(0, "", "mirror promote orders --force --format json", `"abortedCount": 1`)
	to.expect(0, "", "mirror status", aborted)
	to.expect(0, "last\n", "produce orders", "")
	to.prints("consume orders -o start -e --isolation-level read_committed", "first\nlast\n")
}

func TestMirrorPromotionSurvivesTheLossOfItsBroker(t *testing.T) {
	testsize.FullOnly(t)
	_, target, from, to := startMirroring(t, 3)
	from.expect(0, "", "topic create orders", "")
	producer := from.openTransaction("orders")
	to.expect(0, "", "mirror create orders --source old -r 3", "")
	to.awaitMirrors("--partitions", "copying 0 1 1 0 1")
	var output syncedText
	cmd := seedlogCommand(t.Context(), t, to.args("mirror promote orders --timeout 2m")...)
	cmd.Stdout, cmd.Stderr = &output, &output
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the promotion waits", func() bool { return strings.Contains(output.String(), "Waiting") })
	target.Node(1).Kill()
	if err := errors.Join(producer.EndTransaction(t.Context(), kgo.TryCommit), cmd.Wait()); err != nil {
		t.Fatalf("%v: %s", err, &output)
	}
	to.prints("consume orders -o start -e --isolation-level read_committed", "open\n")
}

func TestForcedPromotionWarnsOfAnUnknownLoss(t *testing.T) {
	_, target, from, to := startMirroring(t, 1)
	from.expect(0, "", "topic create orders", "")
	to.expect(0, "", "mirror create orders --source old", "")
	to.expect(0, "", "mirror pause orders", "")
	target.Restart()
	to.expect(0, "", "mirror promote orders --force", "[orders] may lack records")
}

func TestForcedPromotionGivesTheAgeEvenAfterARestart(t *testing.T) {
	testsize.FullOnly(t)
	source, target, from, to := startMirroring(t, 1)
	from.expect(0, "a\n", "produce orders", "")
	to.expect(0, "", "mirror create orders --source old", "")
	eventually(t, "the time is recorded", func() bool {
		return regexp.MustCompile(`mirror.caught.up=[1-9]`).MatchString(to.expect(0, "", "topic describe orders", ""))
	})
	source.Stop()
	target.Restart()
	to.expect(0, "", "mirror promote orders --force --dry-run", "[orders] was complete at most")
	to.awaitMirrors("", "orders old mirroring")
	if out := to.expect(0, "", "mirror status --format json", ""); !regexp.MustCompile(`"ageSeconds": [1-9]`).MatchString(out) {
		t.Errorf("the status has no age: %s", out)
	}
}

func TestADryRunListsWhatBlocksAndWhatStaysBehind(t *testing.T) {
	testsize.FullOnly(t)
	_, _, from, to := startMirroring(t, 1)
	from.expect(0, "", "topic create jobs -c flush.messages=1 -c min.insync.replicas=2 -c segment.jitter.ms=5", "")
	for _, topic := range []string{"jobs", "held", "gone", "other"} {
		from.expect(0, numbers(0, 9), "produce "+topic, "")
	}
	from.expect(0, "", "group seek workers --share --topic jobs --to 4", "")
	from.expect(0, "", "group seek billing --topic jobs --to 2", "")
	from.expect(0, "", "group seek billing --topic other --to 2", "")
	to.expect(0, "", "mirror create jobs held gone --source old -c segment.jitter.ms=7", "")
	to.awaitMirrors("jobs --partitions", "copying 0 10 10")
	to.expect(0, "", "topic delete-records jobs -p 0 -o 3", "")
	to.expect(0, "", "mirror pause held", "")
	from.expect(0, "", "topic delete gone", "")
	to.awaitMirrors("gone", "Notice: the source no longer has gone")

	out := to.expect(1, "", "mirror promote --source old --dry-run", "the promotion of [held] is blocked")
	for _, want := range []string{
		"Blocks [held]: the mirror is paused", "lacks the offsets 0 to 2",
		"min.insync.replicas=2 is not copied", "segment.jitter.ms is 5 in the source, and 7 here",
		`group "billing" also has offsets in ["other"]`, "Groups of [jobs]: billing, workers", "1 of 2 topics",
	} {
		requireText(t, out, want)
	}
	to.awaitMirrors("jobs", "jobs old mirroring")
	to.expect(0, "", "mirror promote --source old --exclude held", "gone is not promoted")
	to.expect(1, "", "mirror promote gone", "the source has deleted the topic")
	to.expect(0, "", "topic describe jobs", "flush.messages=1")
	to.expect(0, "", "cluster health", "")
	if out := to.expect(0, "", "group describe workers", ""); !strings.Contains(strings.Join(strings.Fields(out), " "), "jobs 0 4 10 6") {
		t.Errorf("the share group does not start at offset 4: %s", out)
	}
}

func TestAPatternTakesExclusionsAndReportsWhatItCannotCreate(t *testing.T) {
	_, _, from, to := startMirroring(t, 1)
	for _, name := range []string{"a", "a-tmp", "b.c", "__tool"} {
		from.expect(0, "", "topic create "+name, "")
	}
	to.expect(0, "", "topic create b_c", "")
	create := "mirror create --pattern .* --exclude .*-tmp --exclude x --source old"
	requireText(t, to.expect(1, "", create, "b.c is not mirrored"), "It mirrors [a].")
	to.expect(0, "", create+" --exclude b.c", "__tool is not mirrored")
	from.expect(0, "", "topic create x", "")
	from.expect(0, "", "topic create xy", "")
	to.awaitMirrors("", "PARTITIONS a old mirroring 0 1 copying xy old mirroring 0 1 copying")
}

func TestMirrorPatterns(t *testing.T) {
	testsize.FullOnly(t)
	_, _, from, to := startMirroring(t, 1)
	for _, name := range []string{"shop-a", "shop-local", "my-shop-a"} {
		from.expect(0, "", "topic create "+name, "")
	}
	to.expect(0, "", "topic create shop-local", "")
	requireText(t, to.expect(1, "", "mirror create --pattern shop-.* --source old -c retention.ms=123456", "shop-local is not mirrored"), "[shop-a]")
	from.expect(0, "", "topic create shop-ab -p 2", "")
	to.awaitMirrors("", "PARTITIONS shop-a old mirroring 0 1 copying shop-ab old mirroring 0 2 copying")
	to.expect(0, "", "mirror status", "if they match 'shop-.*'")
	to.expect(0, "", "topic describe shop-ab", "retention.ms=123456")
	to.expect(1, "", "mirror promote --source other --force", "no mirror matches")
	to.prints("mirror promote --pattern shop|shop-a", "Promoted topic shop-a.\n")
	to.expect(0, "", "mirror promote --pattern .*shop-a", "without a mirror: [my-shop-a]")
	to.prints("mirror pause --source old", "Paused mirror shop-ab.\n")
	to.expect(0, "", "mirror remove-pattern shop-.* --source old", "Removed")
	to.awaitMirrors("--format json", `"patterns": []`)
}

func TestMirrorCommandsSplitLongListsOfTopics(t *testing.T) {
	_, _, from, to := startMirroring(t, 1)
	names := strings.Fields(numbers(1000, 1000+mirror.MaxTopics))
	admin, err := kadm.NewOptClient(kgo.SeedBrokers(from.addr))
	if err != nil {
		t.Fatal(err)
	}
	defer admin.Close()
	if _, err := admin.CreateTopics(t.Context(), 1, 1, nil, names[0], names[mirror.MaxTopics]); err != nil {
		t.Fatal(err)
	}
	var r mirror.Response
	out := to.expect(1, "", "mirror create --source old --format json "+strings.Join(names, " "), "UNKNOWN_TOPIC")
	if err := json.Unmarshal([]byte(out), &r); err != nil || len(r.Topics) != len(names) {
		t.Fatalf("%d results for %d topics: %v", len(r.Topics), len(names), err)
	}
	to.awaitMirrors("", fmt.Sprintf("%s old mirroring 0 1 copying %s old", names[0], names[mirror.MaxTopics]))
}

func TestMirrorArgumentsAreCheckedBeforeAnyRequest(t *testing.T) {
	s := shell{t, seedlogtest.Start(t).Brokers()[0]}
	for command, want := range map[string]string{
		"create orders":                          "source",
		"create --source old":                    "name a topic",
		"create orders --source old --pattern x": "either",
		"create orders --source old -r 0":        "positive",
		"create orders --source old -c x":        "name=value",
		"create --source old --pattern *":        "regular expression",
		"create x --source old --exclude y":      "either",
		"status --exclude (":                     "regular expression",
		"promote --force":                        "name a topic",
		"promote --source old --pattern=":        "empty",
		"promote --source= --pattern .*":         "empty",
		"promote orders --timeout -1s":           "negative",
		"pause orders --source old":              "either",
	} {
		s.expect(2, "", "mirror "+command, want)
	}
}

func TestMirrorPromotionDoesNotWarnOfAGroupThatMovedFirst(t *testing.T) {
	testsize.FullOnly(t)
	_, _, from, to := startMirroring(t, 1)
	from.expect(0, numbers(0, 9), "produce orders", "")
	from.prints("consume orders -g billing -o start -n 4", numbers(0, 3))
	to.expect(0, "", "mirror create orders --source old", "")
	eventually(t, "the group's offset is copied", func() bool {
		out, _, _ := runSeedlog(t, "", to.args("group describe billing")...)
		return regexp.MustCompile(`orders +0 +4 `).MatchString(out)
	})
	to.prints("consume orders -g billing -n 3", numbers(4, 6))
	for _, command := range []string{"mirror promote orders --dry-run", "mirror promote orders"} {
		out, errs, code := runSeedlog(t, "", to.args(command)...)
		text := out + errs
		if code != 0 || !strings.Contains(text, `Notice for [orders]: group "billing"`) || strings.Contains(strings.ToLower(text), "left behind") {
			t.Errorf("%s: exit code %d: %s", command, code, text)
		}
	}
	to.prints("consume orders -g billing -n 3", numbers(7, 9))
}
