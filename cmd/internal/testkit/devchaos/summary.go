package devchaos

// The reports of the seeds are scattered among the logs of the faults and of the program, and one bug usually fails several
// seeds. The output therefore ends with a summary, which has each distinct failure once.

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// summary collects the verdicts of all seeds.
type summary struct {
	passed, passedWithGaps, failed int
	groups                         []*failureGroup // in the order of their first seeds
}

// failureGroup is a reason as its first seed has it, with all seeds that have failed in the same way.
type failureGroup struct {
	reason
	seeds []string
}

// amounts matches what differs between the seeds that one bug has failed: counts, and the example of a gap.
var amounts = regexp.MustCompile(` \d+ (records? )?|\([^(]*such as .*`)

// resembles reports whether two reasons differ only in their counts and examples. Another remedy means another cause.
func (r reason) resembles(other reason) bool {
	return r.remedy == other.remedy && amounts.ReplaceAllString(r.brief, " ") == amounts.ReplaceAllString(other.brief, " ")
}

func (s *summary) add(v *verdict) {
	if v.failure() == nil {
		s.passed++
		if len(v.gaps) > 0 {
			s.passedWithGaps++
		}
		return
	}

	s.failed++
	seed := strconv.Itoa(v.seed)
	for _, r := range v.reasons() {
		i := slices.IndexFunc(s.groups, func(g *failureGroup) bool { return g.resembles(r) })
		if i < 0 {
			s.groups = append(s.groups, &failureGroup{r, []string{seed}})
		} else if !slices.Contains(s.groups[i].seeds, seed) {
			s.groups[i].seeds = append(s.groups[i].seeds, seed)
		}
	}
}

// failures describes each group by what is wrong, its cause and its remedy. The examples stay in the reports of the seeds.
func (s *summary) failures() string {
	var text strings.Builder
	for _, g := range s.groups {
		if len(g.seeds) == 1 {
			fmt.Fprintf(&text, "summary of seed %s:\n", g.seeds[0])
		} else {
			fmt.Fprintf(&text, "summary of seeds %s, as in seed %s:\n", strings.Join(g.seeds, ", "), g.seeds[0])
		}
		fmt.Fprintf(&text, "  %s\n", g.brief)
		for _, line := range g.details {
			onlyExample := strings.HasPrefix(line, "(") && strings.HasSuffix(line, ")")
			if !onlyExample && !strings.HasPrefix(line, "History of ") {
				fmt.Fprintf(&text, "  %s\n", line)
			}
		}
	}
	return text.String()
}

func (s *summary) success() string {
	text := fmt.Sprintf("summary: all %d seeds passed", s.passed)
	if s.passedWithGaps > 0 {
		text += fmt.Sprintf(", %d of them with gaps in the comparison", s.passedWithGaps)
	}
	return text
}
