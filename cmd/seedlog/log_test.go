package main

import (
	"bytes"
	"path/filepath"
	"strings"
	"testing"

	"seedlog/cmd/internal/adapter/livenode"
	"seedlog/cmd/internal/admin/produce"
	"seedlog/cmd/internal/recovery/logs"
)

func TestLogDumpTakesDirectories(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "data")
	err := livenode.Run(dir, func(addr string) error {
		c := produce.Command()
		c.SetIn(strings.NewReader("hello\n"))
		c.SetOut(new(bytes.Buffer))
		c.SetArgs([]string{"orders", "-b", addr})
		return c.ExecuteContext(t.Context())
	})
	if err != nil {
		t.Fatal(err)
	}
	c := logs.Command()
	var out, errs bytes.Buffer
	c.SetOut(&out)
	c.SetErr(&errs)
	c.SetArgs([]string{"dump", dir, "--print-data-log"})
	if err := c.ExecuteContext(t.Context()); err != nil {
		t.Fatalf("%v\n%s", err, errs.String())
	}
	for _, want := range []string{"payload: hello", "quorum-state", "meta.properties", "partition.metadata", ".timeindex", ".snapshot"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("no %q in the dump", want)
		}
	}
	c.SetArgs([]string{"dump", filepath.Join(dir, "nothing")})
	if err := c.ExecuteContext(t.Context()); err == nil {
		t.Error("a file that is not there was dumped")
	}
}

func TestIndexIntervalZeroIndexesEveryBatch(t *testing.T) {
	t.Parallel()
	b, _ := runningBroker(t, "log.index.interval.bytes=0")
	for range 3 {
		shell{t, b.Addr}.expect(0, "x", "produce t", "")
	}
	if err := b.Stop(); err != nil {
		t.Fatal(err)
	}
	out := mustRunSeedlog(t, "log", "dump", filepath.Join(b.Dir, "t-0", segmentFile(0, ".index")))
	if !strings.HasSuffix(out, "offset: 1 position: 69\noffset: 2 position: 138\n") {
		t.Error(out)
	}
}
