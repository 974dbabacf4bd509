package workload

import "seedlog/scenarios/harness"

// Workload is a family of clients in the random scenarios. Each run has its own instance. A workload draws its
// choices, including whether it is active in the run at all, from its own random stream, r.Rand(name).
type Workload interface {
	// Configure is called before the nodes exist. It may change broker settings with r.Set.
	Configure(r *harness.Run)
	// Setup is called after the nodes have booted and before faults start. It creates topics and
	// adds clients. r.Cluster is nil for a single broker.
	Setup(r *harness.Run, c *Clients)
	// Check is called when faults are healed and all clients have finished. The nodes still
	// serve, so it may send requests with r.Do.
	Check(r *harness.Run)
}

// All returns new instances of all workloads. Their order matters, because Configure, Setup and Check are each
// called in that order.
func All() []Workload {
	damages := new(damage)
	txns := new(transactions)
	groups := &mixedGroups{transactions: txns}
	cleanups := new(cleanup)
	tiered := &tiers{cleanup: cleanups}
	moved := new(moves)
	logins := new(credentials)
	return []Workload{
		checkOnly(moved.finishMoves), // first, because the other checks need all reassignments to have ended
		damages,                      // early, because its Check waits for repairs, and the other checks need repaired logs
		cleanups,                     // early, so that the later workloads also use the topic that it creates
		tiered,                       // early for the same reason
		setupOnly(drawTimestamps),    // for the topics that exist so far
		new(replay),
		logins,
		setupOnly(drawStandard),
		setupOnly(drawEagerProducers),
		setupOnly(drawAskers),
		setupOnly(drawOperators),
		setupOnly(drawReplicaTrimmer),
		setupOnly(drawModels),
		new(fetchSessions),
		new(acls), // after credentials, which enables SASL
		new(quotas),
		new(policies),
		new(slowClients),
		new(producerFlood),
		txns,
		groups,
		&streamsGroup{mixed: groups},
		&shares{transactions: txns}, // before shareState, because the first of the two to create __share_group_state chooses its settings
		new(shareState),
		new(repetitions),
		setupOnly(drawExtremes),
		&procedures{damage: damages, transactions: txns, groups: groups},
		new(autoJoin),
		new(longIdle),          // late, because it expires data that the other checks need
		setupOnly(moved.setup), // last, so that no replica moves while the other workloads prepare their topics
		recordBackup{},         // after tiered, to override that workload's remote.storage.backup.interval.ms
		checkOnly(tiered.checkWhenIdle),
		checkOnly(removeSetAside),
		checkOnly(logins.breakNodeLogin), // late, because it can interrupt replication
		checkOnly(requireNothingStuck),
	}
}

// ConfigureStore draws the settings of tiered storage and the backup, for a run without these workloads.
func ConfigureStore(r *harness.Run) {
	new(tiers).Configure(r)
	recordBackup{}.Configure(r)
}

// checkOnly adapts a function to a Workload that has only a Check step.
type checkOnly func(r *harness.Run)

func (checkOnly) Configure(*harness.Run) {}

func (checkOnly) Setup(*harness.Run, *Clients) {}

func (f checkOnly) Check(r *harness.Run) { f(r) }

// setupOnly is a Workload that needs no settings and no check of its own.
type setupOnly func(r *harness.Run, c *Clients)

func (setupOnly) Configure(*harness.Run) {}

func (f setupOnly) Setup(r *harness.Run, c *Clients) { f(r, c) }

func (setupOnly) Check(*harness.Run) {}
