package tlsconfig

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/asn1"
	"fmt"
	"slices"
	"time"
)

func newPool(certs []*x509.Certificate) *x509.CertPool {
	pool := x509.NewCertPool()
	for _, c := range certs {
		pool.AddCert(c)
	}
	return pool
}

// verifyServerChain checks a chain against the trust store, or the system's roots if there is none.
func (c *Config) verifyServerChain(chain []*x509.Certificate) error {
	verified, err := chain[0].Verify(x509.VerifyOptions{Roots: c.tls.ClientCAs, Intermediates: newPool(chain[1:])})
	if err != nil {
		return err
	}
	return c.checkKeys(verified)
}

// checkKeys returns nil if chains is empty, or if the policy allows all keys of at least one chain. Like Java,
// it exempts the last certificate, which is in the trust store.
func (c *Config) checkKeys(chains [][]*x509.Certificate) (err error) {
	for _, chain := range chains {
		if err = c.policy.CheckChain(chain[:len(chain)-1]); err == nil {
			break
		}
	}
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

// verifyClient adds the checks of a Java server that crypto/tls lacks.
func (c *Config) verifyClient(state tls.ConnectionState) error {
	if c.forbids(state.CipherSuite) {
		return fmt.Errorf("ssl.cipher.suites does not allow %s", tls.CipherSuiteName(state.CipherSuite))
	}
	if err := c.checkKeys(state.VerifiedChains); err != nil {
		return err
	}
	// Java does not check the key usage of a certificate that is itself in the trust store.
	if len(state.VerifiedChains) == 0 || len(state.VerifiedChains[0]) == 1 {
		return nil
	}
	return checkClientUse(state.PeerCertificates[0])
}

func checkClientUse(cert *x509.Certificate) error {
	allowsClients := func(u x509.ExtKeyUsage) bool { return u == x509.ExtKeyUsageClientAuth || u == x509.ExtKeyUsageAny }
	switch {
	case len(cert.ExtKeyUsage)+len(cert.UnknownExtKeyUsage) > 0 && !slices.ContainsFunc(cert.ExtKeyUsage, allowsClients):
		return fmt.Errorf("certificate %q lacks the extended key usage clientAuth", cert.Subject)
	case cert.KeyUsage != 0 && cert.KeyUsage&x509.KeyUsageDigitalSignature == 0:
		return fmt.Errorf("certificate %q lacks the key usage digitalSignature", cert.Subject)
	}
	return nil
}

// checkValidity checks a certificate's validity period. Its error omits the current time, so that a repeated
// error can be recognized by its text.
func checkValidity(cert *x509.Certificate) error {
	if now := time.Now(); now.Before(cert.NotBefore) || now.After(cert.NotAfter) {
		return validityError(cert)
	}
	return nil
}

func validityError(cert *x509.Certificate) error {
	return fmt.Errorf("certificate %q has expired or is not valid yet: it is valid from %s to %s",
		cert.Subject, cert.NotBefore.Format(time.RFC3339), cert.NotAfter.Format(time.RFC3339))
}

// alternativeNames returns the subject alternative names of all types.
func alternativeNames(cert *x509.Certificate) (names []asn1.RawValue) {
	for _, e := range cert.Extensions {
		if e.Id.Equal(asn1.ObjectIdentifier{2, 5, 29, 17}) {
			_, _ = asn1.Unmarshal(e.Value, &names) // cannot fail, because crypto/x509 has already parsed this extension
		}
	}
	return names
}
