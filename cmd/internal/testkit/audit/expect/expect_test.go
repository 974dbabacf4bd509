package expect

import (
	"encoding/json"
	"strings"
	"testing"

	"seedlog/storage/record"
)

func TestAnExpectationKeepsItsTextThroughJSON(t *testing.T) {
	for _, text := range []string{"a:b", "a:ordered", "a:b,b.DLT", `a@json=x\.y.@id:b@header=h\:1\,2,c@value,d:ordered`} {
		e, err := Parse(text, true)
		data, _ := json.Marshal(e)
		var back Expectation
		if err != nil || json.Unmarshal(data, &back) != nil || back.String() != text || !back.ExactlyOnce {
			t.Errorf("%s became %v, with the error %v", text, back, err)
		}
	}
}

func TestAnInvalidTextIsExplained(t *testing.T) {
	for text, want := range map[string]string{
		"a": "no output", "a:": "valid topic", "a:b,": "valid topic", "a:b,a": "two topics", "a:b,b": "twice", "a,b:c": "several inputs",
		"a:b:c": "commas", "a@:b": "no ID", "a@id:b": "not an ID", "a@key=x:b": "not an ID", "a:b@header": "empty name",
		"a@json=x..y:b": "empty name", `a:b@json=x\`: "backslash", "a:b:ordered": "add @value",
	} {
		if e, err := Parse(text, false); err == nil || !strings.Contains(err.Error(), want) || e.Check() == nil {
			t.Errorf("%s gives the error %v, want %q", text, err, want)
		}
	}
}

func TestSelectorsFindTheID(t *testing.T) {
	for _, c := range []struct {
		selector    Selector
		value, want string
		lack        error
	}{
		{"header=h", "", "last", nil},
		{"header=H", "", "", errAbsent},
		{"key-json=k", "", "true", nil},
		{`json=a.1.b\.c`, `{"a": [0, {"b.c": "\u00e9"}]}`, "é", nil},
		{"json=id", `{"id": 18446744073709551617}`, "18446744073709551617", nil},
		{"json=id", `{"id": 100.00}`, "100", nil},
		{"json=id", `{"id": 1.2E+3}`, "1200", nil},
		{"json=id", `{"id": -25e-3}`, "-0.025", nil},
		{"json=id", `{"id": -0.0}`, "0", nil},
		{"json=id", `{"id": 1e999999999}`, "1e999999999", nil},
		{"json=id", `{"id": "007"}`, "007", nil},
		{"json=id", "\x00\x00\x00\x00{" + `{"id": 7}`, "7", nil},
		{"json=id", "\x010123456789abcdef" + `{"id": 7}`, "7", nil},
		{"json=id", "\x00\x00\x00\x00\x01\x02a", "", errBinary},
		{"json=id", `{"id": 7} x`, "", errNotJSON},
		{"json=id", `{"id": null, "ID": 1}`, "", errAbsent},
		{"json=-1", `[1]`, "", errAbsent},
		{"json=id", `{"id": {}}`, "", errComposite},
	} {
		extract, _ := c.selector.compile()
		headers := []record.RecordHeader{{Key: "h", Value: []byte("first")}, {Key: "h", Value: []byte("last")}}
		got, lack := extract(&record.Record{Key: []byte(`{"k": true}`), Value: []byte(c.value), Headers: headers})
		if string(got) != c.want || lack != c.lack {
			t.Errorf("%s of %q is %q, %v; want %q, %v", c.selector, c.value, got, lack, c.want, c.lack)
		}
	}
}

// The input is 1234 with one key. A bar begins the next partition of the output.
func TestOrderAllowsReplaysAndDeadLetters(t *testing.T) {
	each := func(text string, visit func(int32, *record.Record)) {
		for partition, values := range strings.Split(text, "|") {
			for offset, value := range []byte(values) {
				visit(int32(partition), &record.Record{Offset: int64(offset), Key: []byte("k"), Value: []byte{value}})
			}
		}
	}
	for _, c := range []struct {
		output, letters string
		want            Placement
	}{
		{"1234", "", InOrder}, {"123234", "", InOrder}, {"13234", "", InOrder}, {"12342", "", InOrder}, {"134", "", InOrder},
		{"1324", "2", InOrder}, {"1324", "", Early}, {"1324324", "", InOrder}, {"314", "2", Early}, {"12|34", "", Scattered},
	} {
		e, _ := Parse("in@value:out,letters:ordered", false)
		tally, _ := NewTally(e)
		for topic, text := range []string{"1234", c.output, c.letters} {
			each(text, func(p int32, r *record.Record) { tally.Add(topic, p, r) })
		}
		order, got := NewOrder(tally), InOrder
		each(c.output, func(p int32, r *record.Record) {
			id, _, _ := tally.Identify(FirstOutput, r)
			order.AddOutput(id, p, r)
		})
		each("1234", func(p int32, r *record.Record) {
			id, _, _ := tally.Identify(Input, r)
			placement, _ := order.Place(id, p, r)
			got = max(got, placement)
		})
		if got != c.want || order.Pairs == 0 {
			t.Errorf("%+v: got %v after %d comparisons", c, got, order.Pairs)
		}
	}
}

// All records have one key, and each character is a value.
func TestALossAmongRecordsThatShareAnIDIsCounted(t *testing.T) {
	for _, c := range []struct {
		input, output string
		shortfall     int64
	}{
		{"1234", "xxxx", 0}, {"1234", "xxx", 1}, {"1234", "x", 3},
		{"11111", "xxxx", 1}, {"11111", "x", 0}, // the second service drops copies on purpose
	} {
		e, _ := Parse("in:out", false)
		tally, _ := NewTally(e)
		for topic, values := range []string{c.input, c.output} {
			for _, value := range []byte(values) {
				tally.Add(topic, 0, &record.Record{Key: []byte("k"), Value: []byte{value}})
			}
		}
		if got := tally.Shortfall(); got != c.shortfall {
			t.Errorf("%+v: the shortfall is %d", c, got)
		}
	}
}

func TestAPathLeadsIntoDecodedData(t *testing.T) {
	e, _ := Parse("in@json=id:out", false)
	tally, _ := NewTally(e)
	tally.Decoder = func(topic string, _ *record.Record, isKey bool) []byte {
		if isKey {
			return nil
		}
		return []byte(`{"id": "of ` + topic + `"}`)
	}
	if _, text, lack := tally.Identify(FirstOutput, &record.Record{Value: []byte("\x00\x00\x00\x00\x01\x02a")}); string(text) != "of out" {
		t.Errorf("the ID is %q, %v", text, lack)
	}
}
