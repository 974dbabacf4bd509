package reach

import (
	"cmp"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"
	"text/tabwriter"

	"golang.org/x/tools/cover"
)

type pkg struct {
	tally
	dir string
	// waits is false for a pure core, which cannot import package task.
	waits     bool
	functions []*function
}

// WriteBranches prints totals, and then the unreached branches by package and function, most unreached first. It
// reads the profiles' source files below the working directory.
func WriteBranches(out io.Writer, profiles []*cover.Profile) error {
	var list []*pkg
	for _, profile := range profiles {
		name := strings.TrimPrefix(profile.FileName, "seedlog/")
		dir := path.Dir(name)
		if strings.HasPrefix(name, "cmd/") || strings.Contains(name, "/models/") || strings.HasSuffix(dir, "test") {
			continue
		}
		functions, waits, err := readFile(name, profile.Blocks)
		if err != nil {
			return err
		}
		i := slices.IndexFunc(list, func(p *pkg) bool { return p.dir == dir })
		if i < 0 {
			i = len(list)
			list = append(list, &pkg{dir: dir})
		}
		p := list[i]
		p.waits = p.waits || waits
		p.functions = append(p.functions, functions...)
		for _, fn := range functions {
			p.add(fn.tally)
		}
	}
	slices.SortStableFunc(list, func(a, b *pkg) int { return cmp.Compare(b.missed[decision], a.missed[decision]) })
	writeTotals(out, list)
	for _, p := range list {
		p.write(out)
	}
	return nil
}

func (p *pkg) title() string {
	if p.waits {
		return p.dir
	}
	return p.dir + " (pure)"
}

func writeTotals(out io.Writer, list []*pkg) {
	w := tabwriter.NewWriter(out, 0, 8, 2, ' ', 0)
	defer w.Flush()
	fmt.Fprintln(w, "== Totals\treached\tunreached branches\terror returns\tfunctions")
	row := func(title string, t tally) {
		fmt.Fprintf(w, "%s\t%.1f%%", title, 100-100*float64(t.missed[decision])/float64(max(t.all[decision], 1)))
		for _, k := range []kind{decision, passedOn, whole} {
			fmt.Fprintf(w, "\t%d of %d", t.missed[k], t.all[k])
		}
		fmt.Fprintln(w)
	}
	var pure, rest tally
	for _, p := range list {
		if p.waits {
			rest.add(p.tally)
		} else {
			pure.add(p.tally)
		}
	}
	row("pure cores", pure)
	row("the rest", rest)
	for _, p := range list {
		row(p.title(), p.tally)
	}
}

func (p *pkg) write(out io.Writer) {
	fmt.Fprintf(out, "\n== %s\n", p.title())
	slices.SortStableFunc(p.functions, func(a, b *function) int { return cmp.Compare(b.missed[decision], a.missed[decision]) })
	var uncalled, returns []string
	for _, fn := range p.functions {
		switch {
		case fn.missed[whole] > 0 && fn.missed[decision] == 0:
			uncalled = append(uncalled, fn.name)
			continue
		case fn.missed[whole] > 0:
			fmt.Fprintf(out, "%s, %s:%d: %d, never called\n", fn.name, fn.file, fn.line, fn.missed[decision])
			continue
		case fn.missed[decision] > 0:
			fmt.Fprintf(out, "%s, %s:%d: %d of %d\n", fn.name, fn.file, fn.line, fn.missed[decision], fn.all[decision])
		}
		for _, g := range fn.gaps {
			switch {
			case g.kind == passedOn:
				returns = append(returns, fmt.Sprintf("%s:%d", fn.file, g.line))
			case g.within > 0:
				fmt.Fprintf(out, "    %d: %.120s (and %d within)\n", g.line, g.text, g.within)
			default:
				fmt.Fprintf(out, "    %d: %.120s\n", g.line, g.text)
			}
		}
	}
	writeList(out, "Also never called", uncalled)
	writeList(out, "Error returns", returns)
}

func writeList(out io.Writer, title string, items []string) {
	slices.Sort(items)
	for line := range slices.Chunk(items, 6) {
		fmt.Fprintf(out, "%s: %s\n", title, strings.Join(line, " "))
	}
}
