package catalog

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"seedlog/cmd/internal/registry/schema"
	"seedlog/cmd/internal/testsize"
)

// inherited returns a catalog in which another registry or Seedlog 0.6.0 has written these versions of the subject "s".
func inherited(foreign bool, definitions ...Definition) *Catalog {
	c := New()
	for i, d := range definitions {
		c.put(Version{Subject: "s", Number: i + 1, ID: i + 1, Definition: d}, foreign)
	}
	return c
}

func commit(t rapid.TB, c *Catalog, records []Record, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range records {
		if err := c.Apply(r, Origin{}); err != nil {
			t.Fatal(err)
		}
	}
}

func protobuf(body string) Definition {
	return Definition{Type: schema.Protobuf, Text: `syntax = "proto3"; message O {` + body + "}"}
}

// drawSpelling returns one schema in a random order, with each map in its short form or with a declared entry type.
func drawSpelling(t *rapid.T) Definition {
	parts := []string{"message A { int32 a = 1; }", "message B { int32 b = 1; }"}
	for _, number := range []int{1, 2} {
		parts = append(parts, fmt.Sprintf(rapid.SampledFrom([]string{
			"map<bool, bool> m%d = %[1]d;",
			"repeated M%dEntry m%[1]d = %[1]d; message M%[1]dEntry { option map_entry = true; bool key = 1; bool value = 2; }",
		}).Draw(t, "map"), number))
	}
	return protobuf(strings.Join(rapid.Permutation(parts).Draw(t, "order"), " "))
}

var messageStatement = regexp.MustCompile(`message \w+`)

// Java's serializer and deserializer count the message statements of their texts. A normalizing serializer skips entry types.
func TestAnIDDecodesWhatItsProducerWrote(t *testing.T) {
	testsize.FullOnly(t)
	rapid.Check(t, func(t *rapid.T) {
		c := inherited(rapid.Bool().Draw(t, "foreign"), rapid.SliceOfN(rapid.Custom(drawSpelling), 0, 3).Draw(t, "stored")...)
		scope := rapid.SampledFrom([]string{"", "s"}).Draw(t, "scope")
		_, records, err := c.SetConfig(scope, Options{"normalize": encode(rapid.Bool().Draw(t, "config"))})
		commit(t, c, records, err)
		for range 4 {
			d, normalize := drawSpelling(t), rapid.Bool().Draw(t, "normalize")
			v, err := c.LookUp("s", d, normalize, false)
			if err != nil || rapid.Bool().Draw(t, "register") {
				v, records, err = c.Register("s", Registration{Definition: d}, normalize)
				commit(t, c, records, err)
			}
			written := messageStatement.FindAllString(d.Text, -1)[1:]
			written = slices.DeleteFunc(written, func(m string) bool { return normalize && strings.HasSuffix(m, "Entry") })
			served, _ := c.Schema(v.ID)
			read := messageStatement.FindAllString(served.Text, -1)[1:]
			for _, message := range []string{"message A", "message B"} {
				if slices.Index(written, message) != slices.Index(read, message) {
					t.Fatalf("a producer that counts %v gets the ID of %v", written, read)
				}
			}
		}
	})
}

func TestAnExactTextFindsItsOwnVersion(t *testing.T) {
	for _, spellings := range [][]Definition{
		{protobuf("int32 a = 1; int32 b = 2;"), protobuf("int32 b = 2; int32 a = 1;")},
		{{Text: `{"type":"int","a":1,"b":2}`}, {Text: `{"type":"int","b":2,"a":1}`}},
		{{Type: schema.JSON, Text: `{"minimum":1e-05}`}, {Type: schema.JSON, Text: `{"minimum":0.00001}`}},
	} {
		for i, d := range spellings {
			c := inherited(true, spellings...)
			found, _ := c.LookUp("s", d, false, false)
			if registered, _, err := c.Register("s", Registration{Definition: d}, false); found.ID != i+1 || registered.ID != i+1 {
				t.Errorf("%s is found as %d, and registered as %d (%v)", d.Text, found.ID, registered.ID, err)
			}
		}
	}
}

func TestApplicationsFindTheVersionsOfAnEarlierRelease(t *testing.T) {
	for _, c := range []struct{ stored, sent Definition }{
		{Definition{Text: `{"type":"int","a":1,"b":2}`}, Definition{Text: `{"type":"int","b":2,"a":1}`}},
		{Definition{Text: `"int"`, Metadata: []byte(`{"properties":{"b":"1","a":"2"}}`)}, Definition{Text: `"int"`}},
		{protobuf(".O next = 1;"), protobuf("O next = 1;")},
		{Definition{Type: schema.JSON, Text: `{"type":"number","minimum":1e-05}`}, Definition{Type: schema.JSON, Text: `{"type": "number", "minimum": 1e-05}`}},
	} {
		for _, normalize := range []bool{false, true} {
			v, records, err := inherited(false, c.stored, Definition{Text: `"null"`}).Register("s", Registration{Definition: c.sent}, normalize)
			if v.ID != 1 || v.Text != c.stored.Text || len(records) > 0 {
				t.Errorf("%s with normalize=%v gives %+v, %v", c.sent.Text, normalize, v, err)
			}
		}
	}
}

func TestAnotherSpellingPrefersItsOwnOrderOfFields(t *testing.T) {
	c := inherited(false, protobuf(".O a = 1; .O b = 2;"), protobuf(".O b = 2; .O a = 1;"))
	if v, err := c.LookUp("s", protobuf("O a = 1; O b = 2;"), false, false); v.Number != 1 {
		t.Errorf("got %+v, %v", v, err)
	}
}

func TestOnlyASinkFindsAGroupByJavasText(t *testing.T) {
	const descriptor = "CgdkZWZhdWx0EgZwZ3JvdXAiTQoBVBISCgRtYXJrGAEgASgJUgRtYXJrEhkKAWcYAiABKAoyCy5wZ3JvdXAuVC5HUgFnGhkKAUcSFAoFd3JvbmcYASABKAlSBXdyb25n"
	c := inherited(false, Definition{Type: schema.Protobuf, Text: descriptor})
	printed := Definition{Type: schema.Protobuf, Text: `package pgroup;

message T {
  optional string mark = 1 [json_name = "mark"];
  optional .pgroup.T.G g = 2 [json_name = "g"];

  message G {
    optional string wrong = 1 [json_name = "wrong"];
  }
}
`}
	for _, withDeleted := range []bool{false, true} {
		if _, err := c.LookUp("s", printed, false, withDeleted); (err == nil) != withDeleted {
			t.Errorf("deleted=%v gives %v", withDeleted, err)
		}
	}
}

func TestAMapIsCompatibleWithTheListThatKarapaceHasMadeOfIt(t *testing.T) {
	c := inherited(true, protobuf("repeated .O.TagsEntry tags = 1; message TagsEntry { string key = 1; string value = 2; }"))
	for value, want := range map[string]bool{"string": true, "double": false} {
		problems, err := c.Check("s", Latest, protobuf("map<string, "+value+"> tags = 1;"), false)
		if compatible := len(problems) == 0; err != nil || compatible != want {
			t.Errorf("a map of %s gives %v, %v", value, problems, err)
		}
	}
}

// The GUID is what Confluent's Java client 8.1.1 computes after merging these rules. Its community server drops rules.
func TestRulesAreInheritedAndMerged(t *testing.T) {
	c := New()
	own := []byte(
		`{"domainRules":[{"name":"a","type":"CEL","tags":["Z","A"],"params":{"y":"1","x":"2"},"expr":"e","disabled":true},{"name":"b","type":"OLD"}]}`,
	)
	_, records, err := c.Register("s", Registration{Definition: Definition{Text: `"int"`, RuleSet: own}}, false)
	commit(t, c, records, err)
	_, records, err = c.SetConfig("s", Options{
		"defaultRuleSet":  []byte(`{"migrationRules":[{"name":"m","type":"JSONATA","mode":"UPGRADE"}]}`),
		"overrideRuleSet": []byte(`{"domainRules":[{"name":"b","type":"NEW","kind":"CONDITION"}]}`),
	})
	commit(t, c, records, err)
	v, _, err := c.Register("s", Registration{Definition: Definition{Text: `"long"`}}, false)
	if v.GUID().String() != "fc0a1087-e87a-4fc8-e0e4-2609a54d9173" || !v.HasRule("CEL") || v.HasRule("OLD") {
		t.Errorf("got %v with %s, %v", v.GUID(), v.RuleSet, err)
	}
}

func TestLineEndsOfAProtoFile(t *testing.T) {
	const file = "syntax = \"proto3\";\nmessage A {}\n// it's B\nmessage B { // x = 1;\n  int32 b = 1;\n}\n"
	const cut = `syntax = "proto3"; message A {}`
	withCR := strings.ReplaceAll(file, "\n", "\r")
	mixed := strings.Replace(withCR, "\r", "\n", 1)
	const crInString = "syntax = \"proto3\";\noption go_package = \"a\r//b\";\n"
	for name, c := range map[string]struct {
		stored, given string
		id            int // 0 for a refusal
	}{
		"CR":                              {file, withCR, 1},
		"CR and a last LF":                {file, withCR + "\n", 1},
		"CR LF":                           {file, strings.ReplaceAll(file, "\n", "\r\n"), 1},
		"CR before more of a comment":     {file, strings.Replace(file, "it's", "it\ris", 1), 1},
		"CR in a string":                  {crInString, strings.ReplaceAll(crInString, "\n", "\r"), 1},
		"mixed":                           {file, mixed, 0},
		"a hidden label":                  {file, strings.Replace(file, "// x = 1;", "// x\r repeated", 1) + "message C {}", 0},
		"mixed and invalid":               {file, strings.Replace(withCR, "\r", "\n", 3), 0},
		"mixed and registered before":     {cut, mixed, 1},
		"registered without its end":      {cut, withCR, 2},
		"a stored text keeps its ID":      {withCR, withCR, 1},
		"a stored text keeps its meaning": {withCR, cut, 1},
	} {
		catalog := inherited(true, Definition{Type: schema.Protobuf, Text: c.stored})
		v, _, err := catalog.Register("s", Registration{Definition: Definition{Type: schema.Protobuf, Text: c.given}}, false)
		if v.ID != c.id || (err != nil && !strings.Contains(err.Error(), "carriage return")) {
			t.Errorf("%s: got the ID %d and %v, want %d", name, v.ID, err, c.id)
		}
	}
}

func TestAProtoFileWithOnlyCommentsGetsNoID(t *testing.T) {
	for _, text := range []string{"// to do\n", "/* to do */"} {
		catalog := inherited(true, Definition{Type: schema.Protobuf, Text: `syntax = "proto3"; message A {}`})
		if v, _, err := catalog.Register("other", Registration{Definition: Definition{Type: schema.Protobuf, Text: text}}, false); err == nil {
			t.Errorf("%q gets the ID %d, which the next schema would get too", text, v.ID)
		}
	}
}
