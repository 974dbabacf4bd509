package undelete

// This file secures the connections from the brokers to the spare node.

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"time"

	"seedlog/cmd/internal/admin/mirrors"
)

// newKey returns a value for config.BackupSourceKey. Only this run's spare node accepts it, so its dates need not limit
// it, and are wide enough for any clock and any length of the copy.
func newKey() (string, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return "", err
	}

	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: spareClusterID}, NotBefore: time.Now().AddDate(-1, 0, 0), NotAfter: time.Now().AddDate(1, 0, 0),
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return "", err
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return "", err
	}

	text := pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private})
	text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate})...)
	return string(text), nil
}

// chooseKey returns the key of this run, or "" if the cluster has a node of Seedlog 0.8.0, which cannot use one.
func (t *target) chooseKey(ctx context.Context, topics []string) (string, error) {
	status, err := mirrors.Status(ctx, t.session, topics)
	if err != nil || !status.SecuresUndelete {
		return "", err
	}
	return newKey()
}
