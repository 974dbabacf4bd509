package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"seedlog/cmd/internal/harness/child"
	"seedlog/cmd/internal/harness/testca"
	"seedlog/cmd/port"
)

const nodeCount = 3

// shortLifetimes makes state expire within minutes, where the defaults keep it for days or until it is large.
const shortLifetimes = `
log.retention.check.interval.ms=5000
log.segment.delete.delay.ms=5000
log.roll.ms=60000
log.cleaner.backoff.ms=5000
log.cleaner.delete.retention.ms=30000
log.cleaner.max.compaction.lag.ms=60000
offsets.retention.minutes=1
offsets.retention.check.interval.ms=10000
offsets.topic.num.partitions=6
transaction.state.log.num.partitions=6
share.coordinator.state.topic.num.partitions=6
share.coordinator.state.topic.prune.interval.ms=20000
share.coordinator.cold.partition.snapshot.interval.ms=20000
transactional.id.expiration.ms=60000
producer.id.expiration.ms=60000
producer.id.expiration.check.interval.ms=10000
metadata.log.max.snapshot.interval.ms=60000
metadata.log.segment.ms=60000
metadata.max.retention.ms=60000
remote.log.manager.task.interval.ms=2000
remote.log.index.file.cache.total.size.bytes=16777216
group.initial.rebalance.delay.ms=0
group.streams.initial.rebalance.delay.ms=0
`

type node struct {
	name, data, address, http string
	process                   *child.Process
}

// cluster is three processes whose listeners all use TLS. Their object store is a directory.
type cluster struct {
	binary, dir string
	tls         *tls.Config
	nodes       []node
}

// startCluster also returns the cluster after an error, because the caller must stop the nodes that have started.
func startCluster(binary, dir string, extra []string) (*cluster, error) {
	ca := testca.New()
	c := &cluster{binary: binary, dir: dir, tls: &tls.Config{RootCAs: x509.NewCertPool()}}
	c.tls.RootCAs.AppendCertsFromPEM([]byte(ca.TrustStore()))
	first, err := port.Free(3 * nodeCount)
	if err != nil {
		return c, err
	}
	address := func(i, kind int) string { return fmt.Sprint("127.0.0.1:", first+3*i+kind) }
	var voters []string
	for i := range nodeCount {
		voters = append(voters, fmt.Sprintf("%d@%s", i+1, address(i, 1)))
	}
	trust := []string{"ssl.truststore.type=PEM", "ssl.truststore.location=" + dir + "/trust.pem"}
	common := slices.Concat(strings.Fields(shortLifetimes), trust, []string{
		"process.roles=broker,controller", "controller.quorum.voters=" + strings.Join(voters, ","), "controller.listener.names=CONTROLLER",
		"listener.security.protocol.map=SSL:SSL,CONTROLLER:SSL", "inter.broker.listener.name=SSL", "min.insync.replicas=2",
		"ssl.keystore.type=PEM", "ssl.keystore.location=" + dir + "/key.pem", "http.pprof.enable=true",
		"remote.log.storage.system.enable=true", "remote.storage.dir=" + c.store(),
	})
	err = errors.Join(os.Mkdir(c.store(), 0o700), c.write("trust.pem", ca.TrustStore()), c.write("key.pem", ca.KeyStore("broker", "127.0.0.1")),
		c.write("client.properties", append(trust, "security.protocol=SSL")...))
	for i := 0; i < nodeCount && err == nil; i++ {
		n := node{name: fmt.Sprint("node", i+1), data: fmt.Sprint(dir, "/data", i+1), address: address(i, 0), http: address(i, 2)}
		err = c.start(n, slices.Concat(common, []string{
			fmt.Sprint("node.id=", i+1), "log.dirs=" + n.data, "http.address=" + n.http, "listeners=SSL://" + n.address + ",CONTROLLER://" + address(i, 1),
		}, extra))
	}
	return c, err
}

func (c *cluster) store() string { return filepath.Join(c.dir, "store") }

func (c *cluster) write(name string, lines ...string) error {
	return os.WriteFile(filepath.Join(c.dir, name), []byte(strings.Join(lines, "\n")+"\n"), 0o600)
}

func (c *cluster) start(n node, settings []string) (err error) {
	config := filepath.Join(c.dir, n.name+".properties")
	if err := c.write(filepath.Base(config), settings...); err != nil {
		return err
	}
	if err := c.command(context.Background(), "storage", "format", "--config", config, "--cluster-id", "c29hay1jbHVzdGVyLTAwMQ"); err != nil {
		return err
	}
	n.process, err = child.Start(exec.Command(c.binary, "start", "--config", config), child.Options{Log: filepath.Join(c.dir, n.name+".log")})
	if err == nil {
		c.nodes = append(c.nodes, n)
	}
	return err
}

func (c *cluster) command(ctx context.Context, args ...string) error {
	if output, err := exec.CommandContext(ctx, c.binary, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("seedlog %s %s: %w\n%s", args[0], args[1], err, output)
	}
	return nil
}

// checkHealth tries for a minute, because the cluster may be starting or creating a topic.
func (c *cluster) checkHealth(ctx context.Context) (err error) {
	for end := time.Now().Add(time.Minute); time.Now().Before(end) && ctx.Err() == nil; time.Sleep(time.Second) {
		if err = c.command(ctx, "cluster", "health", "-b", c.nodes[0].address, "--command-config", c.dir+"/client.properties"); err == nil {
			return nil
		}
	}
	return errors.Join(err, ctx.Err())
}

func (c *cluster) stop() (err error) {
	for _, n := range c.nodes {
		_ = n.process.Signal(os.Interrupt) // Wait reports a node that has already ended
	}
	for _, n := range c.nodes {
		if n.process.WaitOrKill(2*time.Minute) || n.process.Wait() != nil {
			err = errors.Join(err, fmt.Errorf("%s ended: %w", n.name, n.process.Wait()))
		}
	}
	return err
}
