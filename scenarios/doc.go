// Package scenarios is the catalogue of simulated runs. In a random scenario the seed chooses the
// settings, workloads and faults. A scripted scenario tests one behaviour step by step.
//
// A random run has three phases. First the workloads run under faults. Then the faults are healed,
// and the cluster must make progress by a deadline. Last the nodes stop, and the logs on their
// disks are compared with the clients' history.
//
// Each package under internal imports only those above it in this list:
//
//	oracle                  reads disks and events, and feeds package checker
//	harness                 the run, its servers and its phases
//	workload, fault, check  the parts of a random run, each with a catalog.go
//	random, script          the random scenarios, and the API for scripted ones
//	suites/...              the scripted scenarios, by subject
//
// docs/internals/simulation-extending.md shows how to add a workload, a fault, a check or a scenario.
package scenarios
