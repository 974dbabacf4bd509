package keystore

// Encrypted PKCS #8 keys. Kafka users mostly have PBE-SHA1-3DES keys, because older JDKs cannot
// read PBES2, and neither go-pkcs12 nor youmark/pkcs8 decrypts those outside a PKCS12 file.

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/des"
	"crypto/pbkdf2"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/sha512"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/binary"
	"errors"
	"hash"
	"slices"
	"unicode/utf16"
)

const (
	oidPBES2       = "1.2.840.113549.1.5.13"
	oidPBKDF2      = "1.2.840.113549.1.5.12"
	oidPBESHA13DES = "1.2.840.113549.1.12.1.3"

	maxIterations = 5_000_000 // as in the JDK
)

var errEncryption = errors.New("the key's encryption is damaged or not supported: convert it with `openssl pkcs8 -topk8 -v2 aes256`")

var pbkdf2Hashes = map[string]func() hash.Hash{
	"":                    sha1.New, // the default
	"1.2.840.113549.2.7":  sha1.New,
	"1.2.840.113549.2.9":  sha256.New,
	"1.2.840.113549.2.10": sha512.New384,
	"1.2.840.113549.2.11": sha512.New,
}

var cbcCiphers = map[string]struct {
	keyBytes int
	create   func([]byte) (cipher.Block, error)
}{
	"1.2.840.113549.3.7":      {24, des.NewTripleDESCipher},
	"2.16.840.1.101.3.4.1.2":  {16, aes.NewCipher},
	"2.16.840.1.101.3.4.1.22": {24, aes.NewCipher},
	"2.16.840.1.101.3.4.1.42": {32, aes.NewCipher},
}

// kdfParams is PBKDF2-params of RFC 8018. Its required fields are pkcs-12PbeParams of RFC 7292.
type kdfParams struct {
	Salt       []byte
	Iterations int
	KeyLength  int                      `asn1:"optional"`
	PRF        pkix.AlgorithmIdentifier `asn1:"optional"`
}

func parseKDF(a pkix.AlgorithmIdentifier) (p kdfParams, ok bool) {
	_, err := asn1.Unmarshal(a.Parameters.FullBytes, &p)
	return p, err == nil && p.Iterations > 0 && p.Iterations <= maxIterations
}

func decryptPKCS8(der []byte, password string) (any, error) {
	var info struct {
		Scheme pkix.AlgorithmIdentifier
		Data   []byte
	}
	if _, err := asn1.Unmarshal(der, &info); err != nil {
		return nil, errEncryption
	}
	block, iv, err := deriveCipher(info.Scheme, password)
	if err != nil || len(iv) != block.BlockSize() || len(info.Data)%block.BlockSize() != 0 {
		return nil, errEncryption
	}
	cipher.NewCBCDecrypter(block, iv).CryptBlocks(info.Data, info.Data)
	key, err := x509.ParsePKCS8PrivateKey(info.Data) // ignores the padding after the key
	if err != nil {
		return nil, errKeyPassword
	}
	return key, nil
}

func deriveCipher(scheme pkix.AlgorithmIdentifier, password string) (block cipher.Block, iv []byte, err error) {
	if p, ok := parseKDF(scheme); ok && scheme.Algorithm.String() == oidPBESHA13DES {
		block, err = des.NewTripleDESCipher(pkcs12KDF(password, p, 1, 24))
		return block, pkcs12KDF(password, p, 2, des.BlockSize), err
	}
	var pbes2 struct{ KDF, Cipher pkix.AlgorithmIdentifier }
	if _, err := asn1.Unmarshal(scheme.Parameters.FullBytes, &pbes2); err != nil || scheme.Algorithm.String() != oidPBES2 {
		return nil, nil, errEncryption
	}
	p, ok := parseKDF(pbes2.KDF)
	prf, c := pbkdf2Hashes[p.PRF.Algorithm.String()], cbcCiphers[pbes2.Cipher.Algorithm.String()]
	if !ok || pbes2.KDF.Algorithm.String() != oidPBKDF2 || prf == nil || c.create == nil {
		return nil, nil, errEncryption
	}
	key, err := pbkdf2.Key(prf, password, p.Salt, p.Iterations, c.keyBytes)
	if err == nil {
		block, err = c.create(key)
	}
	return block, pbes2.Cipher.Parameters.Bytes, err
}

// pkcs12KDF is RFC 7292, appendix B.2, with SHA-1. purpose is 1 for a key and 2 for an IV.
func pkcs12KDF(password string, p kdfParams, purpose byte, size int) []byte {
	const v = sha1.BlockSize
	repeatToBlocks := func(b []byte) []byte { return bytes.Repeat(b, v)[:(len(b)+v-1)/v*v] }
	var bmp []byte
	for _, unit := range utf16.Encode([]rune(password + "\x00")) {
		bmp = binary.BigEndian.AppendUint16(bmp, unit)
	}
	input := slices.Concat(repeatToBlocks([]byte{purpose}), repeatToBlocks(p.Salt), repeatToBlocks(bmp))
	var out []byte
	for len(out) < size {
		digest := sha1.Sum(input)
		for range p.Iterations - 1 {
			digest = sha1.Sum(digest[:])
		}
		out = append(out, digest[:]...)
		for chunk := range slices.Chunk(input[v:], v) { // adds the repeated digest and 1
			for i, carry := v-1, 1; i >= 0; i-- {
				carry += int(chunk[i]) + int(digest[i%sha1.Size])
				chunk[i], carry = byte(carry), carry>>8
			}
		}
	}
	return out[:size]
}
