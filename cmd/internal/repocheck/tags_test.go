package repocheck

import (
	"fmt"
	"go/ast"
	"go/constant"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

const (
	firstPrivateTag = 10000 // Kafka counts its tags from 0
	tagsFile        = "node/tagged/fields.go"
	tagsPage        = "docs/internals/protocol-tags.md"
	tagsHeader      = "| Tag | In | Name | Kind | Meaning |\n|---|---|---|---|---|\n"
)

var (
	tagName = regexp.MustCompile(`^tag$|Tag$`)
	tagType = regexp.MustCompile(`^seedlog/(node/tagged\.|node/health\.Field\[)`)
)

// privateTag is one constant of tagsFile.
type privateTag struct {
	number     uint32
	name, kind string
	carriers   string // the comment after the number
	meaning    string // the first sentence of the doc comment, without the name
}

func privateTags(t *testing.T) (tags []privateTag) {
	file, err := parser.ParseFile(token.NewFileSet(), tagsFile, nil, parser.ParseComments)
	if err != nil {
		t.Fatal(err)
	}
	for node := range ast.Preorder(file) {
		if spec, ok := node.(*ast.ValueSpec); ok {
			name := spec.Names[0].Name
			number, err := strconv.ParseUint(types.ExprString(spec.Values[0]), 0, 32)
			meaning, documented := strings.CutPrefix(strings.ReplaceAll(spec.Doc.Text(), "\n", " "), name+" ")
			if err != nil || number < firstPrivateTag || !documented || spec.Comment == nil {
				t.Fatalf("tagged.%s needs a doc comment, a number from %d, and a comment with its carriers", name, firstPrivateTag)
			}
			meaning, _, _ = strings.Cut(meaning, ". ")
			tags = append(tags, privateTag{uint32(number), name, types.ExprString(spec.Type), strings.TrimSpace(spec.Comment.Text()), meaning})
		}
	}
	return tags
}

func TestPrivateTagsKeepTheirNumbers(t *testing.T) {
	found := map[string]uint32{}
	for _, tag := range privateTags(t) {
		found[tag.name] = tag.number
	}
	if diff := cmp.Diff(releasedTags, found); diff != "" {
		t.Errorf("%s differs from releasedTags (-released +code):\n%s", tagsFile, diff)
	}
}

// Outside package tagged, no literal becomes a tag's type, and no private number is named like a tag. The broker
// passes no such number to kmsg.Tags.Set.
func TestTheTableHasEveryPrivateTag(t *testing.T) {
	for _, pkg := range load(t, "seedlog/node/...", "seedlog/cmd/seedlog/...") {
		if pkg.PkgPath == "seedlog/node/tagged" {
			continue
		}
		for _, object := range pkg.TypesInfo.Defs {
			c, ok := object.(*types.Const)
			if ok && tagName.MatchString(c.Name()) && isPrivateNumber(c.Val()) {
				t.Errorf("%s: declare %s in %s", pkg.Fset.Position(c.Pos()), c.Name(), tagsFile)
			}
		}
		for expr, value := range pkg.TypesInfo.Types {
			stray := false
			switch expr := expr.(type) {
			case *ast.BasicLit:
				stray = tagType.MatchString(value.Type.String())
			case *ast.CallExpr:
				inBroker := matches("seedlog/node/...", pkg.PkgPath)
				stray = inBroker && setsTag(pkg.TypesInfo, expr) && isPrivateNumber(pkg.TypesInfo.Types[expr.Args[0]].Value)
			}
			if stray {
				t.Errorf("%s: use a field of %s", pkg.Fset.Position(expr.Pos()), tagsFile)
			}
		}
	}
}

func isPrivateNumber(v constant.Value) bool {
	return v != nil && v.Kind() == constant.Int && constant.Compare(v, token.GEQ, constant.MakeInt64(firstPrivateTag))
}

func setsTag(info *types.Info, call *ast.CallExpr) bool {
	selector, ok := call.Fun.(*ast.SelectorExpr)
	if !ok {
		return false
	}
	method, ok := info.Uses[selector.Sel].(*types.Func)
	return ok && strings.HasSuffix(method.FullName(), "/kmsg.Tags).Set")
}

// expandCarriers turns "A/B request, C" into "A request", "B request" and "C".
func expandCarriers(list string) (carriers []string) {
	for item := range strings.SplitSeq(list, ", ") {
		choice := regexp.MustCompile(`\S+/\S+`).FindString(item)
		if choice == "" {
			carriers = append(carriers, item)
			continue
		}
		for word := range strings.SplitSeq(choice, "/") {
			carriers = append(carriers, expandCarriers(strings.Replace(item, choice, word, 1))...)
		}
	}
	return carriers
}

func tagCollisions(tags []privateTag) (problems []string) {
	owners := map[string]string{}
	for _, tag := range tags {
		for _, carrier := range expandCarriers(tag.carriers) {
			key := fmt.Sprintf("tag %d of %s", tag.number, carrier)
			if owner, taken := owners[key]; taken {
				problems = append(problems, fmt.Sprintf("%s is both %s and %s", key, owner, tag.name))
			}
			owners[key] = tag.name
		}
	}
	return problems
}

func TestPrivateTagsDoNotCollide(t *testing.T) {
	tags := privateTags(t)
	for _, problem := range tagCollisions(tags) {
		t.Error(problem)
	}
	added := append(tags, privateTag{number: 10030, name: "New", carriers: "Produce request, Metadata/Fetch response"})
	if want := "tag 10030 of Fetch response is both QuorumProcess and New"; !slices.Contains(tagCollisions(added), want) {
		t.Errorf("not reported: %s", want)
	}
}

func TestTagsPageIsCurrent(t *testing.T) {
	introduction, stored, found := strings.Cut(readFile(t, tagsPage), tagsHeader)
	if !found {
		t.Fatalf("%s must end with a table that has the header\n%s", tagsPage, tagsHeader)
	}
	var table strings.Builder
	for _, tag := range privateTags(t) {
		carriers, meaning := strings.Join(expandCarriers(tag.carriers), ", "), strings.ToUpper(tag.meaning[:1])+tag.meaning[1:]
		fmt.Fprintf(&table, "| %d | %s | `%s` | %s | %s |\n", tag.number, carriers, tag.name, tag.kind, meaning)
	}
	if *update {
		if err := os.WriteFile(tagsPage, []byte(introduction+tagsHeader+table.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if stored != table.String() {
		t.Errorf("%s differs from %s; run go test ./cmd/internal/repocheck -run TagsPage -update", tagsPage, tagsFile)
	}
}

// releasedTags pins the number of each field in package tagged. Other releases and stored records depend on these
// numbers, so a line may be added here but never changed.
var releasedTags = map[string]uint32{
	"ChecksStart": 10000, "HandOver": 10000, "Damage": 10000, "DirFull": 10000, "ShareStamp": 10000,
	"Remote": 10001, "StoreProblem": 10001, "KeepShareState": 10001,
	"Impairment": 10002, "StreamsUsed": 10003, "StoreUsed": 10004, "HandOverReport": 10005, "LogHistories": 10010, "MetadataEnd": 10010,
	"AwaitsLastLeaders": 10006, "UnfitReplicas": 10007, "MetLeaders": 10008, "LastLeaderWait": 10009, "ShortenedLogs": 10011,
	"MarkerAttempt": 10020, "ProducerState": 10021, "ProducerList": 10022, "ProducerExcerpt": 10023, "OpenOnly": 10024,
	"QuorumProcess": 10030, "CatchingUp": 10031, "Pipelining": 10032, "UnsettledOutage": 10033,
	"OwnReport": 10040, "AllReports": 10041, "SetAside": 10042, "CleanupPauses": 10043, "Clients": 10044, "AuthorizerSettings": 10047,
	"GapStarts": 10051, "Losses": 10052, "AsksGaps": 10053, "LastGap": 10053,
	"Removals": 10050, "WritableMoves": 10050, "MirrorCommand": 10070, "MirrorChanges": 10071, "MirrorQuery": 10072,
	"BackupMessage": 10080, "OwnBackup": 10081, "ReadsLayers": 10085, "AwaitBackup": 10086, "SharePause": 10095, "Identity": 10100,
	"AtLeastDefaults": 10110, "BrokerFactor": 10111, "BrokerMinISR": 10112, "Predecessor": 0x5eed, "LogReports": 0x5eed, "QuorumGeneration": 0x5eed,

	"StoredAdvanced": 10000, "StoredStamp": 10001, "StoredRemovals": 10050, "StoredUncleanEpoch": 10051,
	"StoredHandOver": 10052, "StoredTakeoverEpoch": 10053, "StoredBumpedBy": 10060, "StoredMirrored": 10070,
}
