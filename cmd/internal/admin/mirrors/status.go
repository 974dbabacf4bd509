package mirrors

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"seedlog/cmd/internal/cli"
	"seedlog/node/config"
	"seedlog/node/mirror"
)

// status is the JSON output of `mirror status`.
type status struct {
	Topics   []topicStatus    `json:"topics"`
	Patterns []mirror.Pattern `json:"patterns"`
	Problems []mirror.Problem `json:"problems"`
}

type topicStatus struct {
	mirror.Topic
	Lag        int64 `json:"lag"`
	AgeSeconds int64 `json:"ageSeconds"`
}

// Summary is the state of one mirror.
type Summary struct {
	mirror.Topic
	// Lag is -1 unless every partition is copying.
	Lag int64
	// Conditions counts the partitions, as in "5 copying, 1 unreachable".
	Conditions string
}

// Summarize returns the state of all mirrors, and sentences that explain their problems.
func Summarize(ctx context.Context, cl *kgo.Client) (mirrors []Summary, explanations []string, err error) {
	r, err := new(selection).status(ctx, cl)
	for _, t := range r.Topics {
		if t.Error == nil {
			mirrors = append(mirrors, Summary{t, topicLag(t), countConditions(t)})
		}
	}
	return mirrors, slices.DeleteFunc(notes(r), func(line string) bool { return line == "" }), errors.Join(err, topicErrors(r.Topics))
}

func statusCommand() *cobra.Command {
	var f selection
	var partitions bool
	c := &cobra.Command{
		Use:   "status [TOPIC...]",
		Short: "Show the state and lag of mirrors",
		Long: `Show the state and lag of mirrors, and why any of them is not copying.

LAG counts the source's offsets that consumers cannot read here yet. It is "-" unless every partition is copying.
A copy's age is the time since it was last known to have all of the source's records.
A failing mirror does not change the exit code; use "seedlog cluster health" for that.`,
		Example: "  seedlog mirror status\n  seedlog mirror status orders --partitions",
		RunE: func(c *cobra.Command, args []string) error {
			if err := f.parse(c, args); err != nil {
				return err
			}
			return f.Connect(c, func(ctx context.Context, cl *kgo.Client) error {
				r, err := f.status(ctx, cl)
				if err != nil {
					return err
				}
				out := status{[]topicStatus{}, orEmpty(r.Patterns), orEmpty(r.Problems)}
				for _, t := range r.Topics {
					out.Topics = append(out.Topics, topicStatus{t, topicLag(t), t.AgeSeconds(r.NowMs)})
				}
				rows := topicRows
				if partitions {
					rows = partitionRows
				}
				return errors.Join(topicErrors(r.Topics), f.PrintTable(c, out, append(rows(r.Topics), notes(r)...)))
			})
		},
	}
	f.register(c)
	c.Flags().BoolVar(&partitions, "partitions", false, "print one row for each partition")
	return c
}

// currentLag returns the partition's lag if it is copying, and otherwise -1. In any other condition the source
// may have grown unseen, so a lag of 0 would mislead.
func currentLag(p mirror.Partition) int64 {
	if p.Condition != mirror.Copying && p.Condition != mirror.Queued {
		return -1
	}
	return p.Lag()
}

// topicLag returns the sum of the partitions' lags, or -1 if any is unknown.
func topicLag(t mirror.Topic) (sum int64) {
	if len(t.Partitions) == 0 {
		return -1
	}
	for _, p := range t.Partitions {
		if currentLag(p) < 0 {
			return -1
		}
		sum += p.Lag()
	}
	return sum
}

// orDash formats n, or returns "-" if n is negative, which means unknown.
func orDash(n int64) string {
	if n < 0 {
		return "-"
	}
	return fmt.Sprint(n)
}

func topicRows(topics []mirror.Topic) []string {
	rows := []string{"TOPIC\tSOURCE\tSTATE\tLAG\tPARTITIONS"}
	for _, t := range topics {
		if t.Error == nil {
			rows = append(rows, fmt.Sprintf("%s\t%s\t%s\t%s\t%s", t.Name, t.Source, t.State, orDash(topicLag(t)), countConditions(t)))
		}
	}
	return rows
}

// countConditions returns a text such as "5 copying, 1 unreachable".
func countConditions(t mirror.Topic) string {
	if t.State == mirror.Promoted {
		return "-"
	}
	var counts []string
	groups := byCondition(t)
	for _, condition := range cli.SortedKeys(groups) {
		counts = append(counts, fmt.Sprintf("%d %s", len(groups[condition]), condition))
	}
	return strings.Join(counts, ", ")
}

func byCondition(t mirror.Topic) map[mirror.Condition][]mirror.Partition {
	groups := map[mirror.Condition][]mirror.Partition{}
	for _, p := range t.Partitions {
		groups[p.Condition] = append(groups[p.Condition], p)
	}
	return groups
}

func partitionRows(topics []mirror.Topic) []string {
	rows := []string{"TOPIC\tPARTITION\tLEADER\tCONDITION\tSTART\tEND\tSOURCE-END\tLAG\tOPEN-TRANSACTIONS"}
	for _, t := range topics {
		for _, p := range t.Partitions {
			rows = append(rows, fmt.Sprintf("%s\t%d\t%s\t%s\t%s\t%s\t%s\t%s\t%d", t.Name, p.Index, orDash(int64(p.Leader)), p.Condition,
				orDash(p.LogStart), orDash(p.HighWatermark), orDash(p.SourceEnd), orDash(currentLag(p)), len(p.Open)))
		}
	}
	return rows
}

// notes returns the lines below the table.
func notes(r mirror.Response) (lines []string) {
	for _, t := range r.Topics {
		lines = append(lines, topicNotes(t)...)
	}
	lines = slices.Concat(lines, ageLines(r), problemLines(r.Problems))
	for _, p := range r.Patterns {
		line := fmt.Sprintf("New topics of source %s are mirrored if they match '%s'", p.Source, cli.Cell(p.Pattern))
		if p.Exclude != "" {
			line += fmt.Sprintf(", but not '%s'", cli.Cell(p.Exclude))
		}
		lines = append(lines, line+".")
	}
	if len(lines) > 0 {
		lines = slices.Insert(lines, 0, "")
	}
	return lines
}

// freshSeconds is the age up to which copies share one line. The source's leaders are confirmed every few seconds, so
// the age of a healthy copy varies.
const freshSeconds = 15

// ageLines gives the age of each copy whose promotion has not begun, the oldest first.
func ageLines(r mirror.Response) (lines []string) {
	byAge := map[int64][]string{}
	fresh := int64(0)
	topics := slices.DeleteFunc(slices.Clone(r.Topics), func(t mirror.Topic) bool { return t.Error != nil || promotionBegun(t) })
	for _, t := range topics {
		if age := t.AgeSeconds(r.NowMs); age <= freshSeconds {
			fresh = max(fresh, age)
		}
	}
	for _, t := range topics {
		age := t.AgeSeconds(r.NowMs)
		if age >= 0 {
			age = max(age, fresh)
		}
		byAge[age] = append(byAge[age], t.Name)
	}
	if byAge[-1] != nil {
		lines = append(lines, fmt.Sprintf("The age of the copy of %s is unknown.", cli.SomeNames(byAge[-1])))
		delete(byAge, -1)
	}
	for _, age := range slices.Backward(slices.Sorted(maps.Keys(byAge))) {
		lines = append(lines, fmt.Sprintf("The copy of %s was complete at most %d s ago.", cli.SomeNames(byAge[age]), age))
	}
	former := func(p mirror.Partition) bool { return p.CaughtUpMs == 0 && p.FormerCaughtUpMs > 0 }
	topics = slices.DeleteFunc(topics, func(t mirror.Topic) bool { return !slices.ContainsFunc(t.Partitions, former) })
	if len(topics) > 0 {
		lines = append(lines, fmt.Sprintf("Since then, %s may have lost records in a crash or restore of this cluster.", cli.SomeNames(namesOf(topics))))
	}
	return lines
}

// topicNotes explains each failing condition once, with the first partition that has it.
func topicNotes(t mirror.Topic) (lines []string) {
	if t.Failure != "" {
		lines = append(lines, fmt.Sprintf("%s has failed: %s", t.Name, cli.Cell(t.Failure)))
	}
	if t.Waiting != "" {
		lines = append(lines, fmt.Sprintf("The promotion of %s waits: %s", t.Name, cli.Cell(t.Waiting)))
	}
	if t.Source == config.BackupSource && t.State.ReadOnly() {
		lines = append(lines, fmt.Sprintf("Notice: seedlog topic undelete copies %s. If that command has stopped, run it again, or add --give-up.", t.Name))
	}
	groups := byCondition(t)
	for _, condition := range cli.SortedKeys(groups) {
		// The source of an undelete is only a temporary node, which the next run starts again. A forced promotion
		// would show clients a part of the topic, so an undelete must not get this advice.
		if p := groups[condition][0]; condition == mirror.Missing && t.Source != config.BackupSource {
			lines = append(lines, fmt.Sprintf("Notice: the source no longer has %s. Delete the mirror, or keep its records with promote --force.", t.Name))
		} else if condition.Failing() && p.Detail != "" && p.Detail != t.Failure {
			lines = append(lines, fmt.Sprintf("%s-%d (%s): %s", t.Name, p.Index, condition, cli.Cell(p.Detail)))
		}
	}
	var unconfirmed []string
	for _, p := range t.Partitions {
		if p.Unconfirmed {
			unconfirmed = append(unconfirmed, fmt.Sprint(p.Index))
		}
	}
	if len(unconfirmed) > 0 {
		line := fmt.Sprintf("Partitions %s of %s continued without a comparison with the source, because cleanup had removed the last copied batch.",
			cli.SomeNames(unconfirmed), t.Name)
		lines = append(lines, line)
	}
	return append(lines, abortedLines(t)...)
}

func abortedLines(t mirror.Topic) (lines []string) {
	for _, x := range t.Aborted {
		line := fmt.Sprintf("Aborted in %s-%d: the transaction of the source's producer %d, from offset %d.", t.Name, x.Partition, x.ProducerID, x.FirstOffset)
		lines = append(lines, line)
	}
	if more := t.AbortedCount - len(t.Aborted); more > 0 {
		lines = append(lines, fmt.Sprintf("Aborted in %s: %d more. Look for mirror-transaction-aborted in the brokers' logs.", t.Name, more))
	}
	return lines
}

// problemLines returns one line for all problems that differ only in their topic.
func problemLines(problems []mirror.Problem) (lines []string) {
	topics := map[mirror.Problem][]string{}
	for _, p := range problems {
		topic := cli.Cell(p.Topic)
		p.Topic = ""
		topics[p] = append(topics[p], topic)
	}
	for p, names := range topics {
		lines = append(lines, describeProblem(p, names))
	}
	slices.Sort(lines)
	return lines
}

func describeProblem(p mirror.Problem, topics []string) string {
	level := "Problem"
	subject := "source " + p.Source
	if p.Notice {
		level = "Notice"
	}
	if !slices.Contains(topics, "") {
		subject += " for " + cli.SomeNames(topics)
	}
	switch p.Work {
	case "records":
		return fmt.Sprintf("%s: %s: %s", level, cli.SomeNames(topics), cli.Cell(p.Detail))
	case "certificates":
		p.Work = "credentials"
	}
	return fmt.Sprintf("%s: broker %d cannot follow the %s of %s: %s", level, p.Broker, p.Work, subject, cli.Cell(p.Detail))
}
