// Package records backs up the committed records of all topics to the object store. Package catalog defines the
// objects, and package plan decides what to copy and delete.
//
// Every broker has an [Agent], which reads the partitions that the broker leads. One broker, chosen by
// bucket.Writer or appointed by that one, also acts as the [Coordinator].
// Once per backup interval, and on demand, the coordinator
//
//  1. takes a cut, which is a consistent set of log offsets, group offsets and committed transactions;
//  2. has the agents upload the new records up to the cut;
//  3. stores a new catalog, if anything has changed.
//
// A cut has five steps. Each step finishes on all brokers before the next one begins:
//
//	begin    read the log start offsets and the offsets of share groups
//	pause    stop the transaction coordinators from deciding and completing commits
//	offsets  read the offsets of consumer groups
//	sample   read the high watermarks
//	resume   end the pause, and report everything
//
// An application writes its output, then commits its offsets or its transaction, and only then may delete its
// input. The steps read these things in the opposite order, so a cut that has one of them also has those before
// it. No step uses the object store.
package records
