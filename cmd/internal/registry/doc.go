// Package registry is the server of a schema registry with Confluent's REST API. It is a client of a cluster, and keeps its
// state in a topic. It has no flags: its callers, such as the packages registrycmd and testbed, configure and start it.
//
//	rest (HTTP, logins) ──> store (reads and writes the topic) ──> catalog (state and decisions) ──> schema (parsers)
//
// client calls the REST API of any registry. serde uses it to encode and decode the records of `seedlog produce`,
// `seedlog consume` and the console. registrycmd and schemacmd hold the commands.
package registry
