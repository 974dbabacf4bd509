package main

import (
	"flag"
	"os"
	"path/filepath"
	"testing"
)

const fifthData = "../../testdata/fixtures/release-133931f2/" // written by release 0.5.0

var fifthBinary = flag.String("fifth-release-binary", "", "run this seedlog binary, and regenerate the backup and the mirror in "+fifthData)

// layeredRecords is the last offset of "orders" in the archived backup. Each record above 29 was stored by its own catalog.
const layeredRecords = 49

func TestWriteFifthReleaseBackupAndMirror(t *testing.T) {
	if *fifthBinary == "" {
		t.Skip("regenerates test data; needs -fifth-release-binary")
	}
	bucket := t.TempDir()
	d := startDev(t, 1, "-1s", lastingBackup(bucket)...)
	d.must("", "topic", "create", "wide", "--partitions", "200") // makes the catalog large enough for layers
	d.writeArchivedTopics()
	d.writeDeletedTopic(bucket)
	for n := 30; n <= layeredRecords; n++ {
		d.must(numbers(n, n), "produce", "orders")
		d.must("", "cluster", "backup")
	}
	d.kill(1)                         // a clean stop would store a catalog without layers
	_ = d.proc.Terminate(waitTimeout) // dev fails, because its node was killed
	d.proc = nil
	pack(t, fifthData+"backup.zip", map[string]string{"bucket": bucket, "data": d.node(1).Data()})
	writeArchivedMirror(t, fifthData)
}

// A node is upgraded, or restored from a bucket whose catalog has several layers. It continues the backup, from which
// a rehearsal then gets the old records, the new ones and the deleted topic.
func TestContinuesTheLayeredBackupOfTheFifthRelease(t *testing.T) {
	t.Parallel()
	for _, how := range []string{"upgraded", "restored"} {
		t.Run(how, func(t *testing.T) {
			d, bucket := resumeArchivedBackup(t, fifthData, how, func(bucket string) {
				if layers, err := os.ReadDir(filepath.Join(bucket, "records", "layers")); len(layers) < 4 {
					t.Fatalf("the archive has %d objects of layers, want two copies of two: %v", len(layers), err)
				}
			})
			d.checkArchivedTopics(layeredRecords)
			d.shell().prints("consume orders -g billing -n 5", numbers(15, 19))
			d.must(numbers(layeredRecords+1, 59), "produce", "orders")
			d.must("", "cluster", "backup")
			d.await("backed up", backedUp)

			spare := startRehearsal(t, "--source-dir", bucket)
			spare.checkArchivedTopics(59)
			spare.shell().prints("consume orders -g billing -n 40", numbers(20, 59))
			startRehearsal(t, "--source-dir", bucket, "--topic", "gone").shell().prints("consume gone -o start -e", numbers(0, 9))
		})
	}
}

func TestContinuesAndPromotesTheMirrorsOfTheFifthRelease(t *testing.T) {
	testArchivedMirror(t, fifthData)
}

func TestTieredDataOfTheFifthRelease(t *testing.T) { testTieredRelease(t, fifthData+"tiered.zip") }
