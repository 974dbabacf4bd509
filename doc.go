// Package seedlog is the root of a Kafka-compatible broker, and has no code.
//
// The binary is [seedlog/cmd/seedlog], and [seedlog/cmd/seedlogtest] runs a cluster inside a Go test.
// The broker is [seedlog/node], its log is [seedlog/storage], and [seedlog/sim] runs both in a
// deterministic simulation. docs/internals/architecture-reference.md describes all packages.
package seedlog
