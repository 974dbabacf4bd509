package main

import (
	"archive/zip"
	"bytes"
	"errors"
	"flag"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"seedlog/cmd/seedlog/internal/cluster"
)

const fourthData = "../../testdata/fixtures/release-10b03ac6/" // written by release 0.4.0

var fourthBinary = flag.String("fourth-release-binary", "", "run this seedlog binary, and regenerate the backup and the mirror in "+fourthData)

// lastingSettings keep the archived data from expiring.
var lastingSettings = []string{
	"log.retention.ms=-1", "offsets.retention.minutes=52560000", "remote.storage.backup.deleted.retention.ms=3153600000000",
	"offsets.topic.num.partitions=3", "transaction.state.log.num.partitions=1", "log.index.size.max.bytes=1024",
}

func lastingBackup(bucket string) []string {
	return slices.Concat(tieredSettings(bucket), lastingSettings, []string{backupEnabled})
}

func lastingMirror(source *devCluster) []string {
	settings := append(slices.Clone(lastingSettings), "mirror.source.old.bootstrap.servers="+source.brokers[0])
	for _, name := range []string{"metadata.max.age.ms", "group.offsets.interval.ms", "promotion.quiet.ms"} {
		settings = append(settings, "mirror.source.old."+name+"=200")
	}
	return settings
}

func (d *devCluster) shell() shell { return shell{d.t, strings.Join(d.brokers, ",")} }

// writeArchivedTopics leaves "orders" with the offsets 5 to 29, where the record at offset n has the value n, and
// the group "billing" at offset 15. The topic "ledger" gets a committed, an aborted and a committed transaction.
func (d *devCluster) writeArchivedTopics() {
	s := d.shell()
	s.expect(0, numbers(0, 29), "produce orders", "")
	s.expect(0, "", "topic delete-records orders -p 0 -o 5", "")
	s.prints("consume orders -g billing -o start -n 10", numbers(5, 14))
	s.expect(0, "", "topic create ledger", "")
	for _, commit := range []kgo.TransactionEndTry{kgo.TryCommit, kgo.TryAbort, kgo.TryCommit} {
		if err := s.openTransaction("ledger").EndTransaction(d.t.Context(), commit); err != nil {
			d.t.Fatal(err)
		}
	}
	s.await("", "topic describe ledger", "End: 6")
}

// checkArchivedTopics expects what writeArchivedTopics wrote, and further records in "orders" up to offset `last`.
func (d *devCluster) checkArchivedTopics(last int) {
	d.t.Helper()
	s := d.shell()
	s.prints("consume orders -o start -e", numbers(5, last))
	s.prints(`consume orders -o 20 -n 1 -f %o=%v`, "20=20")
	s.prints(`consume ledger -o start -e -f %o,`, "0,2,4,")
	s.prints(`consume ledger -o start -e -f %o, --isolation-level read_committed`, "0,4,")
}

// writeDeletedTopic leaves the offsets 0 to 9 of the topic "gone" only in the backup.
func (d *devCluster) writeDeletedTopic(bucket string) {
	d.must(numbers(0, 9), "produce", "gone")
	d.await("backed up", backedUp)
	d.must("", "topic", "delete", "gone")
	d.await("aware of the deletion", func(h cluster.Health) bool {
		out, _, _ := runSeedlog(d.t, "", "storage", "restore", "--dry-run", "--source-dir", bucket)
		return backedUp(h) && strings.Contains(out, "RECOVERABLE")
	})
}

func TestWriteFourthReleaseBackupAndMirror(t *testing.T) {
	if *fourthBinary == "" {
		t.Skip("regenerates test data; needs -fourth-release-binary")
	}
	bucket := t.TempDir()
	d := startDev(t, 1, "-1s", lastingBackup(bucket)...)
	d.writeArchivedTopics()
	d.writeDeletedTopic(bucket)
	d.stop()
	pack(t, fourthData+"backup.zip", map[string]string{"bucket": bucket, "data": d.node(1).Data()})
	writeArchivedMirror(t, fourthData)
}

func writeArchivedMirror(t *testing.T, folder string) {
	source := startDev(t, 1, "-1s", lastingSettings...)
	source.writeArchivedTopics()
	target := startDev(t, 1, "-1s", lastingMirror(source)...)
	to := target.shell()
	to.expect(0, "", "mirror create ledger --source old", "")
	to.expect(0, "", "mirror create --pattern orders.* --source old", "")
	to.awaitMirrors("--partitions", "ledger 0 1 copying 0 6 6 0 0 orders 0 1 copying 5 30 30 0 0")
	to.await("", "group describe billing", "orders")
	target.stop()
	source.stop()
	pack(t, folder+"mirror.zip", map[string]string{"source": source.node(1).Data(), "target": target.node(1).Data()})
}

// pack archives directories under the given names. It leaves out the ballast files, which only reserve disk space.
func pack(t *testing.T, file string, folders map[string]string) {
	root := t.TempDir()
	for name, dir := range folders {
		ballast, err := filepath.Glob(filepath.Join(dir, ".ballast*"))
		for _, path := range ballast {
			err = errors.Join(err, os.Remove(path))
		}
		if err := errors.Join(err, os.CopyFS(filepath.Join(root, name), os.DirFS(dir))); err != nil {
			t.Fatal(err)
		}
	}
	var archive bytes.Buffer
	w := zip.NewWriter(&archive)
	if err := errors.Join(w.AddFS(os.DirFS(root)), w.Close(), os.WriteFile(file, archive.Bytes(), 0o644)); err != nil {
		t.Fatal(err)
	}
}

// prepareDev returns a stopped node that has only its settings, so that a test can give it other data.
func prepareDev(t *testing.T, settings []string) *devCluster {
	if testing.Short() {
		t.Skip("NOT TESTED: several starts of a node take seconds; leave -short out")
	}
	d := startDev(t, 1, "-1s", settings...)
	d.stop()
	if err := os.RemoveAll(d.node(1).Data()); err != nil {
		t.Fatal(err)
	}
	return d
}

func (d *devCluster) resume() {
	d.start(1)
	d.await("healthy", func(h cluster.Health) bool { return h.Healthy })
}

// resumeArchivedBackup starts a node that is "upgraded" on the archived data, or restored from the archived bucket.
// It first passes the unchanged bucket to inspect.
func resumeArchivedBackup(t *testing.T, folder, how string, inspect func(bucket string)) (*devCluster, string) {
	bucket := t.TempDir()
	d := prepareDev(t, lastingBackup(bucket))
	unpack(t, folder+"backup.zip", "bucket", bucket)
	inspect(bucket)
	mustRunSeedlog(t, "storage", "restore", "--verify", "--source-dir", bucket)
	if how == "upgraded" {
		unpack(t, folder+"backup.zip", "data", d.node(1).Data())
	} else {
		old, _ := d.restoreNode(1, "--dry-run")
		report, errs := d.restoreNode(1, "--from", old.From, "--cluster-id", "restored", "--standalone")
		if errs != "" || len(report.Lost)+len(report.Unreadable) > 0 {
			t.Fatalf("%s%q", errs, report.Warnings)
		}
	}
	d.resume()
	return d, bucket
}

// A node is upgraded, or restored from the archived bucket. It continues the backup, from which a rehearsal
// then gets the old records, the new ones and the deleted topic.
func TestContinuesTheBackupOfTheFourthRelease(t *testing.T) {
	t.Parallel()
	for _, how := range []string{"upgraded", "restored"} {
		t.Run(how, func(t *testing.T) {
			d, bucket := resumeArchivedBackup(t, fourthData, how, func(string) {})
			d.checkArchivedTopics(29)
			d.shell().prints("consume orders -g billing -n 5", numbers(15, 19))
			d.must("", "topic", "create", "wide", "--partitions", "200") // makes the catalog large enough for layers
			d.must("", "cluster", "backup")
			d.must(numbers(30, 39), "produce", "orders")
			d.await("backed up", backedUp)
			if layers, err := os.ReadDir(filepath.Join(bucket, "records", "layers")); len(layers) == 0 {
				t.Errorf("the catalog has no layers: %v", err)
			}

			spare := startRehearsal(t, "--source-dir", bucket)
			spare.checkArchivedTopics(39)
			spare.shell().prints("consume orders -g billing -n 20", numbers(20, 39))
			startRehearsal(t, "--source-dir", bucket, "--topic", "gone").shell().prints("consume gone -o start -e", numbers(0, 9))
		})
	}
}

func TestContinuesAndPromotesTheMirrorsOfTheFourthRelease(t *testing.T) {
	testArchivedMirror(t, fourthData)
}

func testArchivedMirror(t *testing.T, folder string) {
	t.Parallel()
	source := prepareDev(t, lastingSettings)
	target := prepareDev(t, lastingMirror(source))
	unpack(t, folder+"mirror.zip", "source", source.node(1).Data())
	unpack(t, folder+"mirror.zip", "target", target.node(1).Data())
	target.resume()
	from, to := source.shell(), target.shell()
	target.checkArchivedTopics(29)
	to.await("", "group describe billing --format json", `"committed": 15`)
	to.expect(1, "x\n", "produce orders", "POLICY_VIOLATION")

	source.resume()
	from.expect(0, numbers(30, 39), "produce orders", "")
	from.prints("consume orders -g billing -n 20", numbers(15, 34))
	from.expect(0, "new\n", "produce orders-2", "")
	to.awaitMirrors("", "orders-2 old mirroring 0 1 copying")
	to.expect(0, "", "mirror promote --source old --timeout 1m", "Promoted topic ledger")
	to.expect(0, "40\n", "produce orders", "offset 40")
	target.checkArchivedTopics(40)
	to.prints("consume orders -g billing -n 6", numbers(35, 40))
	to.prints("consume orders-2 -o start -e", "new\n")
}
