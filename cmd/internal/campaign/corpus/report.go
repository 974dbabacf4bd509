package corpus

import (
	"fmt"
	"io"
	"strings"

	"seedlog/sim/guard"
)

// WriteGuards lists the guards that never tripped or never passed in any run, and then the totals. A guard is
// a condition such as an error or epoch check. It trips when it is true, and passes when it is false.
func (c *Corpus) WriteGuards(w io.Writer) {
	for i, s := range c.Sites {
		var finding string
		switch passed, tripped := c.Outcomes[2*i].Runs, c.Outcomes[2*i+1].Runs; {
		case s.Kind == guard.Plain || s.Patched || passed > 0 && tripped > 0:
			continue
		case tripped > 0 && !c.tripped(i):
			finding = fmt.Sprintf("never tripped, true in all %d runs", tripped)
		case tripped > 0:
			finding = fmt.Sprintf("never passed, tripped in %d runs", tripped)
		case passed > 0:
			finding = fmt.Sprintf("never tripped, passed in %d runs", passed)
		default:
			finding = "never tripped, never reached"
		}
		fmt.Fprintf(w, "%s:%d: %s: %s %s: %s\n", s.File, s.Line, s.Func, s.Kind, finding, s.Text)
	}
	fmt.Fprintln(w, c.Summary())
}

// tripped reports whether the guard at a site was true in some run. A condition such as !errors.Is(err, X) is
// also true without an error, so it counts only if it was seen both true and false.
func (c *Corpus) tripped(site int) bool {
	text := c.Sites[site].Text
	holdsWithoutError := strings.Contains(text, "!errors.") && !strings.HasPrefix(text, "errors.") && !strings.Contains(text, "rr != nil &&")
	return c.Outcomes[2*site+1].Runs > 0 && (!holdsWithoutError || c.Outcomes[2*site].Runs > 0)
}

// Summary returns a line that reports how many guards were true ("tripped") in at least one run.
func (c *Corpus) Summary() string {
	all, tripped := make(map[guard.Kind]int), make(map[guard.Kind]int)
	for i, s := range c.Sites {
		if s.Patched {
			continue
		}
		if all[s.Kind]++; c.tripped(i) {
			tripped[s.Kind]++
		}
	}
	var kinds string
	var sum, total int
	for _, kind := range []guard.Kind{guard.Error, guard.Fence, guard.Rejection} {
		kinds += fmt.Sprintf(" %s=%d/%d", kind, tripped[kind], all[kind])
		sum, total = sum+tripped[kind], total+all[kind]
	}
	return fmt.Sprintf("guards tripped in %d runs: %d of %d (%.1f%%);%s", c.Runs, sum, total, 100*float64(sum)/float64(max(1, total)), kinds)
}
