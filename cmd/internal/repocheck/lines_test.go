package repocheck

import (
	"bytes"
	"fmt"
	"go/scanner"
	"go/token"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"unicode/utf8"
)

const (
	maxColumns = 160
	tabColumns = 4
)

var (
	// Scripts have no extension, and are recognized by their first line.
	sourceExtensions = []string{".go", ".py", ".java", ".js", ".mjs", ".ts", ".sh", ".css", ".proto"}
	// outputDirs are the directories that builds and local brokers create.
	outputDirs = []string{"bin", "dist", "seedlog-data", "seedlog-dev", "deploy/junit/target", "deploy/spring/target", "deploy/python/src/seedlog/bin"}

	generatedFile = regexp.MustCompile(`(?m)^(//|#) Code generated .* DO NOT EDIT\.$`)
	singleString  = regexp.MustCompile(`^(?P<indent>\s*)` +
		`(return ([\w.{}"-]+, )*|\{?"[^"]*":)?` + // the results before an error, or a quoted key
		`[\w\s.:=&(\[\]{]*` + // the name of a variable, key or call
		`(?P<literal>"(\\.|[^"\\])*"|'(\\.|[^'\\])*'|` + "`[^`]*`)" +
		`[\s)\]},:;+\\]*$`)
)

func columns(text string) int {
	return utf8.RuneCountInString(text) + (tabColumns-1)*strings.Count(text, "\t")
}

// holdsOneLongString reports whether a line has only a string literal with its name and punctuation, and the literal
// would also be too long for a continuation line. Such a string stays whole, so that a search for a message finds it.
func holdsOneLongString(line string) bool {
	match := singleString.FindStringSubmatch(line)
	if match == nil {
		return false
	}
	indent, literal := match[singleString.SubexpIndex("indent")], match[singleString.SubexpIndex("literal")]
	return columns(indent+"\t"+literal+",") > maxColumns
}

// closeRawStrings returns the lines of Go source, in which each line of a raw string has become a literal of its own.
func closeRawStrings(source string) []string {
	lines := strings.Split(source, "\n")
	file := token.NewFileSet().AddFile("", -1, len(source))
	var s scanner.Scanner
	s.Init(file, []byte(source), nil, 0)
	for pos, kind, text := s.Scan(); kind != token.EOF; pos, kind, text = s.Scan() {
		if kind != token.STRING {
			continue
		}
		first := file.PositionFor(pos, false).Line - 1
		for i := range strings.Count(text, "\n") {
			lines[first+i] += "`"
			lines[first+i+1] = "`" + lines[first+i+1]
		}
	}
	return lines
}

// longLines reports the lines of a source file that exceed maxColumns.
func longLines(name, source string) (out []problem) {
	lines := strings.Split(source, "\n")
	tooLong := func(line string) bool { return columns(line) > maxColumns }
	if !slices.ContainsFunc(lines, tooLong) || generatedFile.MatchString(source) {
		return nil
	}
	closed := lines
	if path.Ext(name) == ".go" {
		closed = closeRawStrings(source)
	}
	for i, line := range lines {
		if tooLong(line) && !holdsOneLongString(closed[i]) {
			text := fmt.Sprintf("a line of %d columns, more than %d; instead: name its parts", columns(line), maxColumns)
			out = append(out, problem{token.Position{Filename: name, Line: i + 1}, text})
		}
	}
	return out
}

// longLinesBelow checks the source files below a directory of the repository, except those in .ci/lint-exempt.
func longLinesBelow(repo fs.FS, dir string) (out []problem, err error) {
	list, err := fs.ReadFile(repo, ".ci/lint-exempt")
	if err != nil {
		return nil, err
	}
	exempt := strings.Split(string(list), "\n")
	err = fs.WalkDir(repo, dir, func(name string, entry fs.DirEntry, err error) error {
		if err != nil || name == "." {
			return err
		}
		hidden := strings.HasPrefix(entry.Name(), ".") && name != ".ci"
		if entry.IsDir() && (hidden || holdsInstalledPackages(repo, name) || slices.Contains(outputDirs, name)) {
			return fs.SkipDir
		}
		if !entry.Type().IsRegular() || slices.Contains(exempt, name) {
			return nil
		}
		source, err := readSource(repo, name)
		out = append(out, longLines(name, source)...)
		return err
	})
	return out, err
}

// holdsInstalledPackages reports whether a directory is that of npm, or a Python virtual environment, which can have any name.
func holdsInstalledPackages(repo fs.FS, dir string) bool {
	_, err := fs.Stat(repo, path.Join(dir, "pyvenv.cfg"))
	return err == nil || path.Base(dir) == "node_modules"
}

// readSource returns the text of a source file or script, and "" for any other file.
func readSource(repo fs.FS, name string) (string, error) {
	extension := path.Ext(name)
	if extension != "" && !slices.Contains(sourceExtensions, extension) {
		return "", nil
	}
	data, err := fs.ReadFile(repo, name)
	if extension == "" && !bytes.HasPrefix(data, []byte("#!")) {
		return "", err
	}
	return string(data), err
}

func TestSourceLinesFitTheLimit(t *testing.T) {
	problems, err := longLinesBelow(os.DirFS("."), ".")
	if err != nil {
		t.Fatal(err)
	}
	show(t, problems)
}

func TestLineLimitCountsRunesAndTabs(t *testing.T) {
	for line, want := range map[string]int{
		strings.Repeat("x", 160):          0,
		strings.Repeat("x", 161):          1,
		strings.Repeat("é", 160):          0,
		"\t\t" + strings.Repeat("x", 152): 0,
		"\t\t" + strings.Repeat("x", 153): 1,
		"// " + strings.Repeat("x", 158):  1,
	} {
		if got := len(longLines("p.go", line)); got != want {
			t.Errorf("%q: %d problems, want %d", line, got, want)
		}
	}
}

func TestOnlyASingleStringMayExceedTheLineLimit(t *testing.T) {
	// With a tab, two quotes and a comma, FITS fills a continuation line exactly.
	expand := strings.NewReplacer("LONG", strings.Repeat("x", 170), "FITS", strings.Repeat("x", 153))
	for _, c := range []struct {
		file, source string
		want         int
	}{
		{"p.go", `"LONG",`, 0},
		{"p.go", `const help = "LONG \"quoted\""`, 0},
		{"p.go", `Help: "LONG",`, 0},
		{"p.go", `"key": {"LONG"},`, 0},
		{"p.go", `return nil, fmt.Errorf("LONG %d",`, 0},
		{"p.go", `errors.New("FITSx")`, 0},
		{"p.go", "help := `LONG\nLONG, \"a\", b\nLONG`", 0},
		{"p.py", `print(f'LONG')`, 0},
		{"P.java", `throw new IOException("LONG");`, 0},
		{"p.sh", `echo "LONG" \`, 0},

		{"p.go", `errors.New("FITS")`, 1},
		{"p.go", `fmt.Errorf("LONG %d", n)`, 1},
		{"p.go", `f(n, "LONG")`, 1},
		{"p.go", `"LONG" + "more"`, 1},
		{"p.go", `"LONG", // why`, 1},
		{"p.go", `// "LONG"`, 1},
		{"p.go", `LONG("short")`, 1},
		{"p.go", "f(`a\nb`, LONG)", 1},
		{"p.go", "// `\nLONG\n// `", 1},
		{"p.py", `# "LONG"`, 1},
		{"p.sh", `echo "LONG" | cat`, 1},
	} {
		if got := len(longLines(c.file, expand.Replace(c.source))); got != c.want {
			t.Errorf("%s with %q: %d problems, want %d", c.file, c.source, got, c.want)
		}
	}
}

func TestLineLimitCoversOnlyOurSourceFiles(t *testing.T) {
	repo := fstest.MapFS{".ci/lint-exempt": {Data: []byte("# Old files.\na/old.py\n")}}
	for name, firstLine := range map[string]string{
		".ci/run":             "#!/bin/sh",
		"a/a_test.go":         "package a",
		"a/new.py":            "",
		"a/old.py":            "",
		"a/generated.go":      "// Code generated by stringer. DO NOT EDIT.",
		"a/data":              "",
		"a/page.md":           "",
		"a/node_modules/m.js": "",
		"a/.work/w.py":        "",
		"env/pyvenv.cfg":      "",
		"env/lib/pytest.py":   "",
		"dist/d.js":           "",
	} {
		repo[name] = &fstest.MapFile{Data: []byte(firstLine + "\n" + strings.Repeat("x", 161))}
	}
	problems, err := longLinesBelow(repo, ".")
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, p := range problems {
		got = append(got, p.pos.String())
	}
	if want := []string{".ci/run:2", "a/a_test.go:2", "a/new.py:2"}; !slices.Equal(got, want) {
		t.Errorf("reported %q, want %q", got, want)
	}
}
