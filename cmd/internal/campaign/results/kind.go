package results

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"seedlog/checker"
	"seedlog/scenarios"
)

// sameProperty maps an invariant to another that states the same property. Which of them a bug breaks first depends
// only on the checks that the scenario has.
var sameProperty = map[string]string{
	checker.ElectableReplicasComplete: checker.AckedRecordsStay,
	checker.OffsetAndEpochUnique:      checker.ReplicasMatch,
	checker.NoDuplicate:               checker.SequencesContiguous,
	checker.AtomicTransactions:        checker.ReadCommittedExact,
	checker.NoFailedWriteStored:       checker.ReadCommittedExact,
	checker.NoTornTransaction:         checker.ReadCommittedExact,
	checker.CopiedOutcomesEqual:       checker.ReadCommittedExact,
	checker.OffsetsStay:               checker.OffsetsLinearizable,
}

// broad lists the invariants that cover many unrelated rules, such as all steps of a restore.
var broad = []string{
	checker.Liveness, checker.NotLate, checker.NotEarly, checker.KafkaErrorCodes, checker.StepsSucceed, checker.Linearizable,
	checker.CoresConsistent, checker.StoragePostconditions, checker.TimelyResponses, checker.CleanStop, checker.ClientsSurvive,
	checker.ReadOnceInOrder, checker.MetadataOnMajority, checker.TieredLogComplete, checker.RestoreComplete,
	checker.QuorumRecoverySafe, checker.BackupComplete, checker.RestoreConsistent, checker.MirrorsCatchUp,
}

// aborts lists the failures that end the simulation itself. Their signature is all that is known of the cause.
var aborts = []string{checker.NoPanic, checker.NoDeadlock, checker.NoLivelock, checker.LocksOrdered, "crash", "hang"}

// Kind names the group's kind of failure. One bug usually has several signatures, because different checks notice it
// in different runs. So a kind is the broken property, and includes the message only if the property says little.
//
// The name depends on no other failure, and is therefore the same in every campaign.
func (g *Group) Kind() string {
	invariant, message := splitSignature(g.Signature)
	switch {
	case invariant == checker.MatchesModel && scenarios.IsModel(g.Examples[0].Scenario):
		return g.Examples[0].Scenario
	case slices.Contains(aborts, invariant):
		return g.Signature
	case slices.Contains(broad, invariant):
		return checker.Label(invariant) + ": " + gist(message)
	}
	return checker.Label(cmp.Or(sameProperty[invariant], invariant))
}

// splitSignature splits a signature such as "I4 acknowledged-record-lost: _ is gone" into "I4" and "_ is gone".
func splitSignature(signature string) (invariant, message string) {
	label, message, _ := strings.Cut(signature, ": ")
	invariant, _, _ = strings.Cut(label, " ")
	return invariant, message
}

var (
	// asides matches remarks in parentheses, whose end the signature may lack, and all after a semicolon.
	asides = regexp.MustCompile(` \([^)]*\)?|;.*`)
	// places matches the clauses at the start of a message that only say where it happened: "_: offset _: ", or
	// "_ damaged=_: ".
	places = regexp.MustCompile(`^((\S+ )?_: |[^:]*=[^:]*: )+`)
)

// gistWords is short enough that a gist ends before the point at which a signature is truncated.
const gistWords = 12

// gist returns the beginning of a message, without the circumstances that differ from run to run.
func gist(message string) string {
	message = asides.ReplaceAllString(message, "")
	message = places.ReplaceAllString(message, "")
	words := strings.Fields(message)
	return strings.Join(words[:min(len(words), gistWords)], " ")
}
