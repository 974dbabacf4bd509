package main

import (
	"fmt"
	"log"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// A step is one request of a sequence. Its body has the syntax of broker.fill, with the variables of
// actor.resolve. Text between < and > is optional: it is sent, but shrink tries to remove it.
type step struct {
	key     kmsg.Key
	version int16
	body    string
}

var optionalMarks = strings.NewReplacer("<", "", ">", "")

// text returns the body without the marks of its optional parts.
func (s step) text() string { return strings.Join(strings.Fields(optionalMarks.Replace(s.body)), " ") }

func (s step) String() string { return fmt.Sprintf("%s v%d: %s", s.key.Name(), s.version, s.text()) }

// A sequence is one case of the random suite. It starts without topics, groups or producers.
type sequence []step

func (q sequence) String() string {
	var b strings.Builder
	for _, s := range q {
		fmt.Fprintln(&b, "   ", s)
	}
	return b.String()
}

// parseSequences reads sequences as they are printed. An empty line separates two, and # starts a comment line.
func parseSequences(text string) (all []sequence) {
	keys := map[string]kmsg.Key{}
	for key := range kmsg.Key(kmsg.MaxKey + 1) {
		keys[key.Name()] = key
	}
	for paragraph := range strings.SplitSeq(text, "\n\n") {
		var q sequence
		for line := range strings.Lines(paragraph) {
			line = strings.TrimSpace(line)
			if line == "" || line[0] == '#' {
				continue
			}
			var name string
			var version int16
			head, body, _ := strings.Cut(line, ":")
			_, err := fmt.Sscanf(head, "%s v%d", &name, &version)
			key, known := keys[name]
			if err != nil || !known {
				log.Fatalf("%q does not start with an API and a version, such as \"Fetch v12:\"", line)
			}
			q = append(q, step{key, version, body})
		}
		if q != nil {
			all = append(all, q)
		}
	}
	return all
}
