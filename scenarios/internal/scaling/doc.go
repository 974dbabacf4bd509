// Package scaling holds the test of what requests and background jobs cost as a cluster grows.
//
// It runs each of them on two simulated brokers at a base size, and again with ten times the
// partitions, segments, groups, offsets or producers. It counts disk calls, disk bytes and
// allocations. A cost may grow in proportion to the dimensions that its row names, and not at
// all with the others. Work that neither allocates nor uses the disk is not seen.
package scaling
