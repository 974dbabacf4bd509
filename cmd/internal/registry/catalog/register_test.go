package catalog

import (
	"encoding/base64"
	"fmt"
	"strings"
	"testing"

	"github.com/bufbuild/protocompile"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"

	"seedlog/cmd/internal/registry/schema"
)

// pipeline returns a catalog in which the subject "s" has these versions.
func pipeline(t *testing.T, definitions ...Definition) *Catalog {
	t.Helper()
	c := New()
	for _, d := range definitions {
		register(t, c, d, false)
	}
	return c
}

func register(t *testing.T, c *Catalog, d Definition, normalize bool) Version {
	t.Helper()
	v, records, err := c.Register("s", Registration{Definition: d}, normalize)
	commit(t, c, records, err)
	return v
}

func configure(t *testing.T, c *Catalog, subject, option string, value any) {
	t.Helper()
	_, records, err := c.SetConfig(subject, Options{option: encode(value)})
	commit(t, c, records, err)
}

// generated returns what the serializers of Python, JavaScript and .NET send for a file.
func generated(t *testing.T, file Definition) Definition {
	resolver := &protocompile.SourceResolver{Accessor: protocompile.SourceAccessorFromMap(map[string]string{"o.proto": file.Text})}
	files, err := (&protocompile.Compiler{Resolver: resolver}).Compile(t.Context(), "o.proto")
	if err != nil {
		t.Fatal(err)
	}
	data, err := proto.Marshal(protodesc.ToFileDescriptorProto(files[0]))
	if err != nil {
		t.Fatal(err)
	}
	return Definition{Type: schema.Protobuf, Text: base64.StdEncoding.EncodeToString(data)}
}

func avro(name, fields string) Definition {
	return Definition{Text: fmt.Sprintf(`{"type":"record","name":%q,"fields":[%s]}`, name, fields)}
}

func TestAProducerOfAnEarlierFileFindsItsVersion(t *testing.T) {
	for _, body := range []string{
		"string id = 1; Line line = 2; message Line {}",
		"oneof o { O x = 3; } string id = 1; optional O n = 2;",
		"message A {} message B {} map<string, A> z = 2; map<string, B> a = 1;",
	} {
		for _, added := range []string{"message Note {}", "string note = 9;"} {
			for _, normalize := range []bool{false, true} {
				c := pipeline(t, protobuf(body), protobuf(body+added))
				if v := register(t, c, generated(t, protobuf(body)), normalize); v.ID != 1 || c.Size().Versions != 2 {
					t.Errorf("%s, then %s, normalize=%t: got the ID %d, and %+v", body, added, normalize, v.ID, c.Size())
				}
			}
		}
	}
}

func TestANormalizingProducerFindsAnUnsortedVersion(t *testing.T) {
	object := func(members string) Definition { return Definition{Type: schema.JSON, Text: "{" + members + "}"} }
	for _, versions := range [][]Definition{
		{protobuf("O b = 2; O a = 1;"), protobuf("O b = 2; O a = 1; O c = 3;")},
		{object(`"type":"string","maxLength":1`), object(`"type":"string","maxLength":2`)},
	} {
		if v := register(t, pipeline(t, versions...), versions[0], true); v.Number != 1 {
			t.Errorf("%s gives version %d", versions[0].Text, v.Number)
		}
	}
}

func TestAProducerFindsAnEarlierVersionThatAPipelineHasNormalized(t *testing.T) {
	object := func(members string) Definition { return Definition{Type: schema.JSON, Text: "{" + members + "}"} }
	for _, versions := range [][]Definition{
		{protobuf("O b = 2; O a = 1;"), protobuf("O b = 2; O a = 1; O c = 3;")},
		{object(`"type":"string","maxLength":1`), object(`"type":"string","maxLength":2`)},
	} {
		c := New()
		for _, d := range versions {
			register(t, c, d, true)
		}

		if v := register(t, c, versions[0], false); v.Number != 1 || c.Size().Versions != 2 {
			t.Errorf("%s gives version %d", versions[0].Text, v.Number)
		}
		if v := register(t, c, versions[1], false); v.Number != 3 { // as in Confluent's registry, because it hides nothing
			t.Errorf("%s gives version %d", versions[1].Text, v.Number)
		}
	}
}

const nestedAfterMap = "map<string, string> tags = 1; message Line {}"

func TestAProducerWithOtherIndexesGetsItsOwnIDButIsNotTheLatest(t *testing.T) {
	c := pipeline(t, protobuf(nestedAfterMap), protobuf(nestedAfterMap+"message Note {}"))
	producer := generated(t, protobuf(nestedAfterMap))
	if problems, err := c.Check("s", AllVersions, producer, false); len(problems) > 0 || err != nil {
		t.Errorf("the check gives %v, %v", problems, err)
	}

	for range 2 {
		v := register(t, c, producer, false)
		if v.ID != 3 || strings.Index(v.Text, "message Line") < strings.Index(v.Text, "message TagsEntry") {
			t.Errorf("the producer gets %+v", v)
		}
		if latest, _ := c.Version("s", Latest, false); latest.ID != 2 || latest.Number != 4 {
			t.Errorf("the latest version is %+v", latest)
		}
	}
}

// A serializer registers each import under its path, whereas a pipeline may choose other subjects.
func TestAProducerWithCopiesOfTheImportsIsNotTheLatest(t *testing.T) {
	// order registers the imports in subjects with a prefix. It returns a file that imports money.proto, which imports unit.proto.
	order := func(c *Catalog, prefix, unit, added string) Definition {
		d := Definition{Type: schema.Protobuf}
		for _, file := range [][2]string{
			{"unit.proto", "message Unit {" + unit + "}"},
			{"money.proto", `import "unit.proto"; message Money { Unit unit = 1; }`},
		} {
			d.Text = `syntax = "proto3"; ` + file[1]
			v, records, err := c.Register(prefix+file[0], Registration{Definition: d}, false)
			commit(t, c, records, err)
			d.References = []Reference{{Name: file[0], Subject: v.Subject, Version: v.Number}}
		}
		d.Text = `syntax = "proto3"; import "money.proto"; message O { Money price = 1; }` + added
		return d
	}

	const declaredEntry = "repeated TagsEntry tags = 1; message TagsEntry { option map_entry = true; string key = 1; string value = 2; } message Line {}"
	for _, producer := range []struct {
		prefix, unit string
		refused      bool
	}{
		{prefix: "copy-", unit: nestedAfterMap},
		{unit: declaredEntry},
		{prefix: "copy-", unit: nestedAfterMap + "int32 more = 2;", refused: true}, // a new schema, which lacks Note
	} {
		c := New()
		register(t, c, order(c, "", nestedAfterMap, ""), false)
		second := register(t, c, order(c, "", nestedAfterMap, "message Note {}"), false)

		d := order(c, producer.prefix, producer.unit, "")
		if producer.refused {
			if _, _, err := c.Register("s", Registration{Definition: d}, false); err == nil {
				t.Errorf("%+v is not compared with the last version", producer)
			}
			continue
		}

		for range 2 {
			if v := register(t, c, d, false); v.Number != 3 || v.References[0] != d.References[0] {
				t.Errorf("%+v gets %+v", producer, v)
			}
			if latest, _ := c.Version("s", Latest, false); latest.ID != second.ID || latest.Number != 4 {
				t.Errorf("after %+v, the latest version is %+v", producer, latest)
			}
		}
	}
}

func TestOtherIndexesAreFoundOnlyWithTheOption(t *testing.T) {
	for _, scope := range []string{"", "s"} {
		c, producer := pipeline(t, protobuf(nestedAfterMap)), generated(t, protobuf(nestedAfterMap))
		configure(t, c, "s", "compatibility", "FULL")
		if _, err := c.LookUp("s", producer, false, false); err == nil || !strings.Contains(err.Error(), `"topLevelMessagesOnly":true`) {
			t.Errorf("by default, got %v", err)
		}

		configure(t, c, scope, "topLevelMessagesOnly", true)
		if v, err := c.LookUp("s", producer, false, false); v.ID != 1 || register(t, c, producer, false).ID != 1 {
			t.Errorf("with the option in %q, got %+v, %v", scope, v, err)
		}

		moved := Definition{Type: schema.Protobuf, Text: strings.Replace(protobuf(nestedAfterMap).Text, "message O", "message P {} message O", 1)}
		if _, err := c.LookUp("s", generated(t, moved), false, false); err == nil {
			t.Error("a top-level message may have another index")
		}
	}
}

func TestAProducerNeedNotKnowTheMetadataOfItsVersion(t *testing.T) {
	first, second := Definition{Text: `"int"`}, Definition{Text: `"long"`}
	producer := first
	first.Metadata, second.Metadata = []byte(`{"properties":{"commit":"a"}}`), []byte(`{"properties":{"commit":"b"}}`)

	c := pipeline(t, first, second)
	if v, err := c.LookUp("s", producer, false, false); v.ID != 1 || register(t, c, producer, false).ID != 1 {
		t.Errorf("got %+v, %v", v, err)
	}

	// An override, such as a rule that encrypts, must not be avoided this way.
	configure(t, c, "s", "overrideMetadata", map[string]any{"properties": map[string]string{"x": "y"}})
	if v, _, err := c.Register("s", Registration{Definition: producer}, false); err == nil {
		t.Errorf("with an override, got %+v", v)
	}
}

func TestADroppedDefaultIsRestoredOnlyAtTheEndOfASubject(t *testing.T) {
	const field = `{"name":"a","type":["null","string"]`
	dropped, sent := avro("R", field+"}"), avro("R", field+`,"default":"x"}`)
	if v := register(t, pipeline(t, dropped), sent, true); v.Number != 2 || !strings.Contains(v.Text, `"default":"x"`) {
		t.Errorf("after the last version, got %+v", v)
	}

	later := avro("R", field+`},{"name":"b","type":"int","default":0}`)
	if v := register(t, pipeline(t, dropped, later), sent, true); v.Number != 1 {
		t.Errorf("after an earlier version, got %+v", v)
	}

	c := pipeline(t, dropped)
	records, err := c.SetMode("s", ReadOnly, false)
	commit(t, c, records, err)
	if v := register(t, c, sent, true); v.Number != 1 {
		t.Errorf("in read-only mode, got %+v", v)
	}
}

func TestSafeChangesAreAccepted(t *testing.T) {
	for _, versions := range [][]Definition{
		{protobuf("oneof o { int32 a = 1; int32 b = 2; }"), protobuf("oneof o { int32 a = 1; } int32 b = 2;")},
		{{Type: schema.JSON, Text: `{"const":"a","pattern":"(?P<x>a)"}`}, {Type: schema.JSON, Text: `{"enum":["a","b"]}`}},
		{{Type: schema.JSON, Text: `{"const":"a"}`}, {Type: schema.JSON, Text: `{"enum":["a","b"]}`}},
	} {
		if size := pipeline(t, versions...).Size(); size.Versions != 2 {
			t.Errorf("%s gives %+v", versions[1].Text, size)
		}
	}
}

func TestNormalizingAcceptsTheNamesAndDefaultsOfConnectors(t *testing.T) {
	connector := avro("db-1.Größe", `{"name":"a","type":"string","default":null}`)
	register(t, New(), connector, true)

	strict := New()
	configure(t, strict, "", "validateNames", true)
	if _, _, err := strict.Register("s", Registration{Definition: connector}, true); err == nil {
		t.Error("validateNames has no effect")
	}

	if _, _, err := pipeline(t, avro("db-1.Größe", "")).Register("s", Registration{Definition: connector}, true); err == nil {
		t.Error("a reader may depend on an invalid default")
	}
}

func TestUnknownFieldsOfAContractAreKept(t *testing.T) {
	c := pipeline(t, Definition{
		Text:     `"int"`,
		Metadata: []byte(`{"owner":{"team":"shop"}}`),
		RuleSet:  []byte(`{"domainRules":[{"name":"a check","type":"CEL","order":1}],"note":"n"}`),
	})
	v := register(t, c, Definition{Text: `"long"`}, false)
	const rules = `{"domainRules":[{"name":"a check","kind":"TRANSFORM","mode":"WRITEREAD","type":"CEL","disabled":false,"order":1}],"note":"n"}`
	if string(v.Metadata) != `{"owner":{"team":"shop"}}` || string(v.RuleSet) != rules {
		t.Errorf("got %s and %s", v.Metadata, v.RuleSet)
	}
}

func TestOneTextOfTwoTypesHasTwoGUIDs(t *testing.T) {
	const text = `{"type":"string","title":"t"}`
	c := pipeline(t, Definition{Text: text})
	v, records, err := c.Register("j", Registration{Definition: Definition{Type: schema.JSON, Text: text}}, false)
	commit(t, c, records, err)

	first, _ := c.Version("s", 1, false)
	for _, version := range []Version{first, v} {
		if id, err := c.IDOf(version.GUID().String()); id != version.ID {
			t.Errorf("the GUID of the ID %d names %d (%v)", version.ID, id, err)
		}
	}
}
