package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"
)

const (
	// sampleInterval shares no factor with the periods of the load and of the nodes' background work.
	sampleInterval = 13 * time.Second
	mib            = 1 << 20
)

// observe takes samples until the duration has passed. It keeps a heap profile of each node from each third of the run.
func observe(ctx context.Context, c *cluster, l *load, duration time.Duration) (samples [][]reading, err error) {
	for began := time.Now(); time.Since(began)+sampleInterval <= duration; {
		third := 1 + int(3*time.Since(began)/duration)
		if sleep(ctx, sampleInterval); ctx.Err() != nil {
			return nil, ctx.Err()
		}
		sample := []reading{{"produce p99 ms", l.takeP99().Seconds() * 1000, latency}, {"store MiB", diskBytes(c.store()) / mib, disk}}
		for _, n := range c.nodes {
			readings, err := n.measure(ctx, filepath.Join(c.dir, fmt.Sprintf("%s.heap%d", n.name, third)))
			if err != nil {
				return nil, fmt.Errorf("%s: %w", n.name, err)
			}
			sample = append(sample, readings...)
		}
		if samples = append(samples, sample); len(samples)%10 == 1 {
			var line []string
			for _, r := range sample {
				line = append(line, fmt.Sprintf("%s %.1f", r.name, r.value))
			}
			log.Print(strings.Join(line, ", "))
		}
	}
	return samples, nil
}

// takeP99 returns the 99th percentile of the latencies since its last call.
func (l *load) takeP99() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	latencies := l.latencies
	if l.latencies = nil; len(latencies) == 0 {
		return sampleInterval
	}
	slices.Sort(latencies)
	return latencies[len(latencies)*99/100]
}

func (n *node) measure(ctx context.Context, profilePath string) ([]reading, error) {
	// Both profiles make the node collect its garbage. The second collection also empties its pools of buffers.
	metrics, err1 := n.get(ctx, "/metrics")
	profile, err2 := n.get(ctx, "/debug/pprof/heap?gc=1")
	summary, err3 := n.get(ctx, "/debug/pprof/heap?gc=1&debug=1")
	inUse, err4 := find(summary, `# HeapAlloc =`)
	goroutines, err5 := find(metrics, "go_goroutines")
	descriptors, err6 := find(metrics, "process_open_fds")
	return []reading{
		{n.name + " heap MiB", inUse / mib, heap}, {n.name + " goroutines", goroutines, count}, {n.name + " descriptors", descriptors, count},
		{n.name + " disk MiB", diskBytes(n.data) / mib, disk},
	}, errors.Join(err1, err2, err3, err4, err5, err6, os.WriteFile(profilePath, profile, 0o600))
}

func (n *node) get(ctx context.Context, path string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+n.http+path, nil)
	if err != nil {
		return nil, err
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s: %s", path, resp.Status)
	}
	return io.ReadAll(resp.Body)
}

// find returns the number on the line that begins with name.
func find(page []byte, name string) (float64, error) {
	match := regexp.MustCompile(`(?m)^` + regexp.QuoteMeta(name) + ` (\S+)$`).FindSubmatch(page)
	if match == nil {
		return 0, fmt.Errorf("the node does not report %s", name)
	}
	return strconv.ParseFloat(string(match[1]), 64)
}

// diskBytes returns the space that a tree takes. It leaves out files that disappear meanwhile, and the node's ballast,
// whose fixed size would hide growth.
func diskBytes(root string) (bytes float64) {
	_ = filepath.Walk(root, func(_ string, info fs.FileInfo, err error) error {
		if err == nil && !strings.Contains(info.Name(), "ballast") {
			bytes += float64(info.Sys().(*syscall.Stat_t).Blocks) * 512
		}
		return nil
	})
	return bytes
}

// checkBackgroundWork fails unless the load has made the cluster do each kind of background work.
func checkBackgroundWork(ctx context.Context, c *cluster) (err error) {
	for _, name := range []string{"remote_upload_bytes", "remote_fetch_bytes", "remote_deleted_objects", "cleaner_written_bytes", "retention_deleted_bytes"} {
		var total float64
		for _, n := range c.nodes {
			metrics, getErr := n.get(ctx, "/metrics")
			value, findErr := find(metrics, "seedlog_"+name+"_total")
			total, err = total+value, errors.Join(err, getErr, findErr)
		}
		if total == 0 {
			err = errors.Join(err, fmt.Errorf("seedlog_%s_total is 0", name))
		}
	}
	return err
}
