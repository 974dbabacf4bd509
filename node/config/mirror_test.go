package config

import (
	"slices"
	"strings"
	"testing"
)

func TestAMirrorSourceInheritsNoCredentialsAndHidesItsOwn(t *testing.T) {
	const secret = "mirror.source.a.ssl.truststore.password"
	c, _, err := Parse(map[string]string{
		"ssl.keystore.location": "broker.p12", "mirror.source.a.bootstrap.servers": "h:1", "mirror.source.a.security.protocol": "ssl", secret: "own",
	})
	if err != nil {
		t.Fatal(err)
	}
	c = c.WithDynamic(nil, map[string]string{"mirror.source.a.bootstrap.servers": "other:1"})
	if s := c.MirrorSources()[0]; s.Bootstrap[0] != "h:1" || s.Protocol != SSL || s.Security["ssl.keystore.location"] != "" || s.Security["ssl.truststore.password"] != "own" {
		t.Errorf("got %+v", s)
	}
	if !slices.ContainsFunc(c.DescribeBroker(), func(e Entry) bool { return e.Name == secret && e.Sensitive && e.ReadOnly }) {
		t.Errorf("%s is not described as sensitive and read-only", secret)
	}
}

func TestInvalidMirrorSourcesAreRefused(t *testing.T) {
	for _, c := range [][3]string{
		{"a.bootstrap.servers", "h", "host:port"},
		{"a.groups", "(", "missing closing"},
		{"a.ssl.truststore.location", "ca.pem", "security.protocol is PLAINTEXT"},
		{"b.client.id", "x", "b.bootstrap.servers is not set"},
		{"a b.bootstrap.servers", "h:1", "must consist of"},
	} {
		props := map[string]string{"mirror.source.a.bootstrap.servers": "h:1"}
		props[sourcePrefix+c[0]] = c[1]
		if _, _, err := Parse(props); err == nil || !strings.Contains(err.Error(), c[2]) {
			t.Errorf("%s=%s: got %v, want %q", c[0], c[1], err, c[2])
		}
	}
}
