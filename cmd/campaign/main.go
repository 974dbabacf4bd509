// Command campaign runs the simulator on many seeds, and analyzes the failures.
//
//	campaign run     -seeds A-B [-workers W] [-scenario NAME]   run, and report
//	campaign run     -duration D -shard I/N -out DIR            run one shard of a long campaign
//	campaign report  [-previous FILE] DIR...                    merge shards, and compare with earlier campaigns
//	campaign shrink  -seed N                                    reduce a failure to a replay file
//	campaign explain -seed N                                    show a run as an HTML page
//	campaign replay  -seed N                                    print the report of a run
//	campaign verify  -seeds A-B                                 run twice, and compare hashes
//	campaign mutants [-only NAMES]                              check that injected bugs are caught
//	campaign mutants -draw N [-packages DIRS] [-since COMMIT]   do so with bugs that nobody chose
//	campaign coverage -budget D                                 list the branches and inputs that the mix misses
//	campaign build   -o FILE                                    build with injected bugs
//	campaign real    -seed N -duration D [-nodes N]             inject faults into real processes
//	campaign real    -failover K                                measure how long failovers take
//	campaign contract -client NAME -seed N -duration D          check the contract with a real client library
//	campaign scenarios                                          list the named scenarios
package main

import "seedlog/cmd/internal/campaign"

func main() { campaign.Main() }
