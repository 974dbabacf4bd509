package main

import (
	"cmp"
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

// details is what findings that are objects have in common.
type details struct {
	Broker, Node          int32
	Isolated, DiskStalled bool
	CannotReach           []int32
}

// subject returns the node or the topic that the finding is about, if any, and its details.
func (f finding) subject() (node int32, topic string, d details) {
	var name string
	for _, shape := range []any{&node, &name, &d} {
		_ = json.Unmarshal(f.value, shape) // the value has only one of the shapes
	}
	return cmp.Or(node, d.Broker, d.Node), name[:max(strings.LastIndex(name, "-"), 0)], d
}

// cause is what a step does to the cluster. The zero value explains no finding.
type cause struct {
	down   int32    // the node that is stopped, or returns
	moving []string // the topics whose replicas move
}

func (c cause) explains(f finding) bool {
	node, topic, d := f.subject()
	switch f.kind {
	case "underReplicatedPartitions", "atMinIsrPartitions":
		return c.down != 0 || slices.Contains(c.moving, topic)
	case "noController", "quorumError", noReport:
		return c.down != 0
	case "fencedBrokers", "silentVoters", "uncheckedBrokers", "unreachableBrokers":
		return c.down != 0 && node == c.down
	case "impairedBrokers":
		return !d.Isolated && !d.DiskStalled && slices.Equal(d.CannotReach, []int32{c.down})
	}
	return false
}

// checkFinding fails if the cause does not explain a finding, or had ended too long before the report was requested.
// While old nodes still run the earlier software, which may stall, it judges only the findings about the other nodes.
func checkFinding(f finding, c cause, healedFor time.Duration, old []int32) error {
	node, _, d := f.subject()
	missesOnlyOld := len(d.CannotReach) > 0 && !d.Isolated && !d.DiskStalled &&
		!slices.ContainsFunc(d.CannotReach, func(id int32) bool { return id != c.down && !slices.Contains(old, id) })
	switch {
	case len(old) > 0 && (node == 0 || slices.Contains(old, node) || missesOnlyOld):
		return nil
	case !c.explains(f):
		return fmt.Errorf("the step does not explain the health finding %v", f)
	case healedFor > grace:
		return fmt.Errorf("a health finding outlasts its cause: %v", f)
	}
	return nil
}
