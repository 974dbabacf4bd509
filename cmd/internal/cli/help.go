package cli

import (
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// sectionAnnotation is the annotation of a flag that has the title of its section.
const sectionAnnotation = "section"

// FirstSection is the title of the flags that a command's help shows first.
const FirstSection = "Flags"

// FlagSection is a list of flags that a command's help shows under one title.
type FlagSection struct {
	Title string
	Flags *pflag.FlagSet
}

// AddFlagSection adds the flags that register defines to c. The help of c lists them under their own title.
func AddFlagSection(c *cobra.Command, title string, register func(*cobra.Command)) {
	var section cobra.Command
	register(&section)
	section.Flags().VisitAll(func(flag *pflag.Flag) {
		c.Flags().AddFlag(flag)
		_ = c.Flags().SetAnnotation(flag.Name, sectionAnnotation, []string{title}) // fails only for an unknown flag
	})

	// Cobra can group commands but not flags, so its one list of flags is replaced.
	cobra.AddTemplateFunc("flagSections", FlagSections)
	c.SetUsageTemplate(strings.Replace(c.UsageTemplate(),
		"\n\nFlags:\n{{.LocalFlags.FlagUsages | trimTrailingWhitespaces}}",
		"{{range flagSections .}}\n\n{{.Title}}:\n{{.Flags.FlagUsages | trimTrailingWhitespaces}}{{end}}", 1))
}

// MoveFlags lists flags under another title, in the help of a command for which AddFlagSection has been called.
func MoveFlags(c *cobra.Command, title string, names ...string) {
	for _, name := range names {
		if err := c.Flags().SetAnnotation(name, sectionAnnotation, []string{title}); err != nil {
			panic(err)
		}
	}
}

// FlagSections returns the flags of c. The first section has those that AddFlagSection did not add.
func FlagSections(c *cobra.Command) (sections []FlagSection) {
	byTitle := map[string]*pflag.FlagSet{}
	section := func(title string) *pflag.FlagSet {
		if byTitle[title] == nil {
			byTitle[title] = pflag.NewFlagSet(title, pflag.ContinueOnError)
			sections = append(sections, FlagSection{title, byTitle[title]})
		}
		return byTitle[title]
	}

	general := section(FirstSection)
	c.LocalFlags().VisitAll(func(flag *pflag.Flag) {
		if title, ok := flag.Annotations[sectionAnnotation]; ok {
			section(title[0]).AddFlag(flag)
		} else {
			general.AddFlag(flag)
		}
	})
	return sections
}
