// Package quorum runs this node's member of the metadata quorum. It does the I/O for the consensus core in
// package raft, and publishes the committed metadata.
//
// A [Host] is a facade over these parts:
//
//	server ------ requests ---> inbox --\              /--> transport: one sender task per member
//	transport --- responses --> inbox ---+-> raftLoop +---> downloader: the leader's snapshot
//	controller -- Append -> termState --/              \--> replayer --> publisher --> listeners
//	                                                                 \-> snapshotter
//
// The raftLoop is the one task that owns the raft.Core, the end of the log and the election state. It performs
// all effects of one input to the Core before it passes in the next. No other part has a reference to the loop.
// Package raft has the overview of elections and commits, and of what must be durable before a message is sent.
//
// Other tasks exchange state with the loop through the inbox, the termState (the active controller's pending
// batches), the view (the known leader and voters) and the publisher. These four share one mutex, because
// raftLoop.publish and raftLoop.shutDown change several of them at once. Methods whose names end in Locked
// require that mutex. Every other part has its own mutex or belongs to one task, and no two of the package's
// mutexes are held together.
//
// Formatting and quorum recovery work on stopped nodes, and are in package offline. Package
// metadir describes the files.
//
// This package does not decide what the records contain (see package controller), or who leads and what is
// committed (see package raft). A Host stops if its metadata directory fails.
//
// # Files
//
//   - The host: host.go, config.go, localnode.go, term.go, events.go, meter.go
//   - Startup: inspect.go, open.go, loader.go
//   - The Raft loop: loop*.go, inbox.go, raftlog.go, logreader.go
//   - Committed metadata: replayer.go, publisher.go, deletions.go
//   - Snapshots: snapshotter.go, snapshotstore.go, downloader.go
//   - Serving requests: server.go, rpc_*.go, responselimit.go
//   - Sending requests: transport.go, exchanger.go, codec.go, endpoints.go, tags.go
//   - Members: view*.go, autojoin.go, catchup.go, outage.go
//   - Diverged logs and clones: history*.go, peerfilter.go, joinguard.go, conflicts.go
//   - Quorum recovery: generation.go
package quorum
