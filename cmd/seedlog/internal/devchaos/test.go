package devchaos

import (
	"github.com/spf13/cobra"

	"seedlog/cmd/internal/testkit/program"
)

// testName is the name of the command that TestCommand returns.
const testName = "test"

// TestCommand turns a new `seedlog dev` into `seedlog test`, which differs only in its defaults.
func TestCommand(c *cobra.Command) *cobra.Command {
	c.Use = testName + " [flags] -- COMMAND..."
	c.Short = "Test an application against the faults of production"
	c.Long = `Test an application against the faults of production.

For each of five seeds, COMMAND runs against a temporary cluster, whose address is in
$SEEDLOG_BOOTSTRAP_SERVERS. It is killed and restarted, and some of its sends fail. Brokers then
die, move leadership and lose responses. If COMMAND exits after an error, it is started again.

A service does not exit, so name a command that writes a few hundred records for it with --input.
Name its output topic with --expect-same. The service then first runs twice without faults, and
each seed must give the same outputs. For results outside Kafka, use --check. Keep the service's
files in $SEEDLOG_SCRATCH, which is a new folder for each run.

To review what the runs without faults wrote, use --save-reference. To skip those runs later,
give that file to --reference.

The seeds run side by side, unless COMMAND is seen to use a port, a server or a file that they
would share. Topics have three partitions by default. The exit code is 1 if a seed fails.`
	c.Example = "  seedlog test --input ./place-orders --expect-same invoices -- python service.py\n" +
		"  seedlog test --input ./place-orders --expect-same totals:last-value:by=key --ignore-field json=updated_at -- python totals.py\n" +
		"  seedlog test --input ./place-orders --check 'python count_rows.py' -- python sink.py\n" +
		"  seedlog test --seed 3 --instances 2 --input ./place-orders --expect-exactly-once orders:invoices -- java -jar billing.jar"
	for name, value := range map[string]string{
		"chaos":           "true",
		"seeds":           "1-5",
		"parallel":        "5",
		"program-faults":  allFaults,
		"restart-program": "true",
		"verbose":         "false",
		"chaos-interval":  program.QuickInterval.String(),
	} {
		flag := c.Flags().Lookup(name)
		flag.DefValue = value
		if err := flag.Value.Set(value); err != nil {
			panic(err)
		}
	}
	for _, name := range []string{"chaos", "kill-program", "restart", "http"} {
		c.Flags().Lookup(name).Hidden = true
	}
	for name, text := range map[string]struct{ usage, zero string }{
		"seed":     {"run only this seed", "0"},
		"port":     {"the first port; each node uses two (default: free ones)", "0"},
		"data-dir": {"with --seed, keep the nodes' data and the scratch folder in this new directory", ""},
		"ui":       {"serve the web console on this loopback host:port", ""},
		"registry": {"loopback host:port of the built-in schema registry (default: a free port)", ""},
	} {
		flag := c.Flags().Lookup(name)
		flag.Usage = text.usage
		flag.DefValue = text.zero
	}
	return c
}
