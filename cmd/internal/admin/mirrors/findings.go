package mirrors

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"

	"seedlog/cmd/internal/cli"
	"seedlog/node/mirror"
)

// check prints what a planned promotion of the topics would find. It fails if something blocks one.
func (f *promoteFlags) check(ctx context.Context, c *cobra.Command, session *cli.Session, names []string) error {
	r, err := send(ctx, session, mirror.Request{Action: mirror.Check, Topics: names})
	if err != nil {
		return err
	}
	topics := slices.DeleteFunc(f.skipDeleted(c, r.Topics), promotionBegun)
	var blocked []string
	for i := range topics {
		t := &topics[i]
		if t.Error != nil {
			t.Blockers = []string{t.Error.Message}
		}
		if !f.keepOffsets {
			t.Blockers = append(t.Blockers, t.Skips...)
		}
		if len(t.Blockers) > 0 {
			blocked = append(blocked, t.Name)
		}
	}
	lines := slices.Concat(
		findingLines(topics, "Blocks", func(t mirror.Topic) []string { return t.Blockers }),
		findingLines(topics, "Left behind by", func(t mirror.Topic) []string { return t.Omissions }),
		findingLines(topics, "Notice for", func(t mirror.Topic) []string { return t.Notes }),
		findingLines(topics, "Until the clients stop, delays", func(t mirror.Topic) []string {
			if t.Waiting == "" || slices.Contains(t.Blockers, t.Waiting) || t.Error != nil {
				return nil
			}
			return []string{t.Waiting}
		}),
		findingLines(topics, "Groups of", func(t mirror.Topic) []string {
			return []string{listGroups(slices.Sorted(slices.Values(t.Groups)))}
		}),
		[]string{fmt.Sprintf("Nothing was promoted. %d of %d topics can be promoted once their clients have stopped.", len(topics)-len(blocked), len(topics))})
	if len(blocked) > 0 {
		err = fmt.Errorf("the promotion of %s is blocked", cli.SomeNames(blocked))
	}
	return errors.Join(err, f.skipsAdvice(topics), f.Print(c, result{orEmpty(topics)}, "%s\n", strings.Join(lines, "\n")))
}

// checkForced prints what a forced promotion of the topics would do to their groups.
func (f *promoteFlags) checkForced(ctx context.Context, c *cobra.Command, session *cli.Session, topics []mirror.Topic) error {
	r, err := send(ctx, session, mirror.Request{Action: mirror.Check, Topics: namesOf(topics), Force: true, CleanupPauseMs: f.pauseMs})
	if err != nil {
		return err
	}
	for _, line := range slices.Concat(
		findingLines(r.Topics, "Warning: left behind by", func(t mirror.Topic) []string { return t.Omissions }),
		findingLines(r.Topics, "Notice for", func(t mirror.Topic) []string { return t.Notes }),
		findingLines(r.Topics, "Warning: delays", func(t mirror.Topic) []string {
			return slices.DeleteFunc([]string{t.Waiting}, func(why string) bool { return why == "" })
		}),
	) {
		c.PrintErrln(line)
	}
	return f.Print(c, result{r.Topics}, "Nothing was promoted.\n")
}

func listGroups(groups []string) string {
	if len(groups) == 0 {
		return "none found"
	}
	return strings.Join(groups, ", ")
}

// findingLines returns one line for each distinct text, with the topics that have it.
func findingLines(topics []mirror.Topic, label string, texts func(mirror.Topic) []string) (lines []string) {
	var order []string
	names := map[string][]string{}
	for _, t := range topics {
		for _, text := range texts(t) {
			if names[text] == nil {
				order = append(order, text)
			}
			names[text] = append(names[text], t.Name)
		}
	}
	for _, text := range order {
		lines = append(lines, fmt.Sprintf("%s %s: %s", label, cli.SomeNames(names[text]), cli.Cell(text)))
	}
	return lines
}

// skipDeleted removes the mirrors whose source topic was deleted, with a notice, unless the operator has named them.
func (f *promoteFlags) skipDeleted(c *cobra.Command, topics []mirror.Topic) []mirror.Topic {
	return slices.DeleteFunc(topics, func(t mirror.Topic) bool {
		skip := len(f.topics) == 0 && t.Error != nil && errors.Is(t.Error, kerr.ResourceNotFound)
		if skip {
			c.PrintErrf("Notice: %s is not promoted, because %s.\n", t.Name, cli.Cell(t.Error.Message))
		}
		return skip
	})
}
