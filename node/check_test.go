package node_test

import (
	"crypto/rand"
	"errors"
	"io/fs"
	"maps"
	mathrand "math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"seedlog/clock/live"
	"seedlog/clock/task"
	"seedlog/disk/osfs"
	"seedlog/net/tcp"
	"seedlog/node"
	"seedlog/node/config"
	"seedlog/node/meta"
	"seedlog/node/quorum"
	"seedlog/storage/record"
)

// readTree returns the contents of everything below dir, by path.
func readTree(t *testing.T, dir string) map[string]string {
	t.Helper()
	tree := map[string]string{}
	err := filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		var b []byte
		if err == nil && e.Type().IsRegular() {
			b, err = os.ReadFile(path)
		}
		tree[path] = string(b)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return tree
}

func writeWithParents(t *testing.T, path, content string) {
	t.Helper()
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(content), 0o644)); err != nil {
		t.Fatal(err)
	}
}

// expectRefusal starts a node on dir. The start must fail with the error `want`, and leave the directory
// unchanged.
func expectRefusal(t *testing.T, dir string, want error, text string) {
	t.Helper()
	before := readTree(t, dir)
	cfg, _, err := config.Parse(map[string]string{"log.dirs": dir, "listeners": "PLAINTEXT://127.0.0.1:0"})
	if err != nil {
		t.Fatal(err)
	}
	rt := live.New(live.Options{})
	n := node.New(node.Host{
		RT: rt, Disk: osfs.New(osfs.Options{}), Net: tcp.New(tcp.Config{}), Format: true,
		Rand:    func(string) *mathrand.Rand { return mathrand.New(mathrand.NewPCG(1, 2)) },
		Entropy: func(b []byte) { _, _ = rand.Read(b) },
	}, *cfg)
	defer time.AfterFunc(stepTimeout, n.Stop).Stop()
	live.Main(rt, func(tk *task.T) { err = n.Run(tk) })
	if !errors.Is(err, want) || !strings.Contains(err.Error(), text) {
		t.Errorf("got %v, want %v with %q", err, want, text)
	}
	if !maps.Equal(before, readTree(t, dir)) {
		t.Error("the refused directory was changed")
	}
}

func TestOnlyAnEmptyDirectoryIsFormatted(t *testing.T) {
	for _, name := range []string{"notes.txt", "backup-2024/notes.txt", "__cluster_metadata-0/00000000000000000000.log"} {
		dir := t.TempDir()
		writeWithParents(t, filepath.Join(dir, name), "mine")
		expectRefusal(t, dir, node.ErrNotFormatted, strings.Split(name, "/")[0])
	}
	dir := t.TempDir()
	writeWithParents(t, filepath.Join(dir, "lost+found/1"), "")
	writeWithParents(t, filepath.Join(dir, "bootstrap.checkpoint.tmp"), "of an interrupted format")
	start(t, dir, nil, nil).stop()
}

func TestUnsupportedMetadataIsRefusedWithoutAWrite(t *testing.T) {
	dir := t.TempDir()
	start(t, dir, nil, nil).stop()
	if err := os.RemoveAll(filepath.Join(dir, ".ballast")); err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(dir, "__cluster_metadata-0/00000000000000000000.log")
	log := readTree(t, dir)[path]
	opts := record.NewOptions(0)
	for it := record.NewBatches([]byte(log)); it.Next(); {
		opts.BaseOffset, opts.LeaderEpoch = it.Header().NextOffset(), it.Header().LeaderEpoch
	}
	encode := func(b meta.Body) []byte { return meta.AppendRecord(nil, meta.Record{Body: b}) }
	unknown := []byte{1, 99, 0, 0} // a record of an unknown type: frame version 1, type 99, version 0, no tagged fields
	kafka := encode(&meta.RegisterBrokerRecord{BrokerID: 1, Features: []meta.FeatureRange{{Name: "metadata.version", Min: 7, Max: 33}}})
	class := "com.example.Builder"
	for text, values := range map[string][][]byte{
		"delegation tokens (1)": {kafka, encode(&meta.DelegationTokenRecord{TokenID: "t"})},
		"--delete-config principal.builder.class": {kafka, encode(&meta.ConfigRecord{
			ResourceType: meta.BrokerResource, ResourceName: "1", Name: "principal.builder.class", Value: &class,
		})},
		"metadata.version is finalized at level 999": {unknown, encode(&meta.FeatureLevelRecord{Name: "metadata.version", FeatureLevel: 999})},
		"later.version is finalized at level 1":      {encode(&meta.FeatureLevelRecord{Name: "later.version", FeatureLevel: 1})},
		"ACLs":                                       {encode(&meta.AccessControlEntryRecord{ID: meta.UUID{1}})},
		"type 99":                                    {unknown},
	} {
		b := record.NewBuilder(opts, nil)
		for _, v := range values {
			b.Append(record.Record{Value: v})
		}
		longer, err := b.Build([]byte(log))
		if err != nil {
			t.Fatal(err)
		}
		writeWithParents(t, path, string(longer)+"a torn tail")
		expectRefusal(t, dir, quorum.ErrUnsupported, text)
	}
}

func TestForeignFilesSurvive(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	settings := map[string]string{"log.segment.delete.delay.ms": "0"}
	r := start(t, dir, settings, nil)
	r.produce("orders", "v", 3)
	r.stop()
	const segment = "00000000000000000000.log"
	for _, name := range []string{
		"backup-2024/notes.txt", "do-not-delete/" + segment, "orders-0.old-future/" + segment, "app-1/" + segment,
		"orders-0/notes.deleted", "orders-0/old/" + segment, "__cluster_metadata-0/download.part",
	} {
		writeWithParents(t, filepath.Join(dir, name), "mine")
	}
	copies := map[string]map[string]string{}
	for _, name := range []string{"orders-copy-0", "orders-2024"} {
		if err := os.CopyFS(filepath.Join(dir, name), os.DirFS(filepath.Join(dir, "orders-0"))); err != nil {
			t.Fatal(err)
		}
		copies[name] = readTree(t, filepath.Join(dir, name))
	}
	r = start(t, dir, settings, nil)
	c := r.client()
	defer c.Close()
	if _, err := kadm.NewClient(c).DeleteTopic(timeout(t), "orders"); err != nil {
		t.Fatal(err)
	}
	r.stop()
	start(t, dir, settings, nil).stop()
	for name, want := range copies {
		if !maps.Equal(want, readTree(t, filepath.Join(dir, name))) {
			t.Errorf("the copy %s was changed", name)
		}
	}
	left := 0
	for path, content := range readTree(t, dir) {
		if content == "mine" {
			left++
		} else if strings.HasSuffix(path, "-delete/"+segment) {
			t.Errorf("%s was not deleted", path)
		}
	}
	if left != 7+2*2 { // the 7 files written above, plus 2 of them in each of the 2 copies of orders-0
		t.Errorf("%d of 11 foreign files are left", left)
	}
}
