package realrun

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"seedlog/checker/contract"
	"seedlog/cmd/campaign/links"
	"seedlog/cmd/internal/campaign/apps"
)

const (
	interopDir  = "testdata/interop/"
	interopWork = interopDir + ".work/"
)

// onProcesses runs the applications with the Java client or librdkafka against three broker processes, and
// returns their history.
func (c contractRun) onProcesses(clientLog, faultLog io.Writer) ([]contract.Op, error) {
	program, err := c.installClient()
	if err == nil && c.binary == "" {
		c.binary, err = cmp.Or(os.Getenv("SEEDLOG"), interopWork+"bin/seedlog"), install("seedlog")
	}
	if err != nil {
		return nil, err
	}
	r := newClusterRun(c.seed, c.duration, false)
	logOrigin(faultLog, r.began)
	defer func() { fmt.Fprintln(faultLog, strings.Join(r.steps, "\n")) }()
	// Connect the nodes through TCP relays, which lose no packets. With packet loss, a retransmission could
	// outlast a client's request timeout.
	r.rules = links.NewRules(3, stream(c.seed, "loss"))
	network, err := links.NewRelays(r.rules, 3)
	if err != nil {
		return nil, err
	}
	defer network.Close()
	defer r.killAll()
	var settings, brokers []string
	for name, value := range apps.BrokerSettings() {
		settings = append(settings, name+"="+value)
	}
	if err := r.start(c.binary, c.dir, network, 3, settings...); err != nil {
		return nil, err
	}
	for _, n := range r.nodes {
		brokers = append(brokers, n.broker)
	}
	if err := apps.CreateTopics(context.Background(), kgo.SeedBrokers(brokers...)); err != nil {
		return nil, err
	}
	program.Args, program.Stderr = append(program.Args, strings.Join(brokers, ",")), clientLog
	library, err := apps.StartProgram(program)
	if err != nil {
		return nil, err
	}
	defer library.Close()
	history, err := apps.Run(library, c.seed, r.began, c.duration, r.contractFaults)
	return history, errors.Join(err, r.stopAll())
}

// contractFaults injects random faults, chosen by seed, for the duration d, and then lets the cluster recover.
// It is an apps.Faults function.
func (r *clusterRun) contractFaults(seed uint64, d time.Duration) error {
	faults := newFaultPlan(r, seed)
	faults.clientsReachNodes = true
	if err := faults.run(d); err != nil {
		return err
	}
	fmt.Printf("contract: faults: %v\n", faults)
	if err := faults.heal(); err != nil {
		return err
	}
	if pending := r.await(fullISRWithin, func() string { return cmp.Or(r.pendingBrokers(), r.pendingISRs()) }); pending != "" {
		return fmt.Errorf("the cluster did not recover from the faults: %s", pending)
	}
	return nil
}

// installClient installs the client library, and returns the command that runs its driver program. The caller
// must add the brokers' addresses.
func (c contractRun) installClient() (*exec.Cmd, error) {
	if c.client == "librdkafka" {
		return exec.Command(interopWork+"venv/bin/python", interopDir+"python/contract.py"), install("python/confluent-kafka")
	}
	classPath := interopWork + "java/classes:" + cmp.Or(os.Getenv("KAFKA_LIBS"), interopWork+"java/lib") + "/*"
	return exec.Command("java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xmx1g", "-cp", classPath, "Contract"), install("java")
}

func install(name string) error {
	if out, err := exec.Command(interopDir+"install", name).CombinedOutput(); err != nil {
		return fmt.Errorf("installing %s, which works only in the repository's root: %w\n%s", name, err, out)
	}
	return nil
}
