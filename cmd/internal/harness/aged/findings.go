package main

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// grace is how long a finding may outlast its cause, because brokers and the health command learn of changes with a delay.
const grace = 10 * time.Second

// noReport is the kind of finding for a health command that printed no report.
const noReport = "noReport"

// finding is one problem in the JSON of `seedlog cluster health`.
type finding struct {
	kind  string          // the name of the field
	value json.RawMessage // the field's value, or one element if it is a list
}

func (f finding) String() string {
	return f.kind + " " + strings.Join(strings.Fields(string(f.value)), " ")
}

// parseFindings treats every field that is set as a problem, except for the summary and the warnings.
func parseFindings(report []byte) (findings []finding, err error) {
	var fields map[string]json.RawMessage
	if err := json.Unmarshal(report, &fields); err != nil {
		return nil, err
	}
	for _, kind := range slices.Sorted(maps.Keys(fields)) {
		var values []json.RawMessage
		if json.Unmarshal(fields[kind], &values) != nil && string(fields[kind]) != "false" {
			values = append(values, fields[kind])
		}
		if !slices.Contains([]string{"healthy", "warnings", "eligibleLeaderReplicasWarning", "setAside"}, kind) {
			for _, value := range values {
				findings = append(findings, finding{kind, value})
			}
		}
	}
	if len(findings) == 0 && string(fields["healthy"]) != "true" {
		findings = append(findings, finding{"healthy", json.RawMessage("false")})
	}
	return findings, nil
}

// cause is what a step does to the cluster. The zero value explains no finding.
type cause struct {
	down   int32    // the node that is stopped, or returns
	moving []string // the topics whose replicas move
}

func (c cause) explains(f finding) bool {
	var id int32
	var name string
	var about struct {
		Broker                int32
		Isolated, DiskStalled bool
		CannotReach           []int32
	}
	for _, shape := range []any{&id, &name, &about} {
		_ = json.Unmarshal(f.value, shape) // the value has only one of the shapes
	}
	switch f.kind {
	case "underReplicatedPartitions", "atMinIsrPartitions":
		return c.down != 0 || slices.Contains(c.moving, name[:max(strings.LastIndex(name, "-"), 0)])
	case "noController", "quorumError", noReport:
		return c.down != 0
	case "fencedBrokers", "silentVoters", "uncheckedBrokers":
		return c.down != 0 && id == c.down
	case "unreachableBrokers":
		return c.down != 0 && about.Broker == c.down
	case "impairedBrokers":
		return !about.Isolated && !about.DiskStalled && slices.Equal(about.CannotReach, []int32{c.down})
	}
	return false
}

// checkFinding fails if the cause does not explain a finding, or had ended too long before the report was requested.
func checkFinding(f finding, c cause, healedFor time.Duration) error {
	if !c.explains(f) {
		return fmt.Errorf("the step does not explain the health finding %v", f)
	} else if healedFor > grace {
		return fmt.Errorf("a health finding outlasts its cause: %v", f)
	}
	return nil
}
