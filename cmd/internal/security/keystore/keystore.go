// Package keystore decodes key stores and trust stores in the JKS, PKCS12 and PEM formats. It
// detects the format from the content, as Java does for the first two.
package keystore

import (
	"bytes"
	"cmp"
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"

	jks "github.com/pavlo-v-chernykh/keystore-go/v4"
	"software.sslmate.com/src/go-pkcs12"
)

var (
	errFormat      = errors.New("not a JKS, PKCS12 or PEM store")
	errNoKey       = errors.New("the store has no private key")
	errKeyPassword = errors.New("cannot decrypt the private key: check ssl.key.password")
)

func isJKS(data []byte) bool    { return bytes.HasPrefix(data, []byte{0xfe, 0xed, 0xfe, 0xed}) }
func isPEM(data []byte) bool    { return bytes.Contains(data, []byte("-----BEGIN")) }
func isPKCS12(data []byte) bool { return bytes.HasPrefix(data, []byte{0x30}) } // an ASN.1 sequence

// Keys returns the private keys of a store with their certificate chains. A JKS key without a
// password of its own has the store's.
func Keys(data []byte, storePassword, keyPassword string) ([]tls.Certificate, error) {
	var key any
	var certs []*x509.Certificate
	var err error
	switch {
	case isJKS(data):
		return jksKeys(data, storePassword, cmp.Or(keyPassword, storePassword))
	case isPEM(data):
		if certs, err = pemCertificates(data); err == nil {
			key, err = pemKey(data, keyPassword)
		}
	case isPKCS12(data):
		var first *x509.Certificate
		key, first, certs, err = pkcs12.DecodeChain(data, storePassword)
		certs = slices.Insert(certs, 0, first)
	default:
		err = errFormat
	}
	if err != nil {
		return nil, err
	}
	pair, _, err := keyPair(key, certs)
	return []tls.Certificate{pair}, err
}

// Trusted returns the certificates that Java trusts in a store: the trusted entries, and the
// first certificate of each key entry.
func Trusted(data []byte, password string) (certs []*x509.Certificate, err error) {
	switch {
	case isJKS(data):
		certs, err = jksTrusted(data, password)
	case isPEM(data):
		certs, err = pemCertificates(data)
	case isPKCS12(data):
		certs, err = pkcs12Trusted(data, password)
	default:
		err = errFormat
	}
	if err == nil && len(certs) == 0 {
		err = errors.New("the store has no certificates")
	}
	return certs, err
}

// keyPair builds a key's chain from certificates in any order, and returns the unused ones.
func keyPair(key any, certs []*x509.Certificate) (pair tls.Certificate, unused []*x509.Certificate, err error) {
	signer, ok := key.(crypto.Signer)
	if !ok {
		return pair, nil, errors.New("the private key is not an RSA, ECDSA or Ed25519 key")
	}
	public := signer.Public().(interface{ Equal(crypto.PublicKey) bool })
	i := slices.IndexFunc(certs, func(c *x509.Certificate) bool { return public.Equal(c.PublicKey) })
	if i < 0 {
		return pair, nil, errors.New("no certificate matches the private key")
	}
	pair = tls.Certificate{PrivateKey: key, Leaf: certs[i]}
	for i >= 0 {
		last := certs[i]
		pair.Certificate = append(pair.Certificate, last.Raw)
		certs = slices.Delete(certs, i, i+1)
		i = slices.IndexFunc(certs, func(c *x509.Certificate) bool { return bytes.Equal(c.RawSubject, last.RawIssuer) && !c.Equal(last) })
	}
	return pair, certs, nil
}

func pkcs12Trusted(data []byte, password string) ([]*x509.Certificate, error) {
	key, first, others, err := pkcs12.DecodeChain(data, password)
	if err != nil {
		return pkcs12.DecodeTrustStore(data, password)
	}
	pair, trusted, err := keyPair(key, slices.Insert(others, 0, first))
	return append(trusted, pair.Leaf), err
}

// loadJKS reads a store. Without a password it skips the integrity check, as Java does.
func loadJKS(data []byte, password string) (jks.KeyStore, error) {
	store := jks.New(jks.WithOrderedAliases(), jks.WithCaseExactAliases())
	err := store.Load(bytes.NewReader(data), []byte(password))
	if err == nil || !strings.Contains(err.Error(), "invalid digest") {
		return store, err
	}
	if password != "" {
		return store, errors.New("the store password is incorrect, or the store is damaged")
	}
	return store, nil
}

func jksKeys(data []byte, storePassword, keyPassword string) ([]tls.Certificate, error) {
	store, err := loadJKS(data, storePassword)
	if err != nil {
		return nil, err
	}
	var pairs []tls.Certificate
	for _, alias := range store.Aliases() {
		if store.IsPrivateKeyEntry(alias) {
			pair, err := jksKey(store, alias, keyPassword)
			if err != nil {
				return nil, fmt.Errorf("entry %q: %w", alias, err)
			}
			pairs = append(pairs, pair)
		}
	}
	if len(pairs) == 0 {
		return nil, errNoKey
	}
	return pairs, nil
}

func jksKey(store jks.KeyStore, alias, password string) (pair tls.Certificate, err error) {
	entry, err := store.GetPrivateKeyEntry(alias, []byte(password))
	if err != nil {
		return pair, errKeyPassword
	}
	key, err := x509.ParsePKCS8PrivateKey(entry.PrivateKey)
	if err != nil {
		return pair, fmt.Errorf("the private key is not an RSA, ECDSA or Ed25519 key: %w", err)
	}
	var der []byte
	for _, c := range entry.CertificateChain {
		der = append(der, c.Content...)
	}
	certs, err := x509.ParseCertificates(der)
	if err == nil {
		pair, _, err = keyPair(key, certs)
	}
	return pair, err
}

func jksTrusted(data []byte, password string) ([]*x509.Certificate, error) {
	store, err := loadJKS(data, password)
	if err != nil {
		return nil, err
	}
	var der []byte
	for _, alias := range store.Aliases() {
		if entry, err := store.GetTrustedCertificateEntry(alias); err == nil {
			der = append(der, entry.Certificate.Content...)
		} else if chain, _ := store.GetPrivateKeyEntryCertificateChain(alias); len(chain) > 0 {
			der = append(der, chain[0].Content...)
		}
	}
	return x509.ParseCertificates(der)
}
