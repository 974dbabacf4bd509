package node_test

import (
	"archive/zip"
	"bytes"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

var (
	releaseVersion = flag.String("release-version", "", "the release whose archives TestWriteRelease regenerates, such as 0.7.0")
	releaseBinary  = flag.String("release-binary", "", "the seedlog binary of -release-version")
)

func TestWriteRelease(t *testing.T) {
	if *releaseBinary == "" {
		t.Skip("regenerates test data; needs -release-version and -release-binary")
	}
	old := findRelease(t, *releaseVersion)
	if old.basic {
		writeRelease(t, *releaseBinary, old, nil, func(string, string, int16) {})
	} else {
		writeExtendedRelease(t, *releaseBinary, old)
	}
	if old.notices {
		writeNotices(t, *releaseBinary, old)
	}
}

// writeRelease runs a released Seedlog binary as one node and as three, fills each cluster with data, and
// archives the data directories in the release's folder. fillMore writes further data after fillRelease.
func writeRelease(t *testing.T, binary string, old release, settings []string, fillMore func(dir, addr string, nodes int16)) {
	addr := fmt.Sprint("127.0.0.1:", old.port)
	for _, c := range []struct {
		name  string
		nodes int16
		stop  syscall.Signal
		args  []string
	}{
		{"single", 1, syscall.SIGTERM, []string{"start", "--listen", addr}},
		{"single-killed", 1, syscall.SIGKILL, []string{"start", "--listen", addr}},
		{"three-nodes", 3, syscall.SIGTERM, []string{"dev", "--port", fmt.Sprint(old.port)}},
	} {
		dir := t.TempDir()
		for _, setting := range settings {
			c.args = append(c.args, "--set", setting)
		}
		cmd := startRelease(t, binary, dir, append(c.args, "--set", "metadata.log.max.record.bytes.between.snapshots=1500")...)
		fillRelease(t, addr, c.nodes)
		fillMore(dir, addr, c.nodes)
		requireNoError(t, cmd.Process.Signal(c.stop))
		if err := cmd.Wait(); err != nil && c.stop != syscall.SIGKILL {
			t.Fatal(err)
		}
		packRelease(t, dir, filepath.Join(old.folder(), c.name+".zip"))
	}
}

// startRelease starts a released binary with its data in dir.
func startRelease(t *testing.T, binary, dir string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(t.Context(), binary, append(args, "--data-dir", dir,
		"--set", "offsets.topic.num.partitions=5", "--set", "log.index.size.max.bytes=1024")...)
	// Send SIGTERM instead of the default SIGKILL, so that "seedlog dev" can stop its nodes.
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	cmd.Stderr = t.Output()
	requireNoError(t, cmd.Start())
	return cmd
}

func fillRelease(t *testing.T, addr string, nodes int16) {
	connect := func(codec kgo.CompressionCodec) *kgo.Client {
		client, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.RecordPartitioner(kgo.ManualPartitioner()),
			kgo.ProducerBatchCompression(codec), kgo.MetadataMinAge(50*time.Millisecond))
		requireNoError(t, err)
		return client
	}
	first := connect(kgo.NoCompression())
	ctx, admin := timeout(t), kadm.NewClient(first)
	defer admin.Close()
	for {
		// The admin client would answer from its cache, which may be from before the last broker was ready.
		if m, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, first); err == nil && len(m.Brokers) == int(nodes) {
			break
		}
		requireNoError(t, ctx.Err())
		time.Sleep(50 * time.Millisecond)
	}
	for _, topic := range []string{"deleted", "orders", "accounts"} {
		configs := map[string]*string{}
		for name, value := range releaseTopics[topic] {
			configs[name] = &value
		}
		_, err := admin.CreateTopic(ctx, releasePartitions, nodes, configs, topic)
		requireNoError(t, err)
	}
	codecs := []kgo.CompressionCodec{kgo.NoCompression(), kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(), kgo.ZstdCompression()}
	for i, codec := range codecs {
		client := connect(codec)
		extendRelease(t, client, int64(i*releaseRecords/len(codecs)), int64((i+1)*releaseRecords/len(codecs)))
		client.Close()
	}
	for name, value := range releaseBrokerConfigs {
		altered, err := admin.AlterBrokerConfigs(ctx, []kadm.AlterConfig{{Name: name, Value: &value}})
		requireNoError(t, err)
		requireNoError(t, altered[0].Err)
	}
	_, err := admin.DeleteTopic(ctx, "deleted")
	requireNoError(t, err)
	deleted, err := admin.DeleteRecords(ctx, kadm.Offsets{"orders": {0: {Topic: "orders", At: releaseLogStart}}})
	requireNoError(t, err, deleted.Error())
}

func packRelease(t *testing.T, dir, to string) {
	// Leave these files out of the archive. The ballast files only reserve disk space. The others belong to
	// "seedlog dev" and contain local paths.
	for _, pattern := range []string{".ballast*", "node-?/data/.ballast*", "node-?/*.*", "node-?/log"} {
		paths, err := filepath.Glob(filepath.Join(dir, pattern))
		requireNoError(t, err)
		for _, path := range paths {
			requireNoError(t, os.Remove(path))
		}
	}
	var archive bytes.Buffer
	w := zip.NewWriter(&archive)
	requireNoError(t, w.AddFS(os.DirFS(dir)), w.Close())
	requireNoError(t, os.WriteFile(to, archive.Bytes(), 0o644))
}
