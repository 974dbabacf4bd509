// Package testca is a throwaway certificate authority for tests and test clusters.
package testca

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"net"
	"time"
)

// Authority issues certificates. Its methods panic if they are given a name that cannot be encoded in a
// certificate.
type Authority struct {
	cert *x509.Certificate
	key  *ecdsa.PrivateKey
}

// New returns an authority with a new self-signed certificate.
func New() *Authority {
	template, key := newTemplate("Seedlog test CA")
	template.IsCA = true
	template.BasicConstraintsValid = true
	template.KeyUsage = x509.KeyUsageCertSign
	der := must(x509.CreateCertificate(rand.Reader, template, template, key.Public(), key))
	return &Authority{must(x509.ParseCertificate(der)), key}
}

// TrustStore returns the authority's certificate in PEM format.
func (a *Authority) TrustStore() string { return encode("CERTIFICATE", a.cert.Raw) }

// Pool returns a pool with only the authority's certificate.
func (a *Authority) Pool() *x509.CertPool {
	pool := x509.NewCertPool()
	pool.AddCert(a.cert)
	return pool
}

// KeyStore returns a new key and its certificate in PEM format. hosts are names or IP addresses.
func (a *Authority) KeyStore(commonName string, hosts ...string) string {
	return a.EditedKeyStore(func(*x509.Certificate) {}, commonName, hosts...)
}

// EditedKeyStore is like [Authority.KeyStore], but calls edit() on the certificate before signing it.
func (a *Authority) EditedKeyStore(edit func(*x509.Certificate), commonName string, hosts ...string) string {
	template, key := newTemplate(commonName)
	for _, host := range hosts {
		if ip := net.ParseIP(host); ip != nil {
			template.IPAddresses = append(template.IPAddresses, ip)
		} else {
			template.DNSNames = append(template.DNSNames, host)
		}
	}
	edit(template)
	der := must(x509.CreateCertificate(rand.Reader, template, a.cert, key.Public(), a.key))
	return encode("PRIVATE KEY", must(x509.MarshalPKCS8PrivateKey(key))) + encode("CERTIFICATE", der)
}

func newTemplate(commonName string) (*x509.Certificate, *ecdsa.PrivateKey) {
	now := time.Now()
	template := &x509.Certificate{Subject: pkix.Name{CommonName: commonName}, NotBefore: now.Add(-time.Hour), NotAfter: now.AddDate(0, 1, 0)}
	return template, must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))
}

func encode(label string, der []byte) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: label, Bytes: der}))
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}
