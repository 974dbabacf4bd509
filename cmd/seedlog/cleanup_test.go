package main

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"seedlog/cmd/internal/testsize"
	"seedlog/cmd/seedlogtest"
	"seedlog/node/config"
)

// shows fails the test unless a command prints each of the texts. Each run of white space counts as one space.
func (s shell) shows(command string, texts ...string) {
	s.t.Helper()
	out := s.expect(0, "", command, "")
	for _, text := range texts {
		if !strings.Contains(strings.Join(strings.Fields(out), " "), text) {
			s.t.Errorf("%s does not print %q:\n%s", command, text, out)
		}
	}
}

func (s shell) awaitExpiry(topic string) {
	s.t.Helper()
	eventually(s.t, topic+" expires", func() bool {
		out, _, code := runSeedlog(s.t, "", s.args("consume -o start -e "+topic)...)
		return code == 0 && out == ""
	})
}

func TestARestorePausesCleanupAndPrintsWhatItChanges(t *testing.T) {
	t.Parallel()
	store := t.TempDir()
	old := startDev(t, 1, "-1s", append(tieredSettings(store), backupEnabled)...).shell()
	for _, topic := range []string{"clicks", "unread"} {
		old.expect(0, "", "topic create -c retention.ms=600000 "+topic, "")
		old.expect(0, numbered(0, 10), "produce "+topic, "")
	}
	for group, offset := range map[string]int{"billing": 4, "retired": 1, "current": 10} {
		old.expect(0, "", fmt.Sprintf("group seek %s --topic clicks --to %d", group, offset), "")
	}
	old.expect(0, "", "cluster backup", "")

	spare := newSpare(t, filepath.Join(t.TempDir(), "store"))
	report, _, _ := runSeedlog(t, "", "storage", "restore", "--config", spare.node(1).File(), "--source-dir", store, "--at", "0s", "--dry-run")
	if want := "clicks retention.bytes (default) -1 clicks retention.ms 600000 -1"; !strings.Contains(strings.Join(strings.Fields(report), " "), want) {
		t.Errorf("the report lacks %q:\n%s", want, report)
	}

	s := startRehearsal(t, "--source-dir", store).shell()
	s.shows("cluster health", "Healthy", "tombstones skip [clicks unread]")
	s.shows("cluster cleanup status", "LAG billing Empty clicks 6 retired Empty clicks 9")
	s.shows("topic describe clicks", "retention.ms=600000")
	s.expect(0, "", "topic alter clicks -c retention.ms=1", "")
	s.expect(0, "", "topic alter unread -c retention.ms=1", "")
	s.expect(0, "", "cluster cleanup resume unread", "")
	s.awaitExpiry("unread")
	s.prints("consume clicks -o start -e", numbered(0, 10))
	s.expect(2, "", "cluster cleanup resume", "--all")
	s.expect(1, "", "cluster cleanup resume clicks klicks", "klicks")
	s.expect(0, "", "cluster cleanup resume clicks", "group billing has 6 unread offsets")
	s.prints("cluster cleanup status", "Cleanup is not paused.\n")
	s.awaitExpiry("clicks")
}

func TestCleanupStatusCountsAPartitionWithoutACommittedOffset(t *testing.T) {
	t.Parallel()
	store := t.TempDir()
	old := startDev(t, 1, "-1s", append(tieredSettings(store), backupEnabled)...).shell()
	old.expect(0, "", "topic create clicks", "")
	old.expect(0, numbered(0, 10), "produce clicks", "")
	old.expect(0, "", "group seek billing --topic clicks --to 10", "")
	old.expect(0, "", "topic alter clicks --partitions 2", "")
	old.expect(0, numbered(0, 7), "produce clicks --partition 1", "")
	old.expect(0, "", "cluster backup", "")

	s := startRehearsal(t, "--source-dir", store).shell()
	s.shows("cluster cleanup status", "LAG billing Empty clicks 7")
}

func TestAForcedPromotionPausesCleanupForTheChosenTime(t *testing.T) {
	testsize.FullOnly(t)
	_, _, from, to := startMirroring(t, 1)
	from.expect(0, numbered(0, 10), "produce clicks", "")
	from.expect(0, "", "group seek billing --topic clicks --to 4", "")
	to.expect(0, "", "mirror create clicks --source old", "")
	eventually(t, "the offset is copied", func() bool {
		out, _, _ := runSeedlog(t, "", to.args("group describe billing")...)
		return strings.Contains(out, "clicks")
	})
	to.expect(2, "", "mirror promote clicks --cleanup-pause 72h", "needs --force")
	from.expect(0, "", "topic create groupless", "")
	to.expect(0, "", "mirror create groupless --source old", "")
	to.expect(0, "", "mirror promote clicks groupless --force --cleanup-pause 3d", "cleanup pauses for 72h")
	to.shows("cluster cleanup status --format json", "259200000", "billing", "groupless")
}

func TestCleanupStatusFailsIfATopicsGroupsAreHidden(t *testing.T) {
	testsize.FullOnly(t)
	t.Parallel()
	source := seedlogtest.Start(t).Brokers()[0]
	target := seedlogtest.Start(t, seedlogtest.Setting("mirror.source.old.bootstrap.servers", source),
		seedlogtest.Setting("authorizer.class.name", config.StandardAuthorizer), seedlogtest.Setting("allow.everyone.if.no.acl.found", "true"))
	from, to := shell{t, source}, shell{t, target.Brokers()[0]}
	from.expect(0, "", "topic create clicks", "")
	for _, command := range []string{
		"mirror create clicks --source old", "group seek billing --topic clicks --to start", "mirror promote clicks --force",
		"cluster cleanup status", "acl add --allow-principal User:alice --topic clicks --operation all",
	} {
		to.expect(0, "", command, "")
	}
	eventually(t, "the ACL applies", func() bool { return !strings.Contains(to.expect(0, "", "topic list", ""), "clicks") })
	to.expect(1, "", "cluster cleanup status", "the groups of [clicks] are unknown")
}
