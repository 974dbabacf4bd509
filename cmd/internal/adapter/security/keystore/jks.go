package keystore

// The JKS format. Integers are big-endian.
//
//	store       = magic, version:4, count:4, entries, SHA-1(password, jksWhitener, all before)
//	entry       = tag:4, alias:string, time:8, then a key entry or a certificate
//	key entry   = length:4, EncryptedPrivateKeyInfo, count:4, certificates
//	certificate = type:string (in version 2), length:4, DER
//	string      = length:2, bytes

import (
	"bytes"
	"crypto/sha1"
	"crypto/subtle"
	"encoding/asn1"
	"errors"
	"slices"
	"strings"

	"golang.org/x/crypto/cryptobyte"
)

const (
	jksMagic    = "\xfe\xed\xfe\xed"
	jksWhitener = "Mighty Aphrodite"

	jksKeyTag         = 1
	jksCertificateTag = 2
)

var errJKS = errors.New("the JKS store is damaged or incomplete")

type jksReader struct {
	cryptobyte.String
	version uint32
}

// decodeJKS decodes a JKS store. Like Java, it skips the integrity check if password is empty.
func decodeJKS(data []byte, password string) (store contents, err error) {
	r := jksReader{String: data}
	var count uint32
	if !r.Skip(len(jksMagic)) || !r.ReadUint32(&r.version) || (r.version != 1 && r.version != 2) || !r.ReadUint32(&count) {
		return store, errJKS
	}
	for range count {
		if !r.readEntry(&store) {
			return store, errJKS
		}
	}
	signed := data[:len(data)-len(r.String)]
	var digest []byte
	if !r.ReadBytes(&digest, sha1.Size) {
		return store, errJKS
	}
	matches := func(p string) bool { return bytes.Equal(digest, sha1Of(utf16BE(p), []byte(jksWhitener), signed)) }
	if password != "" && !slices.ContainsFunc(spellings(password), matches) {
		return store, errStorePassword
	}
	slices.SortStableFunc(store.keys, func(a, b keyEntry) int { return strings.Compare(a.alias, b.alias) })
	return store, nil
}

func (r *jksReader) readEntry(store *contents) bool {
	var tag, count uint32
	var alias cryptobyte.String
	var key []byte
	if !r.ReadUint32(&tag) || !r.ReadUint16LengthPrefixed(&alias) || !r.Skip(8) {
		return false
	}
	if tag == jksCertificateTag {
		return r.readCertificate(&store.trusted)
	}
	if tag != jksKeyTag || !r.readBlob(&key) || !r.ReadUint32(&count) {
		return false
	}
	e := keyEntry{alias: string(alias), decrypt: func(password string) (any, error) { return decryptJKSKey(key, password) }}
	for range count {
		if !r.readCertificate(&e.others) {
			return false
		}
	}
	if count > 0 {
		e.leaf = e.others[0]
		e.others = e.others[1:]
	}
	store.keys = append(store.keys, e)
	return true
}

func (r *jksReader) readCertificate(list *[][]byte) bool {
	var kind cryptobyte.String
	var der []byte
	if (r.version == 2 && !r.ReadUint16LengthPrefixed(&kind)) || !r.readBlob(&der) {
		return false
	}
	*list = append(*list, der)
	return true
}

func (r *jksReader) readBlob(out *[]byte) bool {
	var size uint32
	return r.ReadUint32(&size) && r.ReadBytes(out, int(size))
}

// decryptJKSKey decrypts a private key of a JKS store. The encrypted data consists of a salt, the key XORed
// with a chain of SHA-1 digests, and a digest for verifying the key.
func decryptJKSKey(der []byte, password string) (any, error) {
	var info encryptedKey
	if _, err := asn1.Unmarshal(der, &info); err != nil || len(info.Data) < 2*sha1.Size {
		return nil, errJKS
	}
	secret := utf16BE(password)
	end := len(info.Data) - sha1.Size
	mask := info.Data[:sha1.Size]
	key := slices.Clone(info.Data[sha1.Size:end])
	for chunk := range slices.Chunk(key, sha1.Size) {
		mask = sha1Of(secret, mask)
		subtle.XORBytes(chunk, chunk, mask)
	}
	if !bytes.Equal(sha1Of(secret, key), info.Data[end:]) {
		return nil, errKeyPassword
	}
	return parsePKCS8(key)
}

func sha1Of(parts ...[]byte) []byte {
	sum := sha1.Sum(slices.Concat(parts...))
	return sum[:]
}
