package trace

import "strconv"

// Event kinds. A kind's number is hashed, so renumbering changes the hash of every seed. Add new kinds at the
// end of their group.
const (
	// Scheduler events. Each event carries three numbers, a, b and c. Unless noted, a identifies the task. An
	// incarnation is one run of a process, from boot to exit.
	Note   Kind = iota // free text from the scenario
	Seed               // a: the seed
	Start              // a: task; text: its name
	Pick               // a: task; b: the random number that chose it; c: simulated time
	End                // a task returned
	Call               // a: sequence number of a callback that ran; c: simulated time
	Kill               // a: incarnation; text: its name
	Pause              // a: incarnation
	Resume             // a: incarnation
	Jump               // a: incarnation; b: milliseconds its wall clock jumped by
	Boot               // a: incarnation; text: its name
	Draw               // a: the random stream; b: the number drawn from it
	Stream             // a: a random stream; text: its name
	Hold               // a: the task that the scheduler delays; b: the delay in nanoseconds
	Policy             // a: scheduling policy; b: the task that the policy starves or demotes, or 0
)

// Network events.
const (
	NetListen Kind = iota + 32
	NetDial
	NetAccept
	NetWrite
	NetDeliver
	NetRead
	NetClose
	NetReset
	NetFault
)

// Disk events.
const (
	DiskOpen Kind = iota + 64
	DiskRead
	DiskWrite
	DiskTruncate
	DiskSync
	DiskSyncDir
	DiskRename
	DiskRemove
	DiskMkdir
	DiskPunch
	DiskList
	DiskLock
	DiskClose
	DiskCrash
	DiskFault
)

// Events of the simulation as a whole: faults, node events, client operations, checks and phases.
const (
	Fault      Kind = iota + 96 // a fault was injected; text: which
	NodeEvent                   // an event of package node/event; text: its name
	NodeField                   // a numeric field of the preceding NodeEvent
	OpStart                     // a client operation begins
	OpEnd                       // a client operation ends
	Check                       // a checker ran
	PhaseStart                  // text: the phase
)

// Object store events. The text is an object key.
const (
	StoreRequest Kind = iota + 128 // a: the kind of request
	StoreWrite                     // a: the CRC of the object
	StoreDelete
	StoreFault // a: the fault
)

var names = [...]string{
	Note: "note", Seed: "seed", Start: "start", Pick: "pick", End: "end", Call: "call",
	Kill: "kill", Pause: "pause", Resume: "resume", Jump: "jump", Boot: "boot", Draw: "draw",
	Stream: "stream", Hold: "hold", Policy: "policy",
	NetListen: "net-listen", NetDial: "net-dial", NetAccept: "net-accept", NetWrite: "net-write",
	NetDeliver: "net-deliver", NetRead: "net-read", NetClose: "net-close", NetReset: "net-reset",
	NetFault: "net-fault",
	DiskOpen: "disk-open", DiskRead: "disk-read", DiskWrite: "disk-write",
	DiskTruncate: "disk-truncate", DiskSync: "disk-sync", DiskSyncDir: "disk-sync-dir",
	DiskRename: "disk-rename", DiskRemove: "disk-remove", DiskMkdir: "disk-mkdir",
	DiskPunch: "disk-punch", DiskList: "disk-list", DiskLock: "disk-lock",
	DiskClose: "disk-close", DiskCrash: "disk-crash", DiskFault: "disk-fault",
	Fault: "fault", NodeEvent: "node-event", NodeField: "node-field", OpStart: "op-start",
	OpEnd: "op-end", Check: "check", PhaseStart: "phase",
	StoreRequest: "store-request", StoreWrite: "store-write", StoreDelete: "store-delete", StoreFault: "store-fault",
}

// String is the kind's name, or its number if it has none.
func (k Kind) String() string {
	if int(k) < len(names) && names[k] != "" {
		return names[k]
	}
	return "kind-" + strconv.Itoa(int(k))
}
