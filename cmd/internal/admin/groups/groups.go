// Package groups holds the commands that inspect and manage consumer, share and streams groups.
package groups

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"seedlog/cmd/internal/cli"
)

// Command returns `seedlog group`.
func Command() *cobra.Command {
	return cli.Family("group", "List, describe, seek and delete consumer, share and streams groups",
		listCommand(), describeCommand(), seekCommand(), deleteCommand())
}

// Summary is one line of `group list`.
type Summary struct {
	Group       string `json:"group"`
	Type        string `json:"type"`
	State       string `json:"state"`
	Coordinator int32  `json:"coordinator"`
}

// OffsetsTopic is the internal topic that stores all groups.
const OffsetsTopic = "__consumer_offsets"

// List returns the groups of the given types and states, sorted by ID. An empty filter matches all. If some
// brokers fail or coordinators are offline, List returns an error together with the other brokers' groups.
func List(ctx context.Context, cl *kgo.Client, types, states []string) ([]Summary, error) {
	limited, cancel := context.WithTimeout(ctx, cli.ListTimeout)
	defer cancel()
	listed, err := kadm.NewClient(cl).ListGroupsByType(limited, types, states...)
	if err != nil && len(listed) == 0 {
		return nil, err
	}
	out := []Summary{}
	for _, g := range listed.Sorted() {
		out = append(out, Summary{g.Group, g.GroupType, g.State, g.Coordinator})
	}
	return out, errors.Join(err, cli.CheckCoordinators(ctx, cl, OffsetsTopic))
}

// selectGroups returns the arguments, or with --regex the groups that match them.
func selectGroups(ctx context.Context, cl *kgo.Client, patterns cli.Patterns, args []string) ([]string, error) {
	if !patterns.Enabled {
		return args, nil
	}
	all, err := List(ctx, cl, nil, nil)
	if err != nil {
		return nil, err
	}
	if selected := patterns.Select(namesOf(all), args); len(selected) > 0 {
		return selected, nil
	}
	return nil, cli.NoMatchError{Kind: "group", Args: args}
}

func namesOf(all []Summary) (names []string) {
	for _, g := range all {
		names = append(names, g.Group)
	}
	return names
}

// The names in Kafka's GroupState and GroupType.
var (
	groupStates = []string{"Empty", "Stable", "PreparingRebalance", "CompletingRebalance", "Assigning", "Reconciling", "NotReady", "Dead", "Unknown"}
	groupTypes  = []string{"classic", "consumer", typeShare, typeStreams, "unknown"}
)

// checkNames refuses a name that no group can have. Brokers would silently leave out the groups that it was meant for.
func checkNames(flag string, given, known []string) error {
	for _, name := range given {
		if !slices.ContainsFunc(known, func(k string) bool { return strings.EqualFold(k, strings.TrimSpace(name)) }) {
			return cli.Usagef("--%s %q: use one of %s", flag, name, strings.Join(known, ", "))
		}
	}
	return nil
}

// checkNoPatterns fails for a name with a * that no listed group has. A group can have such a name, but a pattern is far more likely.
func checkNoPatterns(names, listed []string) error {
	for _, name := range names {
		if strings.Contains(name, "*") && !slices.Contains(listed, name) {
			return fmt.Errorf("no listed group has the name %q; for a regular expression such as 'billing-.*', add --regex", name)
		}
	}
	return nil
}

func listCommand() *cobra.Command {
	var f cli.ClientFlags
	var states, types []string
	var lag bool
	var patterns cli.Patterns
	c := &cobra.Command{
		Use:     "list [GROUP...]",
		Short:   "List all groups, or the named ones that exist",
		Example: "  seedlog group list --state empty\n  seedlog group list --lag --regex 'billing-.*'",
		RunE: func(c *cobra.Command, args []string) error {
			filterErr := errors.Join(checkNames("state", states, groupStates), checkNames("type", types, groupTypes))
			if err := errors.Join(patterns.Check(args), filterErr); err != nil {
				return err
			}
			return f.Connect(c, func(ctx context.Context, cl *kgo.Client) error {
				out, err := List(ctx, cl, types, states)
				if err != nil && len(out) == 0 {
					return err
				}
				if len(args) > 0 {
					selected := patterns.Select(namesOf(out), args)
					if !patterns.Enabled {
						err = errors.Join(err, checkNoPatterns(args, selected))
					}
					out = slices.DeleteFunc(out, func(g Summary) bool {
						_, found := slices.BinarySearch(selected, g.Group)
						return !found
					})
				}
				if lag {
					listed, t, lagErr := listLags(ctx, cl, out)
					return errors.Join(f.Print(c, listed, "%s", t), err, lagErr, ctx.Err())
				}
				t := table{{"GROUP", "TYPE", "STATE", "COORDINATOR"}}
				for _, g := range out {
					t.add(g.Group, g.Type, g.State, g.Coordinator)
				}
				return errors.Join(f.Print(c, out, "%s", t), err) // print even if a broker failed, because the other brokers' groups are still useful
			})
		},
	}
	f.Register(c)
	patterns.Register(c)
	c.Flags().BoolVarP(&lag, "lag", "l", false, "also show each group's lag; >= marks one that leaves out partitions")
	c.Flags().StringSliceVar(&states, "state", nil, "only groups in these states, such as stable or empty")
	c.Flags().StringSliceVar(&types, "type", nil, "only groups of these types: classic, consumer, share, streams")
	return c
}

func deleteCommand() *cobra.Command {
	var f cli.ClientFlags
	var topics []string
	var patterns cli.Patterns
	c := &cobra.Command{
		Use:     "delete GROUP...",
		Short:   "Delete groups without members, or some of their offsets",
		Example: "  seedlog group delete billing\n  seedlog group delete billing --topic orders:0,1\n  seedlog group delete --regex 'test-.*'",
		Args:    cobra.MinimumNArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			if err := patterns.Check(args); err != nil {
				return err
			}
			return f.Connect(c, func(ctx context.Context, cl *kgo.Client) error {
				names, err := selectGroups(ctx, cl, patterns, args)
				if err != nil {
					return err
				}
				selected, err := selectPartitions(ctx, kadm.NewClient(cl), topics)
				if err != nil {
					return err
				}
				matches := "groups"
				if selected != nil {
					matches = "groups' offsets in the selected topics"
				}
				if err := patterns.Confirm(ctx, c, matches, names); err != nil {
					return err
				}
				for _, group := range names {
					what, failure := deleteOne(ctx, cl, group, selected)
					// A listed group is gone in the response to a retry, or if somebody else was faster.
					gone := patterns.Enabled && selected == nil && errors.Is(failure, kerr.GroupIDNotFound)
					if failure != nil && !gone {
						err = errors.Join(err, fmt.Errorf("group %s: %w", cell(group), failure))
						continue
					}
					err = errors.Join(err, f.Print(c, map[string]any{"group": group}, "Deleted %s %s.\n", what, cell(group)))
				}
				return err
			})
		},
	}
	f.Register(c)
	patterns.RegisterDeletion(c)
	c.Flags().StringArrayVar(&topics, "topic", nil, "delete only the offsets of TOPIC or TOPIC:PARTITION,...; may be repeated")
	return c
}

func deleteOne(ctx context.Context, cl *kgo.Client, group string, selected kadm.TopicsSet) (what string, err error) {
	a := kadm.NewClient(cl)
	if selected == nil {
		r, err := a.DeleteGroups(ctx, group)
		return "group", errors.Join(err, r.Error())
	}
	r, err := a.DeleteOffsets(ctx, group, selected)
	err = errors.Join(err, r.Error())
	if errors.Is(err, kerr.GroupIDNotFound) {
		if share, _ := isShareGroup(ctx, cl, group); share {
			err = deleteShareOffsets(ctx, a, group, selected)
		}
	}
	return "the selected offsets of group", err
}

// selectPartitions returns the partitions that specs, the values of --topic, select. It returns nil if specs
// is empty.
func selectPartitions(ctx context.Context, a *kadm.Client, specs []string) (selected kadm.TopicsSet, err error) {
	for _, spec := range specs {
		name, list, some := strings.Cut(spec, ":")
		topics, err := a.ListTopicsWithInternal(ctx, name)
		if err = errors.Join(err, topics.Error()); err != nil {
			return nil, fmt.Errorf("topic %q: %w", name, err)
		}
		if !some {
			selected.Add(name, topics[name].Partitions.Numbers()...)
			continue
		}
		for text := range strings.SplitSeq(list, ",") {
			n, err := strconv.ParseInt(text, 10, 32)
			if _, exists := topics[name].Partitions[int32(n)]; err != nil || !exists {
				return nil, fmt.Errorf("topic %s has no partition %q", name, text)
			}
			selected.Add(name, int32(n))
		}
	}
	return selected, nil
}

// table is text in aligned columns.
type table [][]any

func (t *table) add(row ...any) { *t = append(*t, row) }

func (t table) String() string {
	var b strings.Builder
	w := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
	for _, row := range t {
		cells := make([]string, len(row))
		for i, v := range row {
			cells[i] = cell(v)
		}
		_, _ = io.WriteString(w, strings.Join(cells, "\t")+"\n")
	}
	_ = w.Flush()
	return b.String()
}

// cell formats v for a table. It returns a dash for a missing value, and quotes text that a terminal would
// interpret.
func cell(v any) string {
	if n, ok := v.(*int64); ok {
		if n == nil {
			return "-"
		}
		v = *n
	}
	switch s := fmt.Sprint(v); {
	case s == "":
		return "-"
	case strconv.Quote(s) != `"`+s+`"`:
		return strconv.Quote(s)
	default:
		return s
	}
}
