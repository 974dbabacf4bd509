package schemacmd

import (
	"fmt"
	"strings"
	"testing"

	"seedlog/cmd/internal/registry/schema"
)

func TestFindDuplicates(t *testing.T) {
	// Each letter is the schema of a version. A finding has the version, those that it repeats and hides, and whether it is the latest.
	for history, want := range map[string]string{
		"abc":    "",
		"aabb":   "",
		"aba":    "3 1 2 true",
		"abac":   "3 1 2 false",
		"abab":   "",
		"abacac": "3 1 2 false",
		"abcab":  "4 1 3 false, 5 2 3 true",
	} {
		var versions []keyedVersion
		for i, key := range history {
			versions = append(versions, keyedVersion{summary{Version: i + 1}, string(key)})
		}

		var found []string
		for _, d := range findDuplicates(versions) {
			found = append(found, fmt.Sprint(d.Version, d.Repeats, d.Hides, d.Latest))
		}
		if got := strings.Join(found, ", "); got != want {
			t.Errorf("%s gives %q, want %q", history, got, want)
		}
	}
}

func TestAProducersCopyHasTheKeyOfItsFile(t *testing.T) {
	key := func(imported, body string) string {
		const head = `syntax = "proto3"; `
		key, err := spellingKey(schema.Protobuf, []schema.Source{
			{Name: "m.proto", Text: head + imported},
			{Text: head + `import "m.proto"; message O {` + body + "}"},
		})
		if err != nil {
			t.Fatal(err)
		}
		return key
	}

	file := key("message M { M m = 1; }", "M m = 2 [(pii) = true]; map<string, M> t = 1; message L {}")
	const copied = `.M m = 2 [json_name = "m"]; repeated .O.TEntry t = 1;
		message TEntry { option map_entry = true; string key = 1; .M value = 2; } message L {}`
	if key("message M { .M m = 1; }", copied) != file {
		t.Error("the copy has another key")
	}
	if key("message M { .M m = 1; }", copied+"string note = 3;") == file {
		t.Error("the key ignores a field")
	}
}
