package tlsconfig

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"strings"
	"testing"

	"seedlog/cmd/internal/security/testca"
	"seedlog/node/config"
)

func settings(t *testing.T, keys, trust string, more ...string) config.Security {
	props := map[string]string{"ssl.keystore.key": keys, "ssl.truststore.certificates": trust}
	for i := 0; i < len(more); i += 2 {
		props[more[i]] = more[i+1]
	}
	s, err := config.ClientSecurity(props)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func load(t *testing.T, keys, trust string, more ...string) *Config {
	c, err := Load(settings(t, keys, trust, more...), nil)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestClientVerifiesChainAndHost(t *testing.T) {
	ca := testca.New()
	for name, c := range map[string]struct {
		keys, addr, algorithm string
		ok                    bool
	}{
		"DNS name":              {ca.KeyStore("x", "b1"), "b1:1", "https", true},
		"IP address":            {ca.KeyStore("x", "::1"), "[::1]:1", "https", true},
		"common name":           {ca.KeyStore("b1"), "b1:1", "https", true},
		"common name, with SAN": {ca.KeyStore("b1", "b2"), "b1:1", "https", false},
		"other host":            {ca.KeyStore("b2"), "b1:1", "https", false},
		"host not verified":     {ca.KeyStore("b2"), "b1:1", "", true},
		"other CA":              {testca.New().KeyStore("b1", "b1"), "b1:1", "", false},
	} {
		cfg := load(t, c.keys, ca.TrustStore(), "ssl.endpoint.identification.algorithm", c.algorithm).ForServer(c.addr)
		err := cfg.VerifyConnection(tls.ConnectionState{PeerCertificates: []*x509.Certificate{cfg.Certificates[0].Leaf}})
		if (err == nil) != c.ok {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestReloadKeepsIdentityAndTrust(t *testing.T) {
	ca, other := testca.New(), testca.New()
	keys, trust := ca.KeyStore("b1", "b1"), ca.TrustStore()
	old := load(t, keys, trust)
	if same, _ := Load(settings(t, keys, trust), old); same != old {
		t.Error("unchanged stores are loaded again")
	}
	for i, c := range []struct {
		next config.Security
		want string
	}{
		{settings(t, ca.KeyStore("b1", "b1", "more"), trust), "<nil>"},
		{settings(t, other.KeyStore("b1", "b1"), trust+other.TrustStore()), "<nil>"},
		{settings(t, ca.KeyStore("b2", "b2"), trust, "ssl.allow.dn.changes", "true", "ssl.allow.san.changes", "true"), "<nil>"},
		{settings(t, ca.KeyStore("b2", "b1"), trust), "ssl.allow.dn.changes"},
		{settings(t, ca.KeyStore("b1", "b2"), trust), "ssl.allow.san.changes"},
		{settings(t, other.KeyStore("b1", "b1"), trust), "own certificate"},
		{settings(t, "", trust), "key store cannot be removed"},
		{settings(t, keys, ""), "trust store cannot be removed"},
		{settings(t, keys, trust, "ssl.enabled.protocols", "TLSv1.1"), "ssl.enabled.protocols"},
	} {
		if _, err := Load(c.next, old); !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("case %d: got %v, want %s", i, err, c.want)
		}
	}
}

func TestCipherSuitesLimitVersions(t *testing.T) {
	for suite, want := range map[string]uint16{"TLS_AES_256_GCM_SHA384": tls.VersionTLS13, "TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384": tls.VersionTLS12} {
		if c := load(t, "", "", "ssl.cipher.suites", suite).tls; c.MinVersion != want || c.MaxVersion != want {
			t.Errorf("%s: versions %x to %x", suite, c.MinVersion, c.MaxVersion)
		}
	}
}
