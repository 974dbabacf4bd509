// Package protocol holds the scripted scenarios for client requests and connections.
package protocol

import "seedlog/scenarios/internal/harness"

// Scenarios lists the suite.
var Scenarios = []harness.Scenario{
	{Name: "timestamps", Doc: "two hours ahead is refused, eight days behind accepted, LogAppendTime stamps", Run: timestamps},
	{Name: "idempotence", Doc: "repeats of the last five batches get their first offsets, also after a crash; gaps are refused", Run: idempotence},
	{Name: "topic-settings", Doc: "invariants I31, I32: settings live as long as their topic, in the log and in snapshots", Run: topicSettings},
	{Name: "error-codes", Doc: "each code that a client acts on", Run: errorCodes},
	{Name: "producer-outlives-data", Doc: "KAFKA-7190, KIP-360: a producer whose records are deleted is still known", Run: producerOutlivesData},
	{Name: "changed-settings", Doc: "a log that runs takes over what is altered", Run: changedSettings},
	{Name: "prompt-answers", Doc: "invariant I30: who waits is woken by what it waits for, not by its deadline", Run: promptAnswers},
	{Name: "prompt-groups", Doc: "invariant I30: who waits for the coordinator is answered when its log is synced", Run: promptGroups},
	{Name: "prompt-control", Doc: "invariant I30: who changes the metadata is answered when the change is committed", Run: promptControl},
	{Name: "fetch-sessions", Doc: "KIP-227: what a session leaves out, tells, forgets and refuses", Run: fetchSessions},
	{Name: "idle-producers", Doc: "KIP-98, invariant I18: who was idle for producer.id.expiration.ms is forgotten, and nobody else", Run: idleProducers},
	{Name: "sequences", Doc: "KIP-98: sequences wrap after the largest, and begin anew with an epoch", Run: sequences},
	{Name: "shared-memory", Doc: "requests that wait for memory get it when others are done", Run: sharedMemory},
	{Name: "broken-frames", Doc: "requests that break off give their memory back", Run: brokenFrames},
	{Name: "producer-ids", Doc: "KIP-98, invariant I31: a broker gives no producer id twice, though it gets them in blocks", Run: producerIDs},
	{Name: "idle-connection", Doc: "a connection that is used is not idle, one that is not is closed", Run: idleConnection},
	{Name: "missed-settings", Doc: "invariant I31: settings that change while a broker is away come to it in a snapshot as well", Run: missedSettings},
	{Name: "many-settings", Doc: "invariant I30: no request makes settings that cannot be told, or more than others can fetch", Run: manySettings},
}
