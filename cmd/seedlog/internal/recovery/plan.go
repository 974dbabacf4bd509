package recovery

import (
	"crypto/rand"
	"fmt"
	"net"
	"time"

	"github.com/spf13/cobra"

	"seedlog/cmd/seedlog/internal/cli"
	"seedlog/node/quorum"
)

// probeTimeout is how long a lost voter has to accept a connection.
const probeTimeout = 2 * time.Second

func planCommand() *cobra.Command {
	spec := quorum.RecoverySpec{Entropy: func(b []byte) { _, _ = rand.Read(b) }} // it never fails
	var output string
	c := &cobra.Command{
		Use:   "plan EXPORT...",
		Short: "Pick the newest metadata log, and say what may be lost",
		Long: `Pick the newest metadata log, and say what may be lost. It changes no node.

Pass the export of every surviving node, and name all other voters and brokers with --lost.
It refuses if a majority of the voters survives, or if a lost voter's address accepts connections.
The plan holds secrets, such as SCRAM credentials.`,
		Example: "  seedlog quorum recover plan --lost 2,3 --output plan.json node-1.json node-4.json",
		Args:    cobra.MinimumNArgs(1),
		RunE: func(c *cobra.Command, files []string) error {
			for _, file := range files {
				e := new(quorum.NodeExport)
				if err := readJSON(file, e); err != nil {
					return err
				}
				spec.Exports = append(spec.Exports, e)
			}
			plan, err := quorum.PlanRecovery(spec)
			if err == nil && !spec.Force {
				err = checkSilent(plan.LostVoterAddresses)
			}
			if err == nil {
				err = writeJSON(output, plan)
			}
			if err != nil {
				return err
			}
			return printPlan(c.OutOrStdout(), plan, output)
		},
	}
	c.Flags().StringVarP(&output, "output", "o", "", "the file to create")
	c.Flags().Int32SliceVar(&spec.Lost, "lost", nil, "the IDs of the voters and brokers that have no export")
	c.Flags().Int32SliceVar(&spec.Voters, "voters", nil, "the IDs of the new quorum's voters (default: the surviving voters)")
	c.Flags().BoolVar(&spec.Force, "force", false, "plan although the old quorum may still work")
	cli.Require(c, "output")
	return c
}

// checkSilent refuses to give up voters that run. The new quorum would stop them.
func checkSilent(addresses []string) error {
	for _, addr := range addresses {
		if conn, err := net.DialTimeout("tcp", addr, probeTimeout); err == nil {
			conn.Close()
			return fmt.Errorf("a lost voter's address, %s, accepts connections: stop that node and export it, or pass --force", addr)
		}
	}
	return nil
}
