package realrun

import (
	"bytes"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"seedlog/checker"
	"seedlog/checker/contract"
)

// contractRun is one invocation of the command "campaign contract"; see [ContractCommand].
type contractRun struct {
	client, binary string
	seed           uint64
	duration       time.Duration
	powerLosses    bool
	// dir is a directory created for this run. It holds the history, the logs and the nodes' data.
	dir string
}

// ContractCommand checks the contract of docs/durability.md with a real client library under faults.
func ContractCommand(args []string) (err error) {
	var c contractRun
	f := flag.NewFlagSet("contract", flag.ExitOnError)
	f.StringVar(&c.client, "client", "franz-go", "the client library: franz-go, java or librdkafka")
	f.Uint64Var(&c.seed, "seed", 1, "seed of applications and faults")
	f.DurationVar(&c.duration, "duration", time.Minute, "how long faults go on")
	f.StringVar(&c.binary, "binary", "", "the broker for java and librdkafka; built if not given")
	f.BoolVar(&c.powerLosses, "power-cuts", false, "give each node a network namespace and a file system, and cut its power; needs root")
	out := f.String("out", os.TempDir(), "where to create the run's directory, which is kept after a failure")
	_ = f.Parse(args) // exits on an error
	switch {
	case f.NArg() > 0:
		return fmt.Errorf("unexpected argument %q", f.Arg(0))
	case !slices.Contains([]string{"franz-go", "java", "librdkafka"}, c.client):
		return fmt.Errorf("-client %q: use franz-go, java or librdkafka", c.client)
	case c.client == "franz-go" && c.binary != "":
		return errors.New("-binary needs -client java or librdkafka, because franz-go's cluster runs in this process")
	case c.client == "franz-go" && c.powerLosses:
		return errors.New("-power-cuts needs -client java or librdkafka, because franz-go's cluster runs in this process")
	case c.powerLosses && os.Geteuid() != 0:
		return errors.New("-power-cuts needs root, to mount file systems")
	case c.duration <= 0:
		return fmt.Errorf("-duration %v: must be positive", c.duration)
	}
	if c.client != "franz-go" && !inPrivateNamespaces() {
		if err := c.install(); err != nil {
			return err
		}
		if c.powerLosses {
			return againInPrivateNamespaces(slices.Concat([]string{"contract"}, args, []string{"-binary", c.binary})...)
		}
	}
	if err := os.MkdirAll(*out, 0o755); err != nil {
		return err
	}
	if c.dir, err = os.MkdirTemp(*out, fmt.Sprintf("contract-%s-%d-", c.client, c.seed)); err != nil {
		return err
	}
	if err := c.run(); err != nil {
		return fmt.Errorf("%w\nthe history and the logs are kept in %s", err, c.dir)
	}
	return os.RemoveAll(c.dir)
}

func (c contractRun) run() error {
	clientLog, err := os.Create(filepath.Join(c.dir, "client.log"))
	if err != nil {
		return err
	}
	defer clientLog.Close()
	faultLog, err := os.Create(filepath.Join(c.dir, "faults.log"))
	if err != nil {
		return err
	}
	defer faultLog.Close()
	record := c.onProcesses
	if c.client == "franz-go" {
		record = c.inMemory
	}
	history, err := record(clientLog, faultLog)
	if len(history) == 0 {
		return errors.Join(err, errors.New("no history was recorded"))
	}
	v := contract.Check(history)
	if err != nil { // the run was aborted, so the applications had no chance to resume after the faults
		v.Violations = slices.DeleteFunc(v.Violations, func(x checker.Violation) bool { return x.Invariant == checker.EverythingResumes })
	}
	printViolations(v)
	if !v.OK() {
		err = errors.Join(err, fmt.Errorf("the history violates %s", verdictText(v)))
	}
	fmt.Printf("contract: client=%s seed=%d duration=%v%s passed=%v\n", c.client, c.seed, c.duration, countOps(history), err == nil)
	return errors.Join(err, writeHistory(filepath.Join(c.dir, "history.jsonl"), history))
}

// logOrigin prints the wall-clock time from which the history's times count, so that they can be matched with
// log timestamps.
func logOrigin(w io.Writer, began time.Time) {
	fmt.Fprintf(w, "the history's times count from %s\n", began.Format(time.RFC3339Nano))
}

// countOps formats, for each kind of operation, how many calls were made and how many succeeded.
func countOps(history []contract.Op) (text string) {
	succeeded := map[contract.Kind]int{}
	called := map[contract.Kind]int{}
	for _, op := range history {
		called[op.Kind]++
		if op.OK {
			succeeded[op.Kind]++
		}
	}
	for _, kind := range slices.Sorted(maps.Keys(called)) {
		text += fmt.Sprintf(" %s=%d/%d", kind, succeeded[kind], called[kind])
	}
	return text
}

func writeHistory(path string, history []contract.Op) error {
	var b bytes.Buffer
	lines := json.NewEncoder(&b)
	for _, op := range history {
		if err := lines.Encode(op); err != nil {
			return err
		}
	}
	return os.WriteFile(path, b.Bytes(), 0o644)
}
