package cli

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

var (
	// inputFlags name one of the things that a command works on, so two values ask for work on both. Each has the commands that
	// could not work on two, where a second value can only be meant to replace the first. All other flags are options.
	inputFlags = map[string][]string{
		"topic":                  {"produce", "registry"},
		"partition":              {"produce"},
		"group":                  {"consume"},
		"source":                 {"mirror create"},
		"broker":                 nil,
		"broker-logger":          nil,
		"check":                  nil,
		"client-id":              nil,
		"controller-id":          nil,
		"entity-name":            nil,
		"entity-type":            nil,
		"id":                     nil,
		"ip":                     nil,
		"mechanism":              nil,
		"pattern":                nil,
		"reassignment-json-file": nil,
		"start-offset":           nil,
		"user":                   nil,
		"version":                {"schema get"},
		"zone":                   nil,
	}
	// flagAliases maps the second name of a flag to its first.
	flagAliases = map[string]string{"max-messages": "num"}
	// settingFlags are the repeatable flags whose values are name=value.
	settingFlags = []string{"add-config", "config", "feature", "override", "set"}
)

// checkRepeatedFlags finds the values in args that a later value replaces, which the flag library does in silence.
//
// Two inputs, as in --topic a --topic b, are an error, because the command would do only half of its work. Two values
// of an option, as in --format text --format json, get a warning, because that is how a user overrides an alias or a
// script. No message has the values, which may be secrets.
func checkRepeatedFlags(c *cobra.Command, args []string) error {
	if c.DisableFlagParsing {
		return nil
	}
	last := map[string]string{}
	flags := pflag.NewFlagSet(c.Name(), pflag.ContinueOnError)
	flags.AddFlagSet(c.Flags())
	return flags.ParseAll(args, func(flag *pflag.Flag, text string) error {
		for _, a := range assignments(flag, text) {
			previous, repeated := last[a.name]
			last[a.name] = a.value
			switch {
			case !repeated || previous == a.value:
			case namesInput(c, flag) && previous != "":
				return Usagef("%s is given more than once, but %q takes only one", a.name, c.CommandPath())
			default:
				c.PrintErrf("Warning: %s is given more than once, and only one value applies.\n", a.name)
			}
		}
		return nil
	})
}

// assignment gives a value to a flag or a setting that holds only one.
type assignment struct{ name, value string }

func assignments(flag *pflag.Flag, text string) (all []assignment) {
	if _, repeatable := flag.Value.(pflag.SliceValue); !repeatable {
		return []assignment{{"--" + cmp.Or(flagAliases[flag.Name], flag.Name), text}}
	}
	if flag.Name == "add-scram" {
		return scramAssignment(text)
	}
	if !slices.Contains(settingFlags, flag.Name) {
		return nil
	}
	pairs := []string{text}
	if flag.Name == "add-config" {
		pairs = SplitSettingList(text)
	}
	for _, pair := range pairs {
		if name, value, err := SplitSetting(pair); err == nil { // the command reports a malformed pair
			all = append(all, assignment{name, value})
		}
	}
	return all
}

var scramUser = regexp.MustCompile(`^\s*([\w-]+)\s*=\s*\[(?:.*,)?\s*name\s*=\s*"?([^",\]]*)`)

// scramAssignment takes a value of --add-scram as the assignment of a credential to a mechanism and a user.
func scramAssignment(text string) []assignment {
	m := scramUser.FindStringSubmatch(text)
	if m == nil {
		return nil // the command reports a malformed value
	}
	return []assignment{{"the " + m[1] + " credential of " + Cell(m[2]), text}}
}

func namesInput(c *cobra.Command, flag *pflag.Flag) bool {
	exceptions, isInput := inputFlags[flag.Name]
	path := strings.TrimPrefix(c.CommandPath(), c.Root().Name()+" ")
	return isInput && !slices.ContainsFunc(exceptions, func(command string) bool { return strings.HasPrefix(path, command) })
}

var listEntry = regexp.MustCompile(`(\[[^\]]*\]|[^,])+`)

// SplitSettingList splits a list as kafka-configs takes it, such as a=1,b=[x,y], into pairs of the form name=value.
func SplitSettingList(list string) (pairs []string) {
	for _, entry := range listEntry.FindAllString(list, -1) {
		if name, value, _ := strings.Cut(entry, "="); strings.HasPrefix(value, "[") && strings.HasSuffix(value, "]") {
			entry = name + "=" + value[1:len(value)-1]
		}
		pairs = append(pairs, entry)
	}
	return pairs
}
