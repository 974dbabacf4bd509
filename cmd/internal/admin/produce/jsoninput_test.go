package produce

import (
	"strings"
	"testing"
)

func TestALineOfJSONGivesItsValueOrNamesItsFault(t *testing.T) {
	var parser jsonParser
	for _, c := range []struct{ line, value, fault string }{
		{line: `{"VALUE":"a\n"}`, value: "a\n"},
		{line: `{"value":{"base64":"aGVs\nbG8="}}`, value: "hello"},
		{line: `{"value":{"a": 1}}`, value: `{"a": 1}`},
		{line: `{"value":"a","_value":"b"}`, fault: `unknown field "_value"`},
		{line: `{"value":"a","headers":[{"key":1}]}`, fault: `"headers/0/key" has the wrong type`},
		{line: `[]`, fault: "no JSON object"},
		{line: `{"value":"a"} {}`, fault: "text follows"},
	} {
		r, err := parser.parse([]byte(c.line))
		if c.fault != "" && (err == nil || !strings.Contains(err.Error(), c.fault)) {
			t.Errorf("%s: got the error %v, want %s", c.line, err, c.fault)
		} else if c.fault == "" && (err != nil || string(r.Value) != c.value) {
			t.Errorf("%s: got %+v and the error %v, want %q", c.line, r, err, c.value)
		}
	}
}
