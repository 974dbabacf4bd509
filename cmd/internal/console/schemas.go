package console

import (
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/aymanbagabas/go-udiff"

	"seedlog/cmd/internal/registry/catalog"
	"seedlog/cmd/internal/registry/client"
	"seedlog/cmd/internal/registry/serde"
)

// shownSchemaMaxBytes limits the text of a schema on a page, and in a comparison.
const shownSchemaMaxBytes = 256 << 10

// schemaPages shows the subjects of a registry.
type schemaPages struct{ registry client.Client }

var errNoRegistry = notFound("The console has no schema registry. Start it with --schema-registry.")

// loadList reads the last version only for the subjects on the page. One that cannot be read has only its name.
func (s schemaPages) loadList(ctx context.Context, p *page) (any, error) {
	if s.registry == nil {
		return nil, errNoRegistry
	}
	subjects, err := s.registry.Subjects(ctx)
	if err != nil {
		return nil, err
	}
	names := paginate(p, "page", slices.DeleteFunc(subjects, func(subject string) bool { return !p.matches(subject) }))
	shown := paged[*catalog.Version]{pager: names.pager}
	for _, subject := range names.Rows {
		v, err := s.registry.Version(ctx, subject, catalog.Latest)
		p.unknown("every subject's last version", err)
		v.Subject = subject
		shown.Rows = append(shown.Rows, &v)
	}
	return shown, nil
}

// subjectView is one version of a subject.
type subjectView struct {
	*catalog.Version
	Numbers []int
	// Previous is the number of the version before, or 0. Difference leads from that version to this one.
	Previous          int
	Lines, Difference []schemaLine
	// Warnings describes the changes that the registry accepts, although a consumer may misread records after them.
	Warnings []string
}

// schemaLine is a line of a schema, with the CSS class that colors it.
type schemaLine struct{ Class, Text string }

func (s schemaPages) loadSubject(ctx context.Context, p *page) (any, error) {
	subject := p.Query.Get("subject")
	if s.registry == nil {
		return nil, errNoRegistry
	} else if subject == "" {
		return nil, badRequest("The address names no subject.")
	}
	number, err := strconv.Atoi(p.Query.Get("version"))
	if err != nil {
		number = catalog.Latest
	}
	v, err := s.registry.Version(ctx, subject, number)
	if client.IsNotFound(err) {
		return nil, notFound("%v", err)
	} else if err != nil {
		return nil, err
	}
	p.Title = subject
	text := readable(p, v.Text)
	view := subjectView{Version: &v, Lines: schemaLines(text, nil)}
	view.Numbers, err = s.registry.Versions(ctx, subject)
	p.unknown("the other versions", err)
	at := slices.Index(view.Numbers, v.Number)
	if at > 0 {
		before, err := s.registry.Version(ctx, subject, view.Numbers[at-1])
		p.unknown("the previous version", err)
		if err == nil {
			view.Previous = before.Number
			view.Difference = difference(readable(p, before.Text), text)
		}
	}
	if len(v.Text) <= shownSchemaMaxBytes { // a longer one has a notice, and takes long to parse
		view.Warnings, err = serde.Warnings(ctx, s.registry, v, view.Numbers[:max(at, 0)])
		p.unknown("whether the schema has unsafe changes", err)
	}
	return view, nil
}

func readable(p *page, text string) string {
	text = strings.TrimSuffix(serde.Readable(text), "\n") + "\n"
	if len(text) > shownSchemaMaxBytes {
		p.notice("A schema is too long to be shown whole. `seedlog schema get` prints it.")
		text = clip(text, shownSchemaMaxBytes) + "\n"
	}
	return text
}

// schemaLines splits a text. `classes` gives the class for a line's first byte.
func schemaLines(text string, classes map[byte]string) (lines []schemaLine) {
	for line := range strings.Lines(text) {
		lines = append(lines, schemaLine{classes[line[0]], visible(line, "\n\t")})
	}
	return lines
}

// difference returns a unified diff without its two lines of file names.
func difference(before, after string) []schemaLine {
	lines := schemaLines(udiff.Unified("a", "b", before, after), map[byte]string{'+': "added", '-': "removed", '@': "note"})
	return lines[min(2, len(lines)):]
}
