package undelete

// This file secures the connections from the brokers to the spare node.

import (
	"cmp"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"slices"
	"strings"
	"time"

	"seedlog/cmd/seedlog/internal/mirrors"
	"seedlog/node/config"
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

// chooseKey returns the key of this run. Nodes of Seedlog 0.8.0 cannot use one. It then returns "" if anyone can read
// the cluster's topics anyway, and otherwise fails.
func (t *target) chooseKey(ctx context.Context, topics []string) (string, error) {
	status, err := mirrors.Status(ctx, t.session, topics)
	if err != nil {
		return "", err
	}
	if status.SecuresUndelete {
		return newKey()
	}

	settings, err := t.brokerProperties(ctx)
	if err == nil && !isOpen(settings) {
		err = errors.New("a node runs a release that would copy the topics without TLS and without a login: upgrade all nodes first")
	}
	return "", err
}

// isOpen reports whether a broker with these settings has no ACLs, and only plaintext listeners.
func isOpen(settings map[string]string) bool {
	protocols := map[string]string{}
	for _, entry := range config.SplitList(strings.ToUpper(settings["listener.security.protocol.map"])) {
		name, protocol, _ := strings.Cut(entry, ":")
		protocols[strings.TrimSpace(name)] = strings.TrimSpace(protocol)
	}

	secured := func(listener string) bool {
		name, _, _ := strings.Cut(listener, ":")
		protocol, _ := config.ParseProtocol(cmp.Or(protocols[name], name))
		return protocol.UsesTLS() || protocol.UsesSASL()
	}
	return settings["authorizer.class.name"] == "" && !slices.ContainsFunc(config.SplitList(strings.ToUpper(settings["listeners"])), secured)
}
