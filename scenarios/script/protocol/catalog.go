// Package protocol holds the scripted scenarios for client requests and connections.
package protocol

import "seedlog/scenarios/harness"

// Scenarios lists the suite.
var Scenarios = []harness.Scenario{
	{Name: "timestamps", Doc: "a timestamp two hours ahead is refused, one eight days old is accepted, and LogAppendTime replaces it", Run: timestamps},
	{Name: "idempotence", Doc: "retries of the last five batches get their original offsets, also after a crash; sequence gaps are refused", Run: idempotence},
	{Name: "topic-settings", Doc: "invariants I31, I32: settings live as long as their topic, in the log and in snapshots", Run: topicSettings},
	{Name: "error-codes", Doc: "requests get each error code that clients act on", Run: errorCodes},
	{Name: "fetch-edge-cases", Doc: "size limits, leader epochs and deleted topics in a Fetch have Kafka's results", Run: fetchEdgeCases},
	{Name: "produce-edge-cases", Doc: "a Produce with several mistakes gets Kafka's error, and a marker has its topic's timestamp type", Run: produceEdgeCases},
	{Name: "admin-edge-cases", Doc: "unusual cleanup policies, resource types and topic IDs have Kafka's results", Run: adminEdgeCases},
	{Name: "automatic-creation", Doc: "the Metadata request that creates a topic names a leader that accepts records", Run: automaticCreation},
	{Name: "automatic-creation-lag", Doc: "the Metadata request that creates a topic names no leader that lacks it", Run: automaticCreationWithLag},
	{Name: "acks-0-to-new-topic", Doc: "a record with acks=0 waits for the log of its new partition", Run: unacknowledgedToNewTopic},
	{Name: "changed-settings", Doc: "an open log applies altered topic settings", Run: changedSettings},
	{Name: "prompt-answers", Doc: "invariant I30: a delayed request completes when its condition is met, not at its timeout", Run: promptAnswers},
	{Name: "prompt-control", Doc: "invariant I30: a metadata change is answered as soon as it is committed", Run: promptControl},
	{Name: "fetch-sessions", Doc: "KIP-227: incremental fetch sessions omit, return and forget partitions, and refuse invalid requests", Run: fetchSessions},
	{Name: "sequences", Doc: "KIP-98: sequence numbers wrap around, and restart with a new producer epoch", Run: sequences},
	{Name: "shared-memory", Doc: "requests that wait for memory get it when others complete", Run: sharedMemory},
	{Name: "producer-ids", Doc: "KIP-98, invariant I31: producer ids are allocated in blocks, and none is issued twice", Run: producerIDs},
	{Name: "many-transactional-ids", Doc: "transactional IDs are counted, also after a restart, and reported until they expire", Run: manyTransactionalIDs},
	{Name: "idle-connection", Doc: "an idle connection is closed, and an active one is not", Run: idleConnection},
	{Name: "full-listener", Doc: "a full listener is reported with its largest client, and still serves the seedlog command", Run: fullListener},
	{Name: "missed-settings", Doc: "invariant I31: a broker that was down gets changed settings from a metadata snapshot", Run: missedSettings},
	{Name: "many-settings", Doc: "invariant I30: no request creates more settings than can be described or replicated", Run: manySettings},
}
