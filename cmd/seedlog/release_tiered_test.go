package main

import (
	"archive/zip"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"testing"

	"seedlog/cmd/seedlog/internal/cluster"
)

// The archive holds data written by an earlier release. Its topic has the offsets 5 to 29, all of them only in
// the object store, and the record at offset n has the value n. A group has committed offset 15.
func TestTieredDataOfTheThirdRelease(t *testing.T) {
	testTieredRelease(t, "../../testdata/fixtures/release-917d19a/tiered.zip")
}

func TestTieredDataOfTheFourthRelease(t *testing.T) { testTieredRelease(t, fourthData+"tiered.zip") }

// unpack replaces the directory `to` with a folder of the archive.
func unpack(t *testing.T, file, folder, to string) {
	t.Helper()
	archive, err := zip.OpenReader(file)
	if err != nil {
		t.Fatal(err)
	}
	defer archive.Close()
	from, err := fs.Sub(archive, folder)
	if err := errors.Join(err, os.RemoveAll(to), os.CopyFS(to, from)); err != nil {
		t.Fatal(err)
	}
}

func testTieredRelease(t *testing.T, archive string) {
	if testing.Short() {
		t.Skip("NOT TESTED: four starts of a node take seconds; leave -short out")
	}
	t.Parallel()
	values := func(from, to int) (text string) {
		for n := from; n < to; n++ {
			text += fmt.Sprintln(n)
		}
		return text
	}
	for _, restores := range []bool{false, true} {
		bucket := t.TempDir()
		d := startDev(t, 1, "-1s", append(tieredSettings(bucket), "offsets.retention.minutes=52560000")...)
		d.stop()
		unpack(t, archive, "bucket", bucket)
		data := d.node(1).Data()
		unpack(t, archive, "data", data)
		if restores {
			if err := os.RemoveAll(data); err != nil {
				t.Fatal(err)
			}
			old, _ := d.restoreNode(1, "--dry-run")
			report, errs := d.restoreNode(1, "--from", old.From, "--cluster-id", "restored", "--standalone")
			if errs != "" || len(report.Lost)+len(report.Unreadable) > 0 {
				t.Fatalf("%s%q", errs, report.Warnings)
			}
		}
		d.start(1)
		d.await("healthy", func(h cluster.Health) bool { return h.Healthy })
		d.must(values(30, 40), "produce", "orders")
		d.await("uploaded", func(cluster.Health) bool {
			report, _ := d.restoreNode(1, "--dry-run")
			return len(report.Partitions) == 1 && report.Partitions[0].End == 40
		})
		if got := d.must("", "consume", "orders", "-o", "start", "-e"); got != values(5, 40) {
			t.Errorf("restored %v: the topic has %q", restores, got)
		}
		if got := d.must("", "consume", "orders", "-g", "billing", "-n", "25"); got != values(15, 40) {
			t.Errorf("restored %v: the group reads %q", restores, got)
		}
	}
}
