package checklist

import (
	"regexp"
	"slices"
	"strings"
)

// Connection holds the flags by which the user's commands reach the cluster.
type Connection []string

var plainWord = regexp.MustCompile(`^[\w/.-][\w/.,:=@+-]*$`)

// Command returns a `seedlog` command line for a POSIX shell. `words` is fixed text, and `args` are quoted.
func (c Connection) Command(words string, args ...string) string {
	line := []string{"seedlog", words}
	for _, arg := range slices.Concat(args, c) {
		if !plainWord.MatchString(arg) {
			arg = "'" + strings.ReplaceAll(arg, "'", `'\''`) + "'"
		}
		line = append(line, arg)
	}
	return strings.Join(line, " ")
}

// alterTopic names the topic with a flag, because a name may begin with a dash.
func (c Connection) alterTopic(name string, args ...string) string {
	return c.Command("topic alter --topic", append([]string{name}, args...)...)
}
