package repocheck

import (
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path"
	"regexp"
	"strings"
	"sync"
	"testing"
	"testing/fstest"

	"github.com/google/go-cmp/cmp"
	"github.com/yuin/goldmark"
	"github.com/yuin/goldmark/ast"
	"github.com/yuin/goldmark/extension"
	extast "github.com/yuin/goldmark/extension/ast"
	"github.com/yuin/goldmark/text"
	"go.yaml.in/yaml/v3"
)

func TestMarkdownLinksResolve(t *testing.T) {
	for _, problem := range brokenLinks(t, os.DirFS(".")) {
		t.Error(problem)
	}
}

// The archive has no source code, so the manual names source files without linking to them.
func TestMarkdownLinksResolveInTheReleaseArchive(t *testing.T) {
	for _, problem := range brokenLinks(t, archiveFiles(t)) {
		t.Errorf("%s in the release archive; write a source path as `code`, not as a link", problem)
	}
}

// archiveFiles returns the files that GoReleaser packs beside the binary.
func archiveFiles(t *testing.T) fs.FS {
	t.Helper()
	source, err := os.ReadFile(".goreleaser.yaml")
	if err != nil {
		t.Fatal(err)
	}
	var release struct{ Archives []struct{ Files []string } }
	if err := yaml.Unmarshal(source, &release); err != nil || len(release.Archives) != 1 || len(release.Archives[0].Files) == 0 {
		t.Fatalf(".goreleaser.yaml must list the files of one archive: %+v, %v", release, err)
	}
	files := fstest.MapFS{}
	for _, root := range release.Archives[0].Files {
		err := fs.WalkDir(os.DirFS("."), root, func(name string, entry fs.DirEntry, err error) error {
			if err != nil || entry.IsDir() {
				return err
			}
			data, err := os.ReadFile(name)
			files[name] = &fstest.MapFile{Data: data}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return files
}

func TestBrokenMarkdownLinksAreReported(t *testing.T) {
	files := fstest.MapFS{
		"README.md": {Data: []byte("[a](docs) [b](docs/a.md#raise-kraftversion) [c](docs/a.md#steps-1) [d](https://example.com/x)\n" +
			"`[code](ignored.md)` [e](gone.md) ![f](gone.png) [g](docs/a.md#comment)\n")},
		"docs/a.md": {Data: []byte("# Raise `kraft.version`\n## Steps\n## Steps\n```sh\n# comment\n```\n" +
			"[a](../README.md) [b](#steps) [c](#steps-2)\n")},
		"env/pyvenv.cfg":    {},
		"env/lib/README.md": {Data: []byte("[a](not-installed.md)\n")},
	}
	want := []string{
		"README.md: link to gone.md: no such file",
		"README.md: link to gone.png: no such file",
		"README.md: link to docs/a.md#comment: no such heading",
		"docs/a.md: link to #steps-2: no such heading",
	}
	if diff := cmp.Diff(want, brokenLinks(t, files)); diff != "" {
		t.Errorf("broken links (-want +got):\n%s", diff)
	}
}

// projectFiles lists the files outside hidden directories and installed packages.
func projectFiles(t *testing.T, files fs.FS) (names []string) {
	t.Helper()
	err := fs.WalkDir(files, ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil || name == ".":
			return err
		case entry.IsDir() && (strings.HasPrefix(entry.Name(), ".") || holdsInstalledPackages(files, name)):
			return fs.SkipDir
		case !entry.IsDir():
			names = append(names, name)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return names
}

// brokenLinks checks every Markdown file of the project.
func brokenLinks(t *testing.T, files fs.FS) (problems []string) {
	t.Helper()
	for _, name := range projectFiles(t, files) {
		if path.Ext(name) != ".md" {
			continue
		}

		for _, link := range readMarkdown(t, files, name).links {
			if problem := checkLink(t, files, name, link); problem != "" {
				problems = append(problems, fmt.Sprintf("%s: link to %s: %s", name, link, problem))
			}
		}
	}
	return problems
}

// checkLink returns why a link is broken, or "" if it resolves. The argument "from" is the file that contains
// the link. Absolute URLs are not checked.
func checkLink(t *testing.T, files fs.FS, from, link string) string {
	t.Helper()
	u, err := url.Parse(link)
	if err != nil {
		return err.Error()
	}
	if u.IsAbs() {
		return ""
	}
	target := from
	if u.Path != "" {
		target = path.Join(path.Dir(from), u.Path)
	}
	if _, err := fs.Stat(files, target); err != nil {
		return "no such file"
	}
	if u.Fragment != "" && path.Ext(target) == ".md" && !readMarkdown(t, files, target).anchors[u.Fragment] {
		return "no such heading"
	}
	return ""
}

type markdownPage struct {
	links   []string
	anchors map[string]bool
	cells   []string // of tables, as Markdown
}

// parsedPages has each markdownPage under its text, because thousands of links lead to a hundred pages.
var parsedPages sync.Map

func readMarkdown(t *testing.T, files fs.FS, name string) markdownPage {
	t.Helper()
	source, err := fs.ReadFile(files, name)
	if err != nil {
		t.Fatal(err)
	}
	if page, ok := parsedPages.Load(string(source)); ok {
		return page.(markdownPage)
	}

	page := markdownPage{anchors: map[string]bool{}}
	parser := goldmark.New(goldmark.WithExtensions(extension.Table)).Parser()
	page.collect(parser.Parse(text.NewReader(source)), source)
	parsedPages.Store(string(source), page)
	return page
}

func (p *markdownPage) collect(node ast.Node, source []byte) {
	switch n := node.(type) {
	case *ast.Link:
		p.links = append(p.links, string(n.Destination))
	case *ast.Image:
		p.links = append(p.links, string(n.Destination))
	case *extast.TableCell:
		p.cells = append(p.cells, string(n.Lines().Value(source)))
	case *ast.RawHTML:
		if id, ok := strings.CutPrefix(string(n.Segments.Value(source)), `<a id="`); ok {
			p.anchors[strings.TrimSuffix(id, `">`)] = true
		}
	case *ast.Heading:
		p.addAnchor(string(n.Lines().Value(source)))
	}
	for child := node.FirstChild(); child != nil; child = child.NextSibling() {
		p.collect(child, source)
	}
}

var anchorPunctuation = regexp.MustCompile(`[^\pL\pN _-]`)

// addAnchor records the link anchor that GitHub generates for a heading. A repeated heading gets a numeric
// suffix.
func (p *markdownPage) addAnchor(heading string) {
	base := strings.ReplaceAll(anchorPunctuation.ReplaceAllString(strings.ToLower(heading), ""), " ", "-")
	anchor := base
	for i := 1; p.anchors[anchor]; i++ {
		anchor = fmt.Sprintf("%s-%d", base, i)
	}
	p.anchors[anchor] = true
}
