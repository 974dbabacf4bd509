package keystore

import (
	"bytes"
	"crypto/rsa"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// minRSABits is the smallest key that Java and crypto/rsa accept.
const minRSABits = 1024

// certificate is a well-formed certificate, which crypto/x509 may still be unable to use.
type certificate struct {
	*x509.Certificate
	unusable error
}

func parseCertificates(ders [][]byte) ([]certificate, error) {
	certs := make([]certificate, len(ders))
	for i, der := range ders {
		var err error
		if certs[i], err = parseCertificate(der); err != nil {
			return nil, err
		}
	}
	return certs, nil
}

// parseCertificate parses the certificate at the start of der. Like Java, it ignores trailing data, such as
// OpenSSL's trust settings.
func parseCertificate(der []byte) (certificate, error) {
	var outline struct {
		Raw asn1.RawContent
		TBS struct {
			Version                   int `asn1:"optional,explicit,tag:0"`
			Serial, Algorithm, Issuer asn1.RawValue
			Validity                  struct{ NotBefore, NotAfter time.Time }
			Subject                   asn1.RawValue
		}
	}
	if _, err := asn1.Unmarshal(der, &outline); err != nil {
		return certificate{}, errors.New("a certificate is damaged")
	}
	c, err := x509.ParseCertificate(outline.Raw)
	if err == nil {
		return certificate{c, checkUsable(c)}, nil
	}
	tbs := outline.TBS
	return certificate{&x509.Certificate{
		Raw: outline.Raw, NotBefore: tbs.Validity.NotBefore, NotAfter: tbs.Validity.NotAfter,
		RawSubject: tbs.Subject.FullBytes, Subject: parseName(tbs.Subject.FullBytes),
		RawIssuer: tbs.Issuer.FullBytes, Issuer: parseName(tbs.Issuer.FullBytes),
	}, err}, nil
}

func parseName(der []byte) (name pkix.Name) {
	var rdns pkix.RDNSequence
	if _, err := asn1.Unmarshal(der, &rdns); err == nil {
		name.FillFromRDNSequence(&rdns)
	}
	return name
}

// checkUsable returns an error if crypto/x509 cannot use the certificate for verification.
func checkUsable(c *x509.Certificate) error {
	if key, ok := c.PublicKey.(*rsa.PublicKey); ok && key.N.BitLen() < minRSABits {
		return fmt.Errorf("its RSA key has fewer than %d bits", minRSABits)
	}
	if !slices.Contains([]x509.PublicKeyAlgorithm{x509.RSA, x509.ECDSA, x509.Ed25519}, c.PublicKeyAlgorithm) {
		return errors.New("its key is not an RSA, ECDSA or Ed25519 key")
	}
	if len(c.UnhandledCriticalExtensions) > 0 {
		return fmt.Errorf("its critical extension %s is not supported", c.UnhandledCriticalExtensions[0])
	}
	return nil
}

// buildChain returns leaf followed by its chain of issuers. It looks them up in certs, which need not be
// sorted.
func buildChain(leaf certificate, certs []certificate) []*x509.Certificate {
	chain := []*x509.Certificate{leaf.Certificate}
	for last := leaf; !last.issued(last); chain = append(chain, last.Certificate) {
		i := slices.IndexFunc(certs, func(c certificate) bool { return c.issued(last) && !slices.ContainsFunc(chain, c.Equal) })
		if i < 0 {
			break
		}
		last = certs[i]
	}
	return chain
}

// issued reports whether c issued child, judging by names and key identifiers. It does not verify the
// signature.
func (c certificate) issued(child certificate) bool {
	if len(c.SubjectKeyId) > 0 && len(child.AuthorityKeyId) > 0 && !bytes.Equal(c.SubjectKeyId, child.AuthorityKeyId) {
		return false
	}
	return bytes.Equal(c.RawSubject, child.RawIssuer) || strings.EqualFold(c.Subject.String(), child.Issuer.String())
}
