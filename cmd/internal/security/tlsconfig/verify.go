package tlsconfig

import (
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
)

func newPool(certs []*x509.Certificate) *x509.CertPool {
	pool := x509.NewCertPool()
	for _, c := range certs {
		pool.AddCert(c)
	}
	return pool
}

// verifyChain checks a chain against the trust store, or the system's roots if there is none.
func (c *Config) verifyChain(chain []*x509.Certificate, usage x509.ExtKeyUsage) error {
	_, err := chain[0].Verify(x509.VerifyOptions{Roots: c.tls.ClientCAs, Intermediates: newPool(chain[1:]), KeyUsages: []x509.ExtKeyUsage{usage}})
	return err
}

// verifyHost checks the host name. Like Java, it uses the common name of a certificate that has
// no DNS names, which is what keytool makes by default.
func verifyHost(cert *x509.Certificate, host string) error {
	named := *cert
	if len(named.DNSNames) == 0 {
		named.DNSNames = []string{cert.Subject.CommonName}
	}
	return named.VerifyHostname(host)
}

// checkReplaces refuses a reload that would change the node's principal, drop a name that clients
// verify, or make the nodes distrust each other.
func (c *Config) checkReplaces(old *Config) error {
	for _, pair := range old.tls.Certificates {
		err := errors.New("the key store cannot be removed without a restart")
		for _, next := range c.tls.Certificates {
			if err = c.checkSameIdentity(pair.Leaf, next.Leaf); err == nil {
				break
			}
		}
		if err != nil {
			return err
		}
	}
	if old.trust.source != "" && c.trust.source == "" {
		return errors.New("the trust store cannot be removed without a restart")
	}
	if err := c.verifyOwn(); err != nil && old.verifyOwn() == nil {
		return fmt.Errorf("the trust store would no longer accept this node's own certificate: %w", err)
	}
	return nil
}

func (c *Config) checkSameIdentity(old, next *x509.Certificate) error {
	if !c.settings.Bool("ssl.allow.dn.changes") && old.Subject.String() != next.Subject.String() {
		return fmt.Errorf("the certificate's subject would change from %q to %q, and ssl.allow.dn.changes is false", old.Subject, next.Subject)
	}
	names := alternativeNames(next)
	for _, name := range alternativeNames(old) {
		if !c.settings.Bool("ssl.allow.san.changes") && !slices.Contains(names, name) {
			return fmt.Errorf("the new certificate lacks the subject alternative name %q, and ssl.allow.san.changes is false", name)
		}
	}
	return nil
}

func alternativeNames(cert *x509.Certificate) []string {
	names := slices.Concat(cert.DNSNames, cert.EmailAddresses)
	for _, ip := range cert.IPAddresses {
		names = append(names, ip.String())
	}
	for _, uri := range cert.URIs {
		names = append(names, uri.String())
	}
	return names
}

func (c *Config) verifyOwn() error {
	for _, pair := range c.tls.Certificates {
		chain, err := x509.ParseCertificates(slices.Concat(pair.Certificate...))
		if err == nil {
			err = c.verifyChain(chain, x509.ExtKeyUsageAny)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
