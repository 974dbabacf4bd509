package dev

import (
	"os"
	"strings"
	"testing"
	"time"

	"seedlog/cmd/internal/harness/localnode"
)

func TestDevRepeatsTheLatestWarningOfEachKind(t *testing.T) {
	n := &localnode.Node{ID: 2, Dir: t.TempDir()}
	log := strings.Repeat("time=0 level=WARN msg=old\n", logTailBytes/10) + `time=1 level=ERROR msg=dir-full
time=2 level=WARN msg=node-waiting waited-ms=6000
time=3 level=WARN msg=node-waiting waited-ms=12000
time=4 level=INFO msg=quorum-follower
`
	if err := os.WriteFile(n.Log(), []byte(log), 0o644); err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	reportNotReady(&syncPrinter{w: &out}, localnode.Cluster{n}, 20*time.Second)
	const want = "the cluster is not ready after 20s\nnode 2: level=WARN msg=node-waiting waited-ms=12000\nnode 2: level=ERROR msg=dir-full\n"
	if out.String() != want {
		t.Errorf("got\n%swant\n%s", &out, want)
	}
}
