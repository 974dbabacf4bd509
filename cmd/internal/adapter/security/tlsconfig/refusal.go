package tlsconfig

// Go refuses some client certificates that Java accepts, and its errors for them point to other causes. This file only adds
// the cause to such an error. It decides nothing.

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/asn1"
	"errors"
	"fmt"
	"slices"
)

// explainedMax limits the certificates of a client's chain that are looked at.
const explainedMax = 8

var nameConstraints = asn1.ObjectIdentifier{2, 5, 29, 30}

func (c *Config) explainRefusal(err error) error {
	refused, ok := errors.AsType[*tls.CertificateVerificationError](err)
	if !ok {
		return err
	}
	chain := refused.UnverifiedCertificates[:min(len(refused.UnverifiedCertificates), explainedMax)]
	byName := map[string][]*x509.Certificate{}
	for _, cert := range slices.Concat(c.authorities, chain) {
		byName[cert.Subject.String()] = append(byName[cert.Subject.String()], cert)
	}
	for _, cert := range chain {
		if cause := unsupportedIssuer(cert, byName[cert.Issuer.String()]); cause != "" {
			return fmt.Errorf("%w: the authority %.200q %s, which Kafka accepts and Seedlog does not", err, cert.Issuer.String(), cause)
		}
	}
	return err
}

// unsupportedIssuer says what is wrong with the authorities that have the name of a certificate's issuer. It returns "" if one is fine.
func unsupportedIssuer(cert *x509.Certificate, authorities []*x509.Certificate) (cause string) {
	allowsClients := func(u x509.ExtKeyUsage) bool { return u == x509.ExtKeyUsageClientAuth || u == x509.ExtKeyUsageAny }
	for _, a := range authorities {
		switch {
		case !a.IsCA:
		case !bytes.Equal(a.RawSubject, cert.RawIssuer):
			cause = "has its name in another string encoding than the certificate that it issued"
		case slices.ContainsFunc(a.UnhandledCriticalExtensions, nameConstraints.Equal):
			cause = "has a critical name constraint on subjects or another unsupported kind of name"
		case len(a.ExtKeyUsage)+len(a.UnknownExtKeyUsage) > 0 && !slices.ContainsFunc(a.ExtKeyUsage, allowsClients):
			cause = "has an extended key usage without clientAuth"
		default:
			return ""
		}
	}
	return cause
}
