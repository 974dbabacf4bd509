// Package sim is the simulated world: machines, the processes that run the real node on them, and clients. One
// run of a process, from boot to exit, is an incarnation.
//
//	World ── one scheduler, one network, one trace, one seed
//	  └─ Machine ── a disk and a clock that outlive crashes
//	       └─ Incarnation ── a runtime, a mount, a network interface and a node:
//	            Boot ──> running ──> Stop (clean) | Kill | PowerLoss | exit
//
// Package scenarios draws a world, a workload and a fault plan from the seed, and package checker checks the
// outcome. Run a seed through this package's test:
//
//	go test ./sim -seed=7 -v
//	go test ./sim -seed=7 -scenario=reference-experiment -v
package sim
