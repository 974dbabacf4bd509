// Package client is the Kafka client of simulated workloads. It uses tasks and package net, so it runs both in
// the simulator and, through net/tcp, against a real process.
//
// The checks rely on its behaviour. It never resends a value with an unknown outcome as a new record. It keeps
// at most five batches in flight, and retries them in order. It records each operation's invocation and return
// for package checker/history. Its API versions, codecs, sizes and other options are random.
//
// The clients in the packages below this one are built from its parts: a [Link] is a connection, a [Router] finds leaders
// and coordinators, and a [Membership] has the steps of a group member. None of those parts repeats a client's request
// or chooses its reaction to an error code.
package client
