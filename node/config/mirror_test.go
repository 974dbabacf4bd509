package config

import (
	"maps"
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
	s := c.MirrorSources()[0]
	if s.Bootstrap[0] != "h:1" || s.Protocol != SSL || s.Security["ssl.keystore.location"] != "" || s.Security["ssl.truststore.password"] != "own" {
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

func TestReloadTakesOnlyValidCredentialsForTheSameSource(t *testing.T) {
	const prefix = "mirror.source.a."
	props := func(name, value string) map[string]string {
		p := map[string]string{prefix + "bootstrap.servers": "h:1,h:2", prefix + "security.protocol": "SSL", prefix + "ssl.truststore.password": "s3cret"}
		p[prefix+name] = value
		return p
	}
	c, _, err := Parse(props("num.fetchers", "7"))
	if err != nil {
		t.Fatal(err)
	}
	s := c.MirrorSources()[0]
	if got, err := s.ReloadSecurity(props("bootstrap.servers", "h:2,h:3")); err != nil || !maps.Equal(got, s.Security) {
		t.Errorf("settings other than credentials changed the result: %v", err)
	}
	if got, err := s.ReloadSecurity(props("ssl.truststore.password", "new")); err != nil || got["ssl.truststore.password"] != "new" {
		t.Errorf("the password has not changed: %v", err)
	}
	for _, c := range [][3]string{
		{"bootstrap.servers", "other:1", "needs a restart"},
		{"security.protocol", "SASL_SSL", "needs a restart"},
		{"security.protocol", "PLAINTEXT", "no effect"},
		{"security.protocol", "SS", "Invalid value"},
		{"ssl.truststore.type", "JKS" + prefix + "ssl.truststore.password=s3cret", "contains another setting"},
	} {
		if _, err := s.ReloadSecurity(props(c[0], c[1])); err == nil || !strings.Contains(err.Error(), c[2]) || strings.Contains(err.Error(), "s3cret") {
			t.Errorf("%s=%s: got %v, want %q", c[0], c[1], err, c[2])
		}
	}
}
