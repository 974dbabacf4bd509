package main

import (
	"strings"
	"testing"

	"seedlog/cmd/seedlogtest"
)

func TestCommandsTakeSeveralNamesOrExpressions(t *testing.T) {
	t.Parallel()
	s := shell{t, seedlogtest.Start(t).Brokers()[0]}
	s.prints("topic create log-b log-a backlog-c _schemas", "Created topic _schemas.\nCreated topic backlog-c.\nCreated topic log-a.\nCreated topic log-b.\n")
	s.expect(1, "", "topic create log-a other", "Created topic other.\nseedlog: topic log-a: TOPIC_ALREADY_EXISTS")
	s.prints("topic list --regex log-.", "log-a\nlog-b\n")
	s.prints("topic list other missing", "other\n")
	s.expect(2, "", "topic list --regex *", "write .* for any text")
	s.expect(1, "", "topic describe --regex log", `no topic that you may describe matches ["log"]`)
	s.prints("topic alter --regex log-. -p 2", "Altered topic log-a.\nAltered topic log-b.\n")
	if out := s.expect(0, "", "topic describe log-a log-b other", ""); strings.Count(out, "Partition: ") != 5 {
		t.Errorf("three topics are described as %s", out)
	}

	s.runAll("group seek app-1 --topic other --to end", "group seek app-2 --topic other --to end", "group seek kept --topic other --to end")
	out := s.expect(1, "", "group describe app-1 missing app-2 --format json", "group missing")
	if !strings.HasPrefix(out, "[") || strings.Count(out, `"group"`) != 2 {
		t.Errorf("two groups are described as %s", out)
	}
	s.expect(2, "", "group delete --regex app-.", "\n  app-1\n  app-2\nseedlog: nothing was deleted")
	s.prints("group delete --regex app-. --yes", "Deleted group app-1.\nDeleted group app-2.\n")
	s.expect(0, "", "group list --regex .*", "kept")

	s.prints("topic delete --regex log-a --dry-run", "Dry run: would delete topic log-a.\n")
	s.expect(2, "y\n", "topic delete --regex log-.", "\n  log-a\n  log-b\nseedlog: nothing was deleted")
	s.prints("topic delete --regex .* -y", "Deleted topic backlog-c.\nDeleted topic log-a.\nDeleted topic log-b.\nDeleted topic other.\n")
	s.prints("topic delete --regex .* --if-exists", "")
	s.prints("topic list -i", "__consumer_offsets\n_schemas\n")
}

// The client repeats a request whose response is lost, and then finds nothing to delete.
func TestAMatchThatIsGoneCountsAsDeleted(t *testing.T) {
	t.Parallel()
	c := seedlogtest.Start(t)
	s := shell{t, c.Brokers()[0]}
	s.runAll("topic create log-a", "group seek app-1 --topic log-a --to end")
	c.DropResponses(seedlogtest.Requests{API: "DeleteGroups", Count: 1})
	s.prints("group delete --regex app-. --yes", "Deleted group app-1.\n")
	c.DropResponses(seedlogtest.Requests{API: "DeleteTopics", Count: 1})
	s.prints("topic delete --regex log-. --yes", "Deleted topic log-a.\n")
}

func TestATopicNamesItsReadersAndAGroupCopiesAnother(t *testing.T) {
	t.Parallel()
	s := shell{t, seedlogtest.Start(t).Brokers()[0]}
	s.runAll("topic create orders other -p 2")
	s.expect(0, numbers(1, 10), "produce orders -p 0", "")
	s.expect(0, numbers(1, 5), "produce orders -p 1", "")
	s.runAll("group seek billing --topic orders --to 3", "group seek half --topic orders:0 --to 4", "group seek elsewhere --topic other --to end",
		"group seek workers --share --topic orders --to 5")
	s.start("consume orders -g joined -o end")

	const readers = "Group: billing Type: classic Active: false Lag: 9 Group: half Type: classic Active: false Lag: >=6 " +
		"Group: joined Type: classic Active: true"
	eventually(t, readers, func() bool { return strings.Contains(s.words("topic describe orders --groups"), readers) })
	out := s.words("topic describe orders --groups")
	if strings.Contains(out, "elsewhere") || !strings.HasSuffix(out, "workers Type: share Active: false Lag: 5") {
		t.Errorf("the readers are %s", out)
	}
	if out := s.words("topic describe orders") + s.words("topic describe orders --format json"); strings.Contains(strings.ToLower(out), "group") {
		t.Errorf("piped output has changed: %s", out)
	}

	for source, want := range map[string]string{"billing": "orders 0 - 3 orders 1 - 3", "workers": "orders 0 - 5 orders 1 - 5", "half": "orders 0 - 4"} {
		if got := s.words("group seek copy-of-" + source + " --to-group " + source); got != "TOPIC PARTITION FROM TO "+want {
			t.Errorf("a copy of %s gets %s", source, got)
		}
	}
	s.expect(0, "", "group describe copy-of-billing --format json", `"lag": 9,`)
	s.expect(1, "", "group seek copy --to-group half --topic orders", "no offset in orders-1")
	s.expect(1, "", "group seek copy --to-group missing", "group missing: it has no committed offsets")
}

func TestSettingsThatLoseStateAreNamed(t *testing.T) {
	t.Parallel()
	s := shell{t, seedlogtest.Start(t).Brokers()[0]}
	s.runAll("topic create _schemas -c cleanup.policy=compact", "group seek g --topic _schemas --to end", "group seek s --share --topic _schemas --to end")
	if out := s.expect(0, "", "cluster health", "Healthy"); strings.Contains(out, "can lose") {
		t.Errorf("with the default settings, health says %s", out)
	}
	s.expect(1, "", "topic alter __consumer_offsets -p 99", "cannot grow")
	s.expect(1, "", "topic alter _schemas -p 2", "cannot grow")
	s.expect(0, "", "topic alter _schemas --delete-config cleanup.policy", "can lose")
	for topic, setting := range map[string]string{
		"__consumer_offsets": "cleanup.policy=compact,delete", "__share_group_state": "retention.ms=86400000", "_schemas": "cleanup.policy=delete",
	} {
		problem := topic + " has " + setting + ", so it can lose"
		s.expect(0, "", "topic alter "+topic+" -c "+setting, problem)
		s.await("", "cluster health", problem)
		s.expect(1, "", "cluster check", problem)
	}
}

func TestAPlanWithADeletedTopicCanStillBeCancelled(t *testing.T) {
	t.Parallel()
	s := shell{t, seedlogtest.Start(t).Brokers()[0]}
	s.runAll("topic create deleted kept -p 1")
	plan := `{"partitions":[{"topic":"deleted","partition":0,"replicas":[1]},{"topic":"kept","partition":0,"replicas":[1]}]}`
	const reassign = "topic reassign --reassignment-json-file - "
	s.expect(0, plan, reassign+"--execute --throttle 10000", "")
	s.await("", "config describe --broker 1", "throttled.rate")
	s.runAll("topic delete deleted")

	s.expect(1, plan, reassign+"--verify --preserve-throttles", "kept-0 is where the plan wants it")
	s.expect(0, plan, reassign+"--cancel", "[deleted-0] of the plan do not exist")
	eventually(t, "the throttle is removed", func() bool { return !strings.Contains(s.words("config describe --broker 1"), "throttled.rate") })
}
