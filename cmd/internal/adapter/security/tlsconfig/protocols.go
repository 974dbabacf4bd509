package tlsconfig

import (
	"crypto/tls"
	"errors"
	"fmt"
	"slices"

	"seedlog/net/tcp"
	"seedlog/node/config"
)

// protocolVersions maps Java's protocol names to TLS versions. Zero marks a protocol that Java disables by
// default.
var protocolVersions = map[string]uint16{
	"TLSv1.3": tls.VersionTLS13, "TLSv1.2": tls.VersionTLS12, "TLSv1.1": 0, "TLSv1": 0, "SSLv3": 0, "SSLv2Hello": 0,
}

var tls13Suites = []uint16{tls.TLS_AES_128_GCM_SHA256, tls.TLS_AES_256_GCM_SHA384, tls.TLS_CHACHA20_POLY1305_SHA256}

// selectProtocols enables each TLS version that ssl.enabled.protocols lists and for which a cipher suite is
// allowed.
func (c *Config) selectProtocols() error {
	protocols := config.SplitList(c.settings["ssl.enabled.protocols"])
	if len(protocols) == 0 {
		protocols = []string{"TLSv1.2", "TLSv1.3"}
	}
	suites := c.listedSuites()
	var versions []uint16
	for _, name := range protocols {
		version, known := protocolVersions[name]
		if !known {
			return fmt.Errorf("ssl.enabled.protocols has the unknown version %q: use TLSv1.2 or TLSv1.3", name)
		} else if version == 0 {
			c.warnf("ssl.enabled.protocols: %s is never used", name)
		}
		for _, suite := range suites {
			if slices.Contains(suite.SupportedVersions, version) && c.policy.AllowsVersion(name) && c.policy.AllowsSuite(suite.Name) {
				c.tls.CipherSuites = append(c.tls.CipherSuites, suite.ID)
				versions = append(versions, version)
			}
		}
	}
	if len(versions) == 0 {
		return errors.New(
			"ssl.enabled.protocols, ssl.cipher.suites and jdk.tls.disabledAlgorithms allow neither TLSv1.3 nor TLSv1.2 with a supported ECDHE cipher suite")
	}
	c.tls.MinVersion, c.tls.MaxVersion = slices.Min(versions), slices.Max(versions)
	hides := c.tls.MaxVersion == tls.VersionTLS13 && slices.ContainsFunc(tls13Suites, c.forbids)
	c.tls.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		if err := tcp.PaceHello(hello); err != nil || !hides {
			return nil, err
		}
		return c.hideForbiddenSuites(hello)
	}
	return nil
}

// listedSuites returns the suites in ssl.cipher.suites that crypto/tls supports, or all supported suites if
// the setting is empty.
func (c *Config) listedSuites() []*tls.CipherSuite {
	names := config.SplitList(c.settings["ssl.cipher.suites"])
	supported := tls.CipherSuites()
	if len(names) == 0 {
		return supported
	}
	var suites []*tls.CipherSuite
	for _, name := range names {
		if i := slices.IndexFunc(supported, func(s *tls.CipherSuite) bool { return s.Name == name }); i >= 0 {
			suites = append(suites, supported[i])
		} else {
			c.warnf("ssl.cipher.suites: %s is not supported and is never used", name)
		}
	}
	return suites
}

func (c *Config) forbids(suite uint16) bool { return !slices.Contains(c.tls.CipherSuites, suite) }

// hideForbiddenSuites applies ssl.cipher.suites to TLS 1.3, for which crypto/tls has no setting. It overwrites
// the forbidden entries of hello.CipherSuites. That works because crypto/tls chooses the suite from that
// slice, while the handshake's transcript hash covers the original message. This behavior is undocumented, so
// verifyClient checks the outcome.
func (c *Config) hideForbiddenSuites(hello *tls.ClientHelloInfo) (*tls.Config, error) {
	const nullSuite = 0 // a suite ID that crypto/tls never chooses
	// Restore the offered suites before the server replies. After a HelloRetryRequest, crypto/tls requires the
	// second ClientHello to match this one.
	if conn, ok := hello.Conn.(interface{ BeforeNextWrite(func()) }); ok {
		offered := slices.Clone(hello.CipherSuites)
		conn.BeforeNextWrite(func() { copy(hello.CipherSuites, offered) })
	}
	for i, suite := range hello.CipherSuites {
		if slices.Contains(tls13Suites, suite) && c.forbids(suite) {
			hello.CipherSuites[i] = nullSuite
		}
	}
	return nil, nil
}
