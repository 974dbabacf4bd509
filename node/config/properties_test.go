package config

import (
	"fmt"
	"maps"
	"strings"
	"testing"
	"unicode/utf16"
	"unicode/utf8"
)

func TestPropertiesAreReadAsInJava(t *testing.T) {
	for text, want := range map[string]map[string]string{
		"a=Gr\xfc\xdfe":             {"a": "Grüße"},
		"a=\\u00fc\\ud83d\\ude00":   {"a": "ü😀"},
		"# c \\\na=1":               {"a": "1"},
		"a=1\\\n#2":                 {"a": "1#2"},
		"\\\n#a=1\nb=2":             {"b": "2"},
		"a=1\\\n\nb=2\\":            {"a": "1", "b": "2"},
		"a=\\u00\\\r\n  41 \\\\\nb": {"a": "A \\", "b": ""},
		// Entry a is UTF-8 and entry b is ISO-8859-1. Java would read both as ISO-8859-1.
		"# \xfc\na=Grüße\nb=\xfc": {"a": "Grüße", "b": "ü"},
	} {
		if got, err := ParseProperties(text); err != nil || !maps.Equal(got, want) {
			t.Errorf("%q: got %q, %v, want %q", text, got, err, want)
		}
	}
}

func TestAPasswordKeepsSpacesOutsideASCII(t *testing.T) {
	c := mustParse(t, map[string]string{"ssl.key.password": " a\u00a0\t"})
	if got := c.ListenerSecurity("A")["ssl.key.password"]; got != "a\u00a0" {
		t.Errorf("got %q", got)
	}
}

func TestASecretInTheWrongSettingIsNotQuoted(t *testing.T) {
	for _, text := range []string{
		"ssl.client.auth=required\\\nssl.key.password=hunter2",
		"ssl.keystore.location=-----BEGIN PRIVATE KEY----- hunter2",
		"sasl.enabled.mechanisms=PLAIN\\\nsasl.jaas.config=M required password=hunter2;",
	} {
		props, _ := ParseProperties(text)
		if _, _, err := Parse(props); err == nil || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%q: %v", text, err)
		}
	}
}

// The expected values are those of KafkaConfig.maybeSensitive in Kafka 4.4.
func TestDescribeHidesWhatKafkaHides(t *testing.T) {
	want := map[string]bool{
		"super.users":                    true,
		"allow.everyone.if.no.acl.found": true,
		"ssl.key.password":               true,
		"ssl.keystore.location":          false,
		"authorizer.class.name":          false,

		"listener.name.a.super.users":                                  true,
		"listener.name.a.ssl.keystore.key":                             true,
		"listener.name.a.ssl.keystore.location":                        false,
		"listener.name.a.plain.sasl.jaas.config":                       true,
		"listener.name.a.plain.sasl.server.callback.handler.class":     false,
		"listener.name.a.oauthbearer.sasl.oauthbearer.expected.issuer": true,
	}
	props := map[string]string{"allow.everyone.if.no.acl.found": "true"}
	for name := range want {
		props[name] += ""
	}
	c := mustParse(t, props)
	for _, entries := range [][]Entry{c.DescribeBroker(), c.DescribeDynamic(props, SourceDynamicDefault)} {
		got := map[string]bool{}
		for _, e := range entries {
			if _, asked := want[e.Name]; asked {
				got[e.Name] = e.Sensitive
			}
		}
		if !maps.Equal(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
	}
}

func TestQuorumAddressesMayNameAListener(t *testing.T) {
	servers, err := parseServers("CONTROLLER://a:1, SASL_SSL://[::1]:2,b:3")
	if got := fmt.Sprint(servers); err != nil || got != "[a:1 [::1]:2 b:3]" {
		t.Errorf("got %s, %v", got, err)
	}
}

// Any text that is escaped as by Java's Properties.store parses back unchanged, both in a properties file and
// as a single value, such as that of an environment variable.
func FuzzPropertyValue(f *testing.F) {
	f.Add("a \\\n  b\\u00fc\xfc")
	f.Add(" #ü😀\r\n")
	f.Fuzz(func(t *testing.T, text string) {
		entries, _ := ScanProperties(text)
		value, _, _ := ParsePropertyValue(text)
		for _, p := range append(entries, Property{Value: value}) {
			if !utf8.ValidString(p.Name) || !utf8.ValidString(p.Value) {
				t.Errorf("%q gives invalid UTF-8: %+v", text, p)
			}
		}
		if !utf8.ValidString(text) || len(text) > MaxPropertiesBytes/16 {
			return
		}
		var escaped strings.Builder
		for _, unit := range utf16.Encode([]rune(text)) {
			fmt.Fprintf(&escaped, `\u%04x`, unit)
		}
		props, err := ParseProperties(escaped.String() + "=\\\n " + escaped.String())
		value, multiline, valueErr := ParsePropertyValue(escaped.String() + "\n")
		if err != nil || valueErr != nil || multiline || props[text] != text || value != text {
			t.Errorf("%q is read as %q and %q: %v, %v", text, props, value, err, valueErr)
		}
	})
}
