package tlsconfig

import (
	"bytes"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"errors"
	"fmt"
	stdnet "net"
	"slices"

	"seedlog/cmd/internal/adapter/security/keystore"
)

// checkReplaces returns an error if c cannot safely replace the Config `old` in a running node. A reload must
// not remove a store, change the node's principal, drop a host name that clients verify, or replace a valid
// certificate with an invalid one.
func (c *Config) checkReplaces(old *Config) error {
	switch {
	case old.keys.source != "" && c.keys.source == "":
		return errors.New("the key store cannot be removed without a restart")
	case old.trust.source != "" && c.trust.source == "":
		return errors.New("the trust store cannot be removed without a restart")
	case old.keys.source == "":
		return nil
	}
	for _, was := range old.pairs {
		if err := anyPair(c.pairs, func(leaf *x509.Certificate) error { return c.checkSameIdentity(was.Leaf, leaf) }); err != nil {
			return err
		}
	}
	for _, next := range c.pairs {
		if err := anyPair(old.pairs, func(leaf *x509.Certificate) error { return c.checkSameIdentity(leaf, next.Leaf) }); err != nil {
			return err
		}
	}
	if anyPair(old.pairs, checkValidity) == nil {
		return anyPair(c.pairs, checkValidity)
	}
	return nil
}

// anyPair calls check() on the leaf certificate of each key pair. It returns nil if any of them passes, and
// otherwise the last error.
func anyPair(pairs []keystore.KeyPair, check func(leaf *x509.Certificate) error) (err error) {
	for _, pair := range pairs {
		if err = check(pair.Leaf); err == nil {
			break
		}
	}
	return err
}

func (c *Config) checkSameIdentity(old, next *x509.Certificate) error {
	if from, to := subject(old), subject(next); from != to && !c.settings.Bool("ssl.allow.dn.changes") {
		return fmt.Errorf("the certificate's subject would change from %q to %q, and ssl.allow.dn.changes is false", from, to)
	}
	names := alternativeNames(next)
	for _, name := range alternativeNames(old) {
		kept := slices.ContainsFunc(names, func(n asn1.RawValue) bool { return bytes.Equal(n.FullBytes, name.FullBytes) })
		if !kept && !c.settings.Bool("ssl.allow.san.changes") {
			return fmt.Errorf("the new certificate lacks the subject alternative name %q, and ssl.allow.san.changes is false", nameText(name))
		}
	}
	return nil
}

// subject formats the certificate's subject with its attributes in their original order, because the principal
// depends on that order. pkix.Name would reorder the attributes.
func subject(cert *x509.Certificate) string {
	var rdns pkix.RDNSequence
	if _, err := asn1.Unmarshal(cert.RawSubject, &rdns); err != nil {
		return fmt.Sprintf("#%x", cert.RawSubject)
	}
	return rdns.String()
}

func nameText(name asn1.RawValue) string {
	const ipAddress = 7 // the ASN.1 tag of a subject alternative name that is an IP address (RFC 5280)
	if name.Tag == ipAddress {
		return stdnet.IP(name.Bytes).String()
	}
	return string(name.Bytes)
}
