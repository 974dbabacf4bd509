package repocheck

import (
	"fmt"
	"go/ast"
	"go/constant"
	"go/types"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

const (
	firstPrivateTag = 10000 // Kafka counts its tags from 0
	tagsPage        = "docs/internals/protocol-tags.md"
	tagsHeader      = "| Tag | In | Meaning | Constant, below `node` |\n|---|---|---|---|\n"
)

var tagName = regexp.MustCompile(`^tag$|Tag$`)

// A private tag in the code is a constant that is named like a tag, or is a health.Field.
func TestTheTableHasEveryPrivateTag(t *testing.T) {
	found, listed := map[string]uint32{}, map[string]uint32{}
	for _, pkg := range load(t, "seedlog/node/...") {
		for _, object := range pkg.TypesInfo.Defs {
			c, ok := object.(*types.Const)
			if !ok || !tagName.MatchString(c.Name()) && !strings.HasPrefix(c.Type().String(), "seedlog/node/health.Field[") {
				continue
			}
			if number, ok := privateNumber(c.Val()); ok {
				found[strings.TrimPrefix(pkg.PkgPath, "seedlog/node/")+"."+c.Name()] = number
			}
		}
		for expr, value := range pkg.TypesInfo.Types {
			call, ok := expr.(*ast.CallExpr)
			if !ok || !value.IsVoid() || !setsTag(pkg.TypesInfo, call) {
				continue
			}
			name := types.ExprString(call.Args[0])
			if _, ok := privateNumber(pkg.TypesInfo.Types[call.Args[0]].Value); ok && !tagName.MatchString(name) {
				t.Errorf("%s: tag %s needs a constant whose name ends in Tag", pkg.Fset.Position(call.Pos()), name)
			}
		}
	}
	for _, tag := range privateTags {
		listed[tag.constant] = tag.number
	}
	if diff := cmp.Diff(listed, found); diff != "" {
		t.Errorf("privateTags differs from the code (-table +code):\n%s", diff)
	}
}

func privateNumber(v constant.Value) (uint32, bool) {
	if v == nil || v.Kind() != constant.Int {
		return 0, false
	}
	n, _ := constant.Uint64Val(v)
	return uint32(n), n >= firstPrivateTag
}

func setsTag(info *types.Info, call *ast.CallExpr) bool {
	selector, ok := call.Fun.(*ast.SelectorExpr)
	if !ok {
		return false
	}
	method, ok := info.Uses[selector.Sel].(*types.Func)
	return ok && strings.HasSuffix(method.FullName(), "/kmsg.Tags).Set")
}

func tagCollisions(tags []privateTag) (problems []string) {
	owners := map[string]string{}
	for _, tag := range tags {
		for _, place := range tag.places {
			key := fmt.Sprintf("tag %d of %s", tag.number, place)
			if owner, taken := owners[key]; taken {
				problems = append(problems, fmt.Sprintf("%s is both %s and %s", key, owner, tag.constant))
			}
			owners[key] = tag.constant
		}
	}
	return problems
}

func TestPrivateTagsDoNotCollide(t *testing.T) {
	for _, problem := range tagCollisions(privateTags) {
		t.Error(problem)
	}
	added := append(slices.Clone(privateTags), privateTag{10003, "x.newTag", both("BrokerHeartbeat"), ""})
	if want := "tag 10003 of BrokerHeartbeat request is both meta.StreamsUsedTag and x.newTag"; !slices.Contains(tagCollisions(added), want) {
		t.Errorf("not reported: %s", want)
	}
}

func TestTagsPageIsCurrent(t *testing.T) {
	introduction, stored, found := strings.Cut(readFile(t, tagsPage), tagsHeader)
	if !found {
		t.Fatalf("%s must end with a table that has the header\n%s", tagsPage, tagsHeader)
	}
	var table strings.Builder
	for _, tag := range privateTags {
		fmt.Fprintf(&table, "| %d | %s | %s | `%s` |\n", tag.number, strings.Join(tag.places, ", "), tag.meaning, tag.constant)
	}
	if *update {
		if err := os.WriteFile(tagsPage, []byte(introduction+tagsHeader+table.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if stored != table.String() {
		t.Errorf("%s differs from privateTags; run go test ./cmd/internal/repocheck -run TagsPage -update", tagsPage)
	}
}
