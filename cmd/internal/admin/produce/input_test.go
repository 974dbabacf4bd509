package produce

import (
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
)

func TestInput(t *testing.T) {
	const value, keyed = `%v\n`, `%k\t%v\n`
	fromJSON := inputFlags{layout: value, fromJSON: true}
	long := strings.Repeat("x", 200_000)
	for _, c := range []struct {
		flags      inputFlags
		text, want string
	}{
		{inputFlags{layout: value}, "", ""},
		{inputFlags{layout: value}, "a\n\nb", "null=a null= null=b"},
		{inputFlags{layout: value}, "a\r\n\xff\x00\r\n" + long, "null=a null=\xff\x00 null=" + long},
		{inputFlags{layout: value, keepCR: true}, "a\r\n", "null=a\r"},
		{inputFlags{layout: keyed}, "a\t1\t2\r\n\n\t3\nb\t", "a=1\t2 =3 b="},
		{inputFlags{layout: keyed}, "a\t1\n\nlonely\nc\t3\n", "a=1 error@3"},
		{inputFlags{layout: keyed, ignoreError: true}, "lonely\nc\t3\n", "null=lonely c=3"},
		{inputFlags{layout: keyed, nullMarker: "NULL"}, "a\tNULL\nNULL\t1\n", "a=null null=1"},
		{inputFlags{layout: `%k\t%v\r\n`}, "a\t1\r\nb\t2", "a=1 b=2"},
		{inputFlags{layout: `%k::%v;`}, "a::1\n;b::;c;d::4", "a=1\n b= error@3"},
		{inputFlags{layout: `[%k] %v%%\n`}, "[a] 1%\n[b] 2%", "a=1 b=2"},
		{inputFlags{layout: `%v\x00`}, "a\n\x00b", "null=a\n null=b"},
		{inputFlags{layout: `%v\n\n`}, "a\nb\n\nc\n", "null=a\nb null=c"},
		{inputFlags{layout: `%k\n%v\n`}, "a\n1\nb\n2", "a=1 b=2"},
		{inputFlags{layout: `%k\n%v\n`}, "a\n1\nb\n", "a=1 error@2"},
		{inputFlags{layout: `%v{hex}\n`}, "61\r\nzz\n", "null=a error@2"},
		{inputFlags{layout: `%V %v\n`}, "3 a\nb\n1 c", "null=a\nb null=c"},
		{inputFlags{layout: `%v{json}\n`}, "{\n}\n[]", "null={} null=[]"},
		{inputFlags{layout: `%k\t%v{json}\n`}, "a\t{}\nlonely\nb\t{}\n", "a={} error@2"},
		{inputFlags{layout: keyed}, "\ufeffa\t1\r\n", "a=1"},
		{inputFlags{layout: value}, "\xff\xfea\x00\r\x00\n\x00\xe9\x00", "null=a null=é"},
		{inputFlags{layout: value}, "\xfe\xff\x00a\x00\n", "null=a"},
		{inputFlags{layout: value}, "\xef\xbb", "null=\xef\xbb"},
		{inputFlags{layout: value, keepBOM: true}, "\xff\xfea\n", "null=\xff\xfea"},
		{inputFlags{layout: `%v`}, "\xff\xfea", "null=\xff\xfea"},
		{fromJSON, `{"key":"","value":null}` + "\n\n" + `{"value":{"base64":"/w=="}}` + "\r\n" + `{"key":7,"value":{"a": 1}}`, "=null null=\xff 7={\"a\": 1}"},
		{fromJSON, `{"value":"a"}` + "\n" + `{"key":"b"}`, "null=a error@2"},
		{fromJSON, `{"id":1,"value":"a"}`, "error@1"},
		{fromJSON, `{"value":"a"} {"value":"b"}`, "error@1"},
		{fromJSON, `{"value":{"base64":"!"}}`, "error@1"},
		{fromJSON, `{"value":"` + "\xff" + `"}`, "error@1"},
		{fromJSON, `{"value":{"id":1},"valueSchema":{"id":3}}`, "error@1"},
		{inputFlags{layout: `%v`}, "a\nb\n", "null=a\nb\n"},
	} {
		for _, r := range []io.Reader{iotest.DataErrReader(strings.NewReader(c.text)), iotest.OneByteReader(strings.NewReader(c.text))} {
			in, err := newInput(r, c.flags, io.Discard)
			if err != nil {
				t.Fatal(err)
			}
			if got := strings.Join(readAll(in), " "); got != c.want {
				t.Errorf("%+v of %.50q: got %.50q, want %.50q", c.flags, c.text, got, c.want)
			}
		}
	}
}

func TestALayoutWithoutALineEndGetsAMessage(t *testing.T) {
	for _, c := range []struct {
		layout, text, want string
		warns              bool
	}{
		{`%k:%v`, "a:1\nb:2\n\nc:3\n", "error@1", false},
		{`%v\t%k`, "1\ta\r\n2\tb", "error@1", false},
		{`%k:%v`, "a:1", "a=1", false},
		{`%k:%v`, "a:1\n", "a=1\n", true},
		{`%k:%v`, "a:{\nb:2\n}", "a={\nb:2\n}", true},
		{`%k:%vn`, "a:1\nb:2", "a=1\nb:2", true}, // a shell has removed the backslash
		{`%k:%v{json}`, "a:{}\nb:{}", "a={} \nb={}", true},
		{`%v`, "a\nb", "null=a\nb", true},
		{`%v\r\n`, "a\nb\n", "error@1", false},
		{`%v\r\n`, "a\nb\r\nc", "null=a\nb null=c", false},
		{`%v{base64}`, "YWJj\nYWJj", "null=abcabc", true},
		{`%v`, "\x80\n\x81", "null=\x80\n\x81", false},
		{`%v\x00`, "a\nb\x00", "null=a\nb", false},
		{`%V %v`, "3 a\nb", "null=a\nb", false},
	} {
		var warnings strings.Builder
		in, err := newInput(strings.NewReader(c.text), inputFlags{layout: c.layout}, &warnings)
		if err != nil {
			t.Fatal(err)
		}
		if got := strings.Join(readAll(in), " "); got != c.want || strings.Contains(warnings.String(), `\n`) != c.warns {
			t.Errorf("%s of %q: got %q and the warnings %q, want %q", c.layout, c.text, got, &warnings, c.want)
		}
	}
}

func readAll(in *input) (out []string) {
	show := func(b []byte) string {
		if b == nil {
			return "null"
		}
		return string(b)
	}
	for {
		r, err := in.next()
		if err == io.EOF {
			return out
		}
		if err != nil {
			return append(out, fmt.Sprint("error@", in.number))
		}
		out = append(out, show(r.Key)+"="+show(r.Value))
	}
}

func TestAKeyAndAValueAreSplitAsTheParserSplitsThem(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	for range 2000 {
		var text []byte
		for range rng.IntN(12) {
			text = append(text, "a::-;\n"[rng.IntN(6)])
		}
		flags := inputFlags{layout: []string{`%k:%v\n`, `%k::%v\n`, `%k:-:%v\n`, `%k:%v;`}[rng.IntN(4)], nullMarker: "-", ignoreError: true}
		read := func(splits bool) (records []string) {
			in, err := newInput(bytes.NewReader(text), flags, io.Discard)
			if err != nil || len(in.separator) == 0 {
				t.Fatalf("%s has no separator: %v", flags.layout, err)
			}
			if !splits {
				in.separator = nil
			}
			for r, err := in.next(); err == nil; r, err = in.next() {
				records = append(records, fmt.Sprintf("%#v %#v", r.Key, r.Value))
			}
			return records
		}
		if got, want := read(true), read(false); !slices.Equal(got, want) {
			t.Fatalf("%q with %s: got %v, want %v", text, flags.layout, got, want)
		}
	}
}
