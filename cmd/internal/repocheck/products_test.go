package repocheck

import (
	"go/parser"
	"go/token"
	"os"
	"slices"
	"strings"
	"testing"

	"golang.org/x/tools/go/packages"
)

// products lists each folder of cmd/internal with the others that it may import. A folder comes after those, so the
// products have no cycle. Tests may import anything.
var products = []struct{ folder, imports string }{
	{"backoff", ""}, {"collector", ""}, {"junit", ""}, {"loggap", ""}, {"testsize", ""}, {"repocheck", ""},
	{"adapter", "backoff"},
	{"harness", "adapter backoff"},
	{"cli", "adapter backoff loggap"},
	{"server", "adapter backoff cli collector"},
	{"registry", "adapter backoff cli loggap"},
	{"admin", "backoff cli collector registry"},
	{"recovery", "adapter admin backoff cli registry server"},
	{"testkit", "adapter admin backoff cli harness junit registry"},
	{"console", "admin backoff cli registry testkit"},
	{"deployment", "adapter admin backoff cli registry server testkit"},
	{"dev", "admin backoff cli console harness registry server testkit"},
	{"load", "adapter admin backoff cli harness"},
	{"campaign", "adapter backoff harness junit testkit"},
	{"ci", "backoff harness"},
}

// entrances lists the packages of cmd that users run or import, with the products that they may import. No product may
// import an entrance.
var entrances = map[string]string{
	"seedlog/cmd/seedlog":     "admin cli console deployment dev load recovery registry server testkit",
	"seedlog/cmd/seedlogtest": "adapter admin testkit",
	"seedlog/cmd/campaign":    "campaign",
}

// productOf returns the product that a package belongs to, or "".
func productOf(path string) string {
	below, ok := strings.CutPrefix(path, "seedlog/cmd/internal/")
	if !ok {
		return ""
	}
	folder, _, _ := strings.Cut(below, "/")
	return folder
}

// importsWithinCmd returns the packages of cmd that a package imports on any platform.
func importsWithinCmd(t *testing.T, pkg *packages.Package) (paths []string) {
	for _, name := range slices.Concat(pkg.GoFiles, pkg.IgnoredFiles) {
		if !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.ImportsOnly)
		if err != nil {
			t.Fatal(err)
		}
		for _, spec := range file.Imports {
			if path := strings.Trim(spec.Path.Value, `"`); strings.HasPrefix(path, "seedlog/cmd/") {
				paths = append(paths, path)
			}
		}
	}
	slices.Sort(paths)
	return slices.Compact(paths)
}

func TestProductsImportOnlyTheListedOnes(t *testing.T) {
	allowed := map[string]string{}
	for _, p := range products {
		for _, imported := range words(p.imports) {
			if _, earlier := allowed[imported]; !earlier {
				t.Errorf("%s imports %s, which must be listed before it", p.folder, imported)
			}
		}
		allowed[p.folder] = p.imports
	}

	for _, pkg := range load(t, "seedlog/cmd/...") {
		own := productOf(pkg.PkgPath)
		imports, listed := allowed[own]
		if own == "" {
			imports, listed = entrances[pkg.PkgPath]
		}
		if !listed {
			t.Errorf("%s belongs to no product; instead: move it to the folder of one in cmd/internal, or add its folder to the list", pkg.PkgPath)
		}
		for _, path := range importsWithinCmd(t, pkg) {
			if other := productOf(path); other == "" || (other != own && !slices.Contains(words(imports), other)) {
				t.Errorf("%s imports %s; instead: move the shared code to a product that both may import", pkg.PkgPath, path)
			}
		}
	}
}

func TestEachProductWithSeveralPackagesHasAnOverview(t *testing.T) {
	for _, pkg := range load(t, "seedlog/cmd/internal/...") {
		folder := "cmd/internal/" + productOf(pkg.PkgPath)
		if _, err := os.Stat(folder + "/doc.go"); err != nil && pkg.PkgPath != "seedlog/"+folder {
			t.Errorf("the product of %s has no overview: %v", pkg.PkgPath, err)
		}
	}
}
