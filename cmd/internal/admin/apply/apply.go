// Package apply holds `seedlog apply`, which makes a cluster match a file, and `seedlog export`, which writes that file.
// Package declared parses the file and plans the changes.
package apply

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/cmd/internal/admin/declared"
	"seedlog/cmd/internal/admin/settings"
	"seedlog/cmd/internal/cli"
	"seedlog/cmd/internal/registry/serde"
)

// exitDifferent is the exit code of a dry run that has found a difference.
const exitDifferent = 3

type flags struct {
	cli.ClientFlags
	files                       []string
	registry                    serde.Flag
	dryRun, prune, resetSecrets bool
}

// Command returns `seedlog apply`.
func Command() *cobra.Command {
	var f flags
	c := &cobra.Command{
		Use:   "apply -f FILE",
		Short: "Make topics, settings, users, ACLs and quotas match a YAML file",
		Long: `Make topics, settings, users, ACLs and quotas match a YAML file.

  topics:
    - {name: orders, partitions: 6, replicas: 3, settings: {retention.ms: 86400000}}
  users:
    - {name: shop, password: {env: SHOP_PASSWORD}}
  acls:
    - {principal: "User:shop", resource: topic, name: orders, operations: [read, write]}
  quotas:
    - {user: shop, producer_byte_rate: 1048576}

What the file does not name stays as it is. The command never deletes a topic or moves data.
Several files are applied as one, and must not contradict each other.
"seedlog export" writes the file of a running cluster.`,
		Example: "  seedlog apply -f cluster.yaml --dry-run\n  seedlog apply -f shop.yaml -f billing.yaml",
		Args:    noArguments,
		RunE:    func(c *cobra.Command, _ []string) error { return f.run(c) },
	}
	f.Register(c)
	c.Flags().StringArrayVarP(&f.files, "file", "f", nil, "a YAML file, or - for standard input; may be repeated")
	c.Flags().BoolVar(&f.dryRun, "dry-run", false, "print the difference and change nothing; the exit code is 3 if there is one")
	c.Flags().BoolVar(&f.prune, "prune", false, "remove all ACLs that no file declares")
	c.Flags().BoolVar(&f.resetSecrets, "reset-secrets", false, "set the passwords and sensitive settings that exist again; they cannot be compared")
	c.Flags().StringVar(&f.registry.URLs, "schema-registry", "", "URL of a schema registry, for the file's schemas")
	cli.Require(c, "file")
	return c
}

// noArguments explains the usual cause of an argument, which is -f *.yaml.
func noArguments(_ *cobra.Command, args []string) error {
	if len(args) > 0 {
		return cli.Usagef("unexpected argument %q: put -f before each file", args[0])
	}
	return nil
}

func (f *flags) run(c *cobra.Command) error {
	file, err := declared.ReadFiles(f.files, c.InOrStdin())
	if err != nil {
		return err
	}
	warn(c.ErrOrStderr(), file.Warnings)

	o := declared.Options{ResetSecrets: f.resetSecrets}
	f.registry.UseDefault = len(file.Schemas) > 0
	if o.Registry, err = f.registry.Client(&f.ClientFlags); err != nil {
		return err
	}
	if f.prune && !file.HasACLs {
		return errors.New(`the file has no ACLs, so --prune would remove all: write "acls: []" if you mean that`)
	} else if f.prune {
		o.Prune = func(string) bool { return true }
	}
	return f.Connect(c, func(ctx context.Context, cl *kgo.Client) error {
		if f.dryRun {
			return f.compare(ctx, c, file, cli.Bootstrap(cl), o)
		}
		done, err := file.Apply(ctx, cli.Bootstrap(cl), o)
		if err != nil && len(done.Changes) == 0 {
			return err
		}
		if err == nil && len(done.Changes) > 0 {
			if err := file.Await(ctx, cli.Bootstrap(cl), o); err != nil { // the new ACLs may hide the changes from this user
				c.PrintErrln("Warning: the changes are made, but reading them back failed:", err)
			}
		}
		return errors.Join(f.print(c, done), err)
	})
}

func (f *flags) compare(ctx context.Context, c *cobra.Command, file *declared.File, broker kmsg.Requestor, o declared.Options) error {
	plan, err := file.Compare(ctx, broker, o)
	if err != nil {
		return err
	}
	if err := errors.Join(f.print(c, plan), errors.Join(plan.Conflicts...)); err != nil || len(plan.Changes) == 0 {
		return err
	}
	return &cli.ExitError{Code: exitDifferent, Err: errors.New("the cluster differs from the file; nothing was changed")}
}

func (f *flags) print(c *cobra.Command, p *declared.Plan) error {
	var text strings.Builder
	for _, change := range p.Changes {
		fmt.Fprintln(&text, change)
	}
	if len(p.Changes) == 0 && len(p.Conflicts) == 0 {
		fmt.Fprintln(&text, "The cluster matches the file.")
	}
	if p.KeptSecrets > 0 {
		c.PrintErrf("Existing secrets cannot be compared, and stay as they are (%d). --reset-secrets sets them.\n", p.KeptSecrets)
	}
	warnNoEffect(c.ErrOrStderr(), p)
	return f.Print(c, map[string]any{"dryRun": f.dryRun, "changes": append([]*declared.Change{}, p.Changes...)}, "%s", &text)
}

// WarnAtStart prints the warnings for the result of [declared.File.ApplyAtStart].
func WarnAtStart(w io.Writer, file *declared.File, done *declared.Plan) {
	warn(w, file.Warnings)
	warn(w, done.Conflicts)
	warnNoEffect(w, done)
}

func warn(w io.Writer, warnings []error) {
	for _, warning := range warnings {
		fmt.Fprintln(w, "Warning:", warning)
	}
}

// warnNoEffect warns once about each changed setting that Seedlog ignores.
func warnNoEffect(w io.Writer, p *declared.Plan) {
	byKind := map[string]settings.Changes{"topic": {}, "settings": {}}
	for _, change := range p.Changes {
		for _, s := range change.Settings() {
			byKind[change.Kind][s.Name] = s.Value
		}
	}
	byKind["settings"].WarnNoEffect(w, kmsg.ConfigResourceTypeBroker)
	byKind["topic"].WarnNoEffect(w, kmsg.ConfigResourceTypeTopic)
}

// ExportCommand returns `seedlog export`.
func ExportCommand() *cobra.Command {
	var f cli.ClientFlags
	var skip []string
	sections := strings.Join(declared.Sections(), ", ")
	c := &cobra.Command{
		Use:     "export",
		Short:   "Print a cluster's topics, settings, users, ACLs and quotas as a file for apply",
		Long:    "Print a cluster's topics, settings, users, ACLs and quotas as a file for apply. It has no secrets.",
		Example: "  seedlog export > cluster.yaml",
		Args:    cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			for _, section := range skip {
				if !slices.Contains(declared.Sections(), section) {
					return cli.Usagef("--skip is %q: use %s", section, sections)
				}
			}
			return f.Connect(c, func(ctx context.Context, cl *kgo.Client) error {
				warnings, err := declared.Export(ctx, cli.Bootstrap(cl), skip, c.OutOrStdout())
				if err == nil && !slices.Contains(skip, "topics") && cli.MayHideTopics(ctx, cl) {
					warnings = append(warnings, "you may not describe all topics, and the file has only those that you may")
				}
				for _, warning := range warnings {
					c.PrintErrln("# Warning:", warning) // a YAML comment, because `docker exec -t` merges both streams
				}
				return err
			})
		},
	}
	f.RegisterConnection(c)
	c.Flags().StringSliceVar(&skip, "skip", nil, "leave out these sections: "+sections)
	return c
}
