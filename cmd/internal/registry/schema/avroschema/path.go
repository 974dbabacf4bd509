package avroschema

import (
	"fmt"
	"slices"
	"strings"
)

// path leads to a field. The nil path is the whole schema or document.
type path struct {
	parent *path
	name   string
	length int
}

// anyItem stands for the items of an array, or the values of a map, in a path through a schema.
const anyItem = "*"

func (p *path) to(name string) *path { return &path{p, name, p.depth() + 1} }

func (p *path) depth() int {
	if p == nil {
		return 0
	}
	return p.length
}

// String leaves out the start of a very long path.
func (p *path) String() string {
	const namesMax = 32
	var names []string
	for ; p != nil && len(names) < namesMax; p = p.parent {
		names = append(names, fmt.Sprintf("%.200s", p.name))
	}
	if p != nil {
		names = append(names, "...")
	}
	slices.Reverse(names)
	return "/" + strings.Join(names, "/")
}

// pathError is formatted late, because most errors in the branches of a union are discarded.
type pathError struct {
	at     *path
	format string
	args   []any
}

func (p *path) errorf(format string, args ...any) error { return &pathError{p, format, args} }

func (e *pathError) Error() string { return e.at.String() + ": " + fmt.Sprintf(e.format, e.args...) }
