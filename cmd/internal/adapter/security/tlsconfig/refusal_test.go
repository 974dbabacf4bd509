package tlsconfig

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"strings"
	"testing"
)

func TestARefusalNamesTheAuthorityThatOnlyJavaAccepts(t *testing.T) {
	name := pkix.Name{CommonName: "issuing"}
	client := &x509.Certificate{Issuer: name, RawIssuer: []byte("utf8")}
	for want, edit := range map[string]func(*x509.Certificate){
		"string encoding":    func(a *x509.Certificate) { a.RawSubject = []byte("printable") },
		"name constraint":    func(a *x509.Certificate) { a.UnhandledCriticalExtensions = []asn1.ObjectIdentifier{{2, 5, 29, 30}} },
		"without clientAuth": func(a *x509.Certificate) { a.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth} },
		"":                   func(*x509.Certificate) {},
	} {
		authority := &x509.Certificate{IsCA: true, Subject: name, RawSubject: []byte("utf8")}
		edit(authority)
		refusal := &tls.CertificateVerificationError{UnverifiedCertificates: []*x509.Certificate{client}, Err: x509.UnknownAuthorityError{}}
		err := (&Config{authorities: []*x509.Certificate{authority}}).explainRefusal(refusal)
		if added := strings.TrimPrefix(err.Error(), refusal.Error()); !strings.Contains(added, want) || (added == "") != (want == "") {
			t.Errorf("want %q: %v", want, err)
		}
	}
}
