package harness

import (
	"fmt"
	"strings"

	"seedlog/checker"
	"seedlog/sim/timeline"
)

// These limits keep a Report on one screen.
const (
	violationsShown = 3
	violationBytes  = 600
	stackLinesShown = 14
)

// Report returns the summary from Line. For a failure it adds what fits on one screen: the invariant in words, the
// first violations, the events around their partition or group, and the command that replays the run.
func (r *Result) Report() string {
	if r.OK() {
		return r.Line()
	}
	lines := []string{r.Line()}
	if statement := checker.Statement(r.Found()); statement != "" {
		lines = append(lines, "violated: "+statement)
	}
	if r.Failure != nil {
		short := *r.Failure
		short.Stack, short.Tasks = panicSite(short.Stack), ""
		lines = append(lines, short.Error())
	}
	if r.Found() == checker.MatchesModel { // the violation lists the model's last steps, and there are no nodes
		return strings.Join(append(lines, r.Verdict.Violations[0].Error(), "replay: "+r.Replay()), "\n  ")
	}
	violations := r.Verdict.Violations
	for _, v := range violations[:min(len(violations), violationsShown)] {
		lines = append(lines, timeline.Clip(v.Error(), violationBytes))
	}
	if more := len(violations) - violationsShown; more > 0 {
		lines = append(lines, fmt.Sprintf("and %d more", more))
	}
	if t := r.Timeline(); t != nil {
		lines = append(lines, t.Summary())
	} else {
		lines = append(lines, "no timeline: the run is not deterministic; see campaign verify")
	}
	if r.options.Reduction == nil {
		lines = append(lines, "replay: "+r.Replay())
	}
	lines = append(lines, "add -details for all violations, a longer timeline, the seed's choices and the tasks' stacks")
	return strings.Join(lines, "\n  ")
}

// panicSite returns the innermost frames of a stack, from the call that panicked.
func panicSite(stack string) string {
	lines := strings.Split(stack, "\n")
	for i := len(lines) - 2; i >= 0; i-- {
		if strings.HasPrefix(lines[i], "panic(") {
			lines = lines[i+2:]
			break
		}
	}
	return strings.Join(lines[:min(len(lines), stackLinesShown)], "\n")
}

// Details returns what Report leaves out: the seed's choices and, for a failure, all violations, a longer timeline
// and the stacks of all tasks.
func (r *Result) Details() string {
	lines := []string{"details:", "drawn: " + r.Draw}
	if r.options.Reduction != nil {
		lines[1] = "drawn before shrinking: " + r.Draw
	}
	if r.OK() {
		return strings.Join(lines, "\n  ")
	}
	for _, v := range r.Verdict.Violations {
		lines = append(lines, v.Error())
	}
	if t := r.Timeline(); t != nil {
		lines = append(lines, t.String())
	}
	if r.Failure != nil {
		lines = append(lines, r.Failure.Error())
	} else if r.stacks != "" {
		lines = append(lines, "tasks:\n"+r.stacks)
	}
	return strings.Join(lines, "\n  ")
}
