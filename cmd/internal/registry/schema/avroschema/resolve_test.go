package avroschema

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/avro"
	"pgregory.net/rapid"

	"seedlog/cmd/internal/registry/schema"
)

func TestPromotions(t *testing.T) {
	kinds := strings.Fields("null boolean int long float double bytes string")
	allowed := strings.Fields("int>long int>float int>double long>float long>double float>double string>bytes bytes>string")
	for _, writer := range kinds {
		for _, reader := range kinds {
			problems := mustParse(t, "'"+reader+"'").Problems(mustParse(t, "'"+writer+"'"))
			if want := reader == writer || slices.Contains(allowed, writer+">"+reader); want != (len(problems) == 0) {
				t.Errorf("%s as %s: %v", writer, reader, problems)
			}
		}
	}
}

func TestResolution(t *testing.T) {
	a, b := member("a", `'int'`), member("b", `'int'`)
	for _, c := range []struct{ reader, writer, want string }{
		{record("R", b, a), record("R", a, b), ""},
		{record("R", a), record("R", a, b), ""},
		{record("R", a, defaulted("b", `'int'`, `1`)), record("R", a), ""},
		{record("R", a, b), record("R", a), "/b: the reader's field has no default"},
		{record("R", member("b", `['null','int']`)), record("R"), "/b: the reader's field has no default"},
		{record("R", member("b", `'long','aliases':['a']`)), record("R", a), ""},
		{record("R", a), record("R", member("b", `'int','aliases':['a']`)), "/a: the reader's field has no default"},
		{record("x.R"), record("y.R"), ""},
		{record("R"), record("S"), "/: the reader's record R has another name"},
		{enum("x.E", `[],'aliases':['D']`), enum("x.D", `[]`), ""},
		{enum("x.E", `[],'aliases':['y.D']`), enum("y.D", `[]`), ""},
		{enum("x.E", `[],'aliases':['D']`), enum("y.D", `[]`), "/: the reader's enum x.E has another name"},
		{enum("E", `['B','A']`), enum("E", `['A']`), ""},
		{enum("E", `['A']`), enum("E", `['A','B'],'default':'A'`), "/: the reader's enum E has no default, and lacks the writer's symbol B"},
		{enum("E", `['A'],'default':'A'`), enum("E", `['A','B']`), ""},
		{fixed("F", 1), fixed("F", 2), "/: the reader's fixed F has 1 bytes, and the writer's has 2"},
		{`'bytes'`, fixed("F", 2), "/: the reader's bytes cannot read the writer's fixed F"},
		{array(`'long'`), array(`'int'`), ""},
		{array(`'int'`), mapOf(`'int'`), "/: the reader's array cannot"},
		{mapOf(record("R", a)), mapOf(record("R", member("a", `'long'`))), "/*/a: the reader's int cannot read the writer's long"},
		{`['null','long']`, `'int'`, ""},
		{`'long'`, `['int','long']`, ""},
		{`'int'`, `['null','int']`, "/: the reader's int cannot read the writer's null"},
		{`['string','null','int']`, `['null','bytes']`, ""},
		{`['null','int']`, `['null','string']`, "/: the reader's union has no type that can read the writer's string"},
		{`['null',` + record("R", a, b) + `]`, record("R", a), "/b: the reader's field has no default"},
		{`[` + record("x.R", b) + `,` + record("y.R", a) + `]`, record("y.R", a), ""},
		{linkedList, strings.Replace(linkedList, "long", "int", 1), ""},
		{strings.Replace(linkedList, "long", "int", 1), linkedList, "/value: the reader's int cannot"},
		{logicalOf("long", "timestamp-millis"), `'int'`, ""},
		{record("R", member("b", `'int','aliases':['a']`)), record("R", a, b), "/b: more than one"},
	} {
		got := mustParse(t, c.reader).Problems(mustParse(t, c.writer))
		if len(got) != min(1, len(c.want)) || (len(got) == 1 && !strings.HasPrefix(got[0].String(), c.want)) {
			t.Errorf("%s reading %s: got %v, want %q", c.reader, c.writer, got, c.want)
		}
	}
}

func TestUnsafeChangesAreRisks(t *testing.T) {
	for _, c := range []struct{ reader, writer, want string }{
		{decimalOf(5, 2), decimalOf(4, 2), ""},
		{logicalOf("long", "timestamp-millis"), `'long'`, ""},
		{decimalOf(4, 2), decimalOf(5, 2), "the precision 4"},
		{decimalOf(4, 2), decimalOf(4, 1), "the scale 2"},
		{`['null','string']`, decimalOf(4, 1), "decimal as string"},
		{logicalOf("long", "timestamp-micros"), logicalOf("long", "timestamp-millis"), "timestamp-millis as timestamp-micros"},
		{record("R", defaulted("a", `'string'`, `null`)), record("R"), "invalid default"},
		{`[` + record("x.R") + `,` + record("y.R", member("a", `'int'`)) + `]`, record("y.R"), "has no default"},
	} {
		reader, writer := mustParse(t, c.reader), mustParse(t, c.writer)
		if problems := reader.Problems(writer); len(problems) > 0 {
			t.Errorf("%s reading %s: %v", c.reader, c.writer, problems)
		}
		if got := reader.Risks(writer); len(got) != min(1, len(c.want)) || !strings.Contains(fmt.Sprint(got), c.want) {
			t.Errorf("%s reading %s: got %v, want %q", c.reader, c.writer, got, c.want)
		}
	}
}

// The library differs from Confluent in two rules, which the schemas avoid. It compares decimals, and it gives a union that
// starts with null the default null.
func TestALibraryGivesTheSameVerdicts(t *testing.T) {
	common := strings.NewReplacer("logicalType", "ignored", `'type':['null'`, `'default':null,'type':['null'`)
	rapid.Check(t, func(t *rapid.T) {
		text := (&sampler{T: t}).record(3).text
		for range 5 {
			reader, writer := common.Replace(edited(t, text, changes)), common.Replace(edited(t, text, changes))
			libraryReader, readerErr := avro.Parse(q(reader))
			libraryWriter, writerErr := avro.Parse(q(writer))
			if readerErr != nil || writerErr != nil {
				continue
			}
			err := avro.CheckCompatibility(libraryWriter, libraryReader)
			if problems := mustParse(t, reader).Problems(mustParse(t, writer)); (err == nil) != (len(problems) == 0) {
				t.Fatalf("%s reading %s: got %v, and the library %v", reader, writer, problems, err)
			}
		}
	})
}

func TestCyclesOfRecordsDoNotExhaustTheStack(t *testing.T) {
	cycle := func(n int) *parsed {
		return mustParse(t, "["+repeat(n, func(i int) string {
			return record(fmt.Sprintf("n%d.R", i), member("next", fmt.Sprintf("'n%d.R'", (i+1)%n)))
		})+"]")
	}
	if got := cycle(200).Problems(cycle(201)); len(got) != 1 || got[0].Reason != tooComplex {
		t.Error(got)
	}
}

func TestComparisonIsBounded(t *testing.T) {
	wide := record("R", repeat(100, func(i int) string { return member(fmt.Sprint("f", i), `'int'`) }))
	if got := mustParse(t, wide).Problems(mustParse(t, record("R"))); len(got) != schema.ProblemsMax {
		t.Errorf("%d problems", len(got))
	}
	union := func(namespace string) schema.Schema {
		return mustParse(t, "["+repeat(2000, func(i int) string { return record(fmt.Sprint(namespace, ".R", i)) })+"]")
	}
	if got := union("a").Problems(union("b")); len(got) != 1 || !strings.Contains(got[0].Reason, "too complex") {
		t.Error(got)
	}
}
