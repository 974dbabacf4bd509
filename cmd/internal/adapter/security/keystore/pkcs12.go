package keystore

// This file reads PKCS12 keystores (RFC 7292) in the same way as Java's KeyStore.

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/sha512"
	"crypto/x509/pkix"
	"encoding/asn1"
	"errors"
	"hash"
	"slices"
)

const (
	oidData          = "1.2.840.113549.1.7.1"
	oidEncryptedData = "1.2.840.113549.1.7.6"
	oidPBMAC1        = "1.2.840.113549.1.5.14"

	oidKeyBag         = "1.2.840.113549.1.12.10.1.1"
	oidShroudedKeyBag = "1.2.840.113549.1.12.10.1.2"
	oidCertBag        = "1.2.840.113549.1.12.10.1.3"

	oidFriendlyName = "1.2.840.113549.1.9.20"
	oidLocalKeyID   = "1.2.840.113549.1.9.21"
	oidJavaTrusted  = "2.16.840.1.113894.746875.1.1"
)

var errPKCS12 = errors.New("not a PKCS12 store, or a damaged one; convert a DER certificate with `openssl x509 -inform DER -in FILE`")

var macHashes = map[string]func() hash.Hash{
	"1.3.14.3.2.26":          sha1.New,
	"2.16.840.1.101.3.4.2.1": sha256.New,
	"2.16.840.1.101.3.4.2.2": sha512.New384,
	"2.16.840.1.101.3.4.2.3": sha512.New,
	"2.16.840.1.101.3.4.2.4": sha256.New224,
	"2.16.840.1.101.3.4.2.5": sha512.New512_224,
	"2.16.840.1.101.3.4.2.6": sha512.New512_256,
}

// typedOctets is either a ContentInfo whose content type is "data", or a CertBag.
type typedOctets struct {
	Type asn1.ObjectIdentifier
	Data []byte `asn1:"explicit,tag:0"`
}

type contentInfo struct {
	Type    asn1.ObjectIdentifier
	Content asn1.RawValue `asn1:"tag:0"`
}

type macData struct {
	Digest struct {
		Algorithm pkix.AlgorithmIdentifier
		Value     []byte
	}
	Salt       []byte
	Iterations int `asn1:"optional,default:1"`
}

type safeBag struct {
	Type       asn1.ObjectIdentifier
	Value      asn1.RawValue `asn1:"tag:0"`
	Attributes []struct {
		Type   asn1.ObjectIdentifier
		Values asn1.RawValue
	} `asn1:"optional,set"`
}

// decodePKCS12 decodes a PKCS12 file. It verifies the password only if the file has a MAC and a password is
// given. The JDK's cacerts has neither a MAC nor encryption, so it opens with any password.
func decodePKCS12(data []byte, password string) (contents, error) {
	var pfx struct {
		Version int
		Safes   typedOctets
		MAC     macData `asn1:"optional"`
	}
	var safes []contentInfo
	if unmarshalBER(data, &pfx) != nil || pfx.Version != 3 || unmarshalBER(pfx.Safes.Data, &safes) != nil {
		return contents{}, errPKCS12
	}
	if password != "" && pfx.MAC.Digest.Algorithm.Algorithm != nil {
		if err := pfx.MAC.verify(pfx.Safes.Data, password); err != nil {
			return contents{}, err
		}
	}
	var bags []safeBag
	for _, safe := range safes {
		var more []safeBag
		plain, err := safe.open(password)
		if err != nil {
			return contents{}, err
		}
		if unmarshalBER(plain, &more) != nil {
			return contents{}, errPKCS12
		}
		bags = append(bags, more...)
	}
	return collectBags(bags)
}

func (m macData) verify(signed []byte, password string) error {
	for _, p := range spellings(password) {
		mac, err := m.start(p)
		if err != nil {
			return err
		}
		mac.Write(signed)
		if hmac.Equal(mac.Sum(nil), m.Digest.Value) {
			return nil
		}
	}
	return errStorePassword
}

func (m macData) start(password string) (hash.Hash, error) {
	algorithm := m.Digest.Algorithm
	p := kdfParams{Salt: m.Salt, Iterations: m.Iterations}
	if h := macHashes[algorithm.Algorithm.String()]; h != nil && p.valid() {
		return hmac.New(h, pkcs12KDF(h, password, p, purposeMAC, h().Size())), nil
	}
	var params pbes2Params // otherwise expect PBMAC1 (RFC 9579), whose parameters have the same form as those of PBES2
	_, err := asn1.Unmarshal(algorithm.Parameters.FullBytes, &params)
	h := hmacHashes[params.Scheme.Algorithm.String()]
	if err != nil || algorithm.Algorithm.String() != oidPBMAC1 || h == nil {
		return nil, unsupported(algorithm)
	}
	key, err := derivePBKDF2(params.KDF, password, 0)
	return hmac.New(h, key), err
}

// open returns the encoded list of SafeBags in c, decrypting it if necessary.
func (c contentInfo) open(password string) (plain []byte, err error) {
	if c.Type.String() == oidData && unmarshalBER(c.Content.Bytes, &plain) == nil {
		return plain, nil
	}
	var encrypted struct {
		Version int
		Info    struct {
			Type   asn1.ObjectIdentifier
			Scheme pkix.AlgorithmIdentifier
			Data   asn1.RawValue `asn1:"tag:0"`
		}
	}
	if c.Type.String() != oidEncryptedData || unmarshalBER(c.Content.Bytes, &encrypted) != nil {
		return nil, errPKCS12
	}
	data, err := octets(encrypted.Info.Data)
	if err != nil {
		return nil, errPKCS12
	}
	for _, p := range spellings(password) {
		if plain, err = decrypt(encrypted.Info.Scheme, data, p); err != errDecrypt {
			return plain, err
		}
	}
	return nil, errStorePassword
}

// attribute returns the encoded values of an attribute, or nil.
func (b safeBag) attribute(oid string) []byte {
	for _, a := range b.Attributes {
		if a.Type.String() == oid {
			return a.Values.FullBytes
		}
	}
	return nil
}

// collectBags extracts the private keys and certificates from bags. It skips secret keys and revocation lists,
// which TLS in Java does not use either.
func collectBags(bags []safeBag) (store contents, err error) {
	var certBags []safeBag
	var certs [][]byte
	for _, b := range bags {
		if b.Type.String() != oidCertBag {
			continue
		}
		var cert typedOctets
		if _, err := asn1.Unmarshal(b.Value.Bytes, &cert); err != nil {
			return store, errPKCS12
		}
		certBags = append(certBags, b)
		certs = append(certs, cert.Data)
		if b.attribute(oidJavaTrusted) != nil {
			store.trusted = append(store.trusted, cert.Data)
		} else {
			store.unmarked = append(store.unmarked, cert.Data)
		}
	}
	for _, b := range bags {
		if kind := b.Type.String(); kind == oidKeyBag || kind == oidShroudedKeyBag {
			e := keyEntry{alias: b.alias(), decrypt: b.decryptKey, others: certs}
			if i := b.findLeaf(certBags); i >= 0 {
				e.leaf = certs[i]
			}
			store.keys = append(store.keys, e)
		}
	}
	return store, nil
}

// findLeaf returns the index in certs of the certificate for the key in b. It matches by local key id, or else
// by alias. Failing that, a key without an id belongs to the first certificate.
func (b safeBag) findLeaf(certs []safeBag) int {
	for _, oid := range []string{oidLocalKeyID, oidFriendlyName} {
		own := b.attribute(oid)
		if i := slices.IndexFunc(certs, func(c safeBag) bool { return bytes.Equal(c.attribute(oid), own) }); own != nil && i >= 0 {
			return i
		}
	}
	if b.attribute(oidLocalKeyID) == nil && len(certs) > 0 {
		return 0
	}
	return -1
}

func (b safeBag) alias() string {
	var names []string
	if _, err := asn1.UnmarshalWithParams(b.attribute(oidFriendlyName), &names, "set"); err != nil || len(names) == 0 {
		return ""
	}
	return names[0]
}

func (b safeBag) decryptKey(password string) (any, error) {
	if b.Type.String() == oidKeyBag {
		return parsePKCS8(b.Value.Bytes)
	}
	return decryptPKCS8(b.Value.Bytes, password)
}
