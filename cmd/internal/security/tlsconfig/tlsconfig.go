// Package tlsconfig turns Kafka's ssl.* settings into crypto/tls configurations.
package tlsconfig

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"maps"
	stdnet "net"
	"os"
	"slices"
	"strings"

	"seedlog/cmd/internal/security/keystore"
	"seedlog/net"
	"seedlog/net/tcp"
	"seedlog/node/config"
)

// maxStoreBytes bounds a store file. The JDK's cacerts has about 200 KB.
const maxStoreBytes = 16 << 20

// Config is one version of a key store and a trust store with their settings. It implements net.TLS.
type Config struct {
	settings    config.Security
	keys, trust store
	tls         *tls.Config
}

// store is the content of a key store or trust store.
type store struct {
	source string // for errors; "" if none is configured
	data   []byte
}

// Load reads the stores that the settings name. previous is the version in use, or nil. Load
// returns it if nothing has changed, and fails if the new version cannot safely replace it.
func Load(s config.Security, previous *Config) (*Config, error) {
	c := &Config{settings: s}
	var err error
	if c.keys, err = readStore(s, "ssl.keystore.location", "ssl.keystore.key", "ssl.keystore.certificate.chain"); err != nil {
		return nil, err
	}
	if c.trust, err = readStore(s, "ssl.truststore.location", "ssl.truststore.certificates"); err != nil {
		return nil, err
	}
	if previous != nil && maps.Equal(s, previous.settings) && bytes.Equal(c.keys.data, previous.keys.data) && bytes.Equal(c.trust.data, previous.trust.data) {
		return previous, nil
	}
	if err = c.decode(); err == nil && previous != nil {
		err = c.checkReplaces(previous)
	}
	if err != nil {
		return nil, err
	}
	return c, nil
}

// readStore reads the file that a setting names, or joins the settings with inline PEM.
func readStore(s config.Security, location string, inline ...string) (store, error) {
	var pem []byte
	for _, name := range inline {
		pem = append(pem, s[name]...)
	}
	switch path := s[location]; {
	case path != "" && len(pem) > 0:
		return store{}, fmt.Errorf("set either %s or %s, not both", location, strings.Join(inline, " and "))
	case len(pem) > 0:
		return store{strings.Join(inline, " and "), pem}, nil
	case path != "":
		data, err := readFile(path)
		if err != nil {
			err = fmt.Errorf("%s: %w", location, err)
		}
		return store{location + " " + path, data}, err
	}
	return store{}, nil
}

func readFile(path string) ([]byte, error) {
	// Opening a pipe would wait for a writer.
	if info, err := os.Stat(path); err == nil && (!info.Mode().IsRegular() || info.Size() > maxStoreBytes) {
		return nil, fmt.Errorf("%s is not a regular file of at most %d MiB", path, maxStoreBytes>>20)
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(io.LimitReader(f, maxStoreBytes))
}

func (c *Config) decode() (err error) {
	s := c.settings
	// Clients need whole responses, so small records would only cost CPU.
	c.tls = &tls.Config{DynamicRecordSizingDisabled: true}
	if c.keys.source != "" {
		if c.tls.Certificates, err = keystore.Keys(c.keys.data, s["ssl.keystore.password"], s["ssl.key.password"]); err != nil {
			return fmt.Errorf("%s: %w", c.keys.source, err)
		}
	}
	if c.trust.source != "" {
		certs, err := keystore.Trusted(c.trust.data, s["ssl.truststore.password"])
		if err != nil {
			return fmt.Errorf("%s: %w", c.trust.source, err)
		}
		c.tls.ClientCAs = newPool(certs)
	}
	switch s["ssl.client.auth"] {
	case "required":
		c.tls.ClientAuth = tls.RequireAndVerifyClientCert
	case "requested":
		c.tls.ClientAuth = tls.VerifyClientCertIfGiven
	}
	return c.selectProtocols()
}

// selectProtocols enables the TLS versions that are listed and have a cipher suite.
func (c *Config) selectProtocols() error {
	protocols, names := config.SplitList(c.settings["ssl.enabled.protocols"]), config.SplitList(c.settings["ssl.cipher.suites"])
	var versions []uint16
	for name, version := range map[string]uint16{"TLSv1.2": tls.VersionTLS12, "TLSv1.3": tls.VersionTLS13} {
		if len(protocols) > 0 && !slices.Contains(protocols, name) {
			continue
		}
		for _, suite := range tls.CipherSuites() {
			if slices.Contains(suite.SupportedVersions, version) && (len(names) == 0 || slices.Contains(names, suite.Name)) {
				c.tls.CipherSuites = append(c.tls.CipherSuites, suite.ID)
				versions = append(versions, version)
			}
		}
	}
	if len(versions) == 0 {
		return errors.New("ssl.enabled.protocols and ssl.cipher.suites allow neither TLSv1.3 nor TLSv1.2 with a supported ECDHE cipher suite")
	}
	c.tls.MinVersion, c.tls.MaxVersion = slices.Min(versions), slices.Max(versions)
	return nil
}

// Server implements net.TLS.
func (c *Config) Server(conn net.Conn) net.TLSConn { return tcp.TLSServer(conn, c.tls) }

// Client implements net.TLS.
func (c *Config) Client(conn net.Conn, addr string) net.TLSConn {
	return tcp.TLSClient(conn, c.ForServer(addr))
}

// Dial opens a TLS connection of the standard library.
func (c *Config) Dial(ctx context.Context, network, addr string) (stdnet.Conn, error) {
	return (&tls.Dialer{Config: c.ForServer(addr)}).DialContext(ctx, network, addr)
}

// ForServer returns the configuration of a client that connects to addr, "host:port".
func (c *Config) ForServer(addr string) *tls.Config {
	host, _, _ := stdnet.SplitHostPort(addr)
	cfg := c.tls.Clone()
	cfg.ServerName = host
	// The built-in verification can neither skip the host name nor match a common name.
	cfg.InsecureSkipVerify = true
	cfg.VerifyConnection = func(state tls.ConnectionState) error {
		err := c.verifyChain(state.PeerCertificates, x509.ExtKeyUsageServerAuth)
		if err == nil && c.settings["ssl.endpoint.identification.algorithm"] != "" {
			err = verifyHost(state.PeerCertificates[0], host)
		}
		return err
	}
	return cfg
}
