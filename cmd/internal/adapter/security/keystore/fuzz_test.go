package keystore

import (
	"bytes"
	"crypto"
	"encoding/asn1"
	"encoding/pem"
	"testing"
)

// limitIterations lowers the limit on key derivation iterations for the duration of the test, so that an input
// with a huge iteration count cannot stall the fuzzer.
func limitIterations(f *testing.F) {
	old := maxIterations
	maxIterations = 10_000
	f.Cleanup(func() { maxIterations = old })
}

// fuzzStores fuzzes the parsing of key stores, starting from the named test files. It adds each file both with
// and without the store's password. An empty password skips the integrity check, which a mutated store would
// fail.
func fuzzStores(f *testing.F, seeds ...string) {
	limitIterations(f)
	for _, names := range seeds {
		f.Add(read(f, names), "")
		f.Add(read(f, names), "store-secret")
	}
	f.Fuzz(func(t *testing.T, data []byte, password string) {
		original := bytes.Clone(data)
		pairs, err := Keys(data, password, "key-secret")
		if err == nil && len(pairs) == 0 {
			t.Error("neither a key nor an error")
		}
		for _, pair := range pairs {
			if public := pair.PrivateKey.(crypto.Signer).Public(); !public.(interface{ Equal(crypto.PublicKey) bool }).Equal(pair.Leaf.PublicKey) {
				t.Error("the certificate is not the key's")
			}
		}
		if certs, _, err := Trusted(data, password); err == nil && len(certs) == 0 {
			t.Error("neither a certificate nor an error")
		}
		if !bytes.Equal(data, original) {
			t.Error("the input was changed")
		}
	})
}

func FuzzJKS(f *testing.F) { fuzzStores(f, "server.jks", "trust.jks", "rare/roots.jks") }

func FuzzPKCS12(f *testing.F) {
	fuzzStores(f, "rare/unencrypted.p12", "rare/cacerts.p12", "rare/mac-only.p12", "rare/empty-password.p12",
		"rare/sha384.p12", "rare/rc2-128.p12", "rfc9579/a1.p12")
}

func FuzzPEM(f *testing.F) {
	fuzzStores(f, "key.pem server.pem ca.pem", "key-pkcs1.pem server.pem", "key-aes.pem server.pem", "rare/trusted.pem rare/brainpool.pem")
}

func FuzzEncryptedKey(f *testing.F) {
	limitIterations(f)
	for _, name := range []string{"key-pbe.pem", "key-aes.pem", "key-des3.pem", "rare/key-md5.pem"} {
		block, _ := pem.Decode(read(f, name))
		f.Add(block.Bytes)
	}
	f.Fuzz(func(t *testing.T, der []byte) {
		if key, err := decryptPKCS8(der, "key-secret"); (key == nil) == (err == nil) {
			t.Errorf("got a key of type %T and the error %v", key, err)
		}
	})
}

func FuzzBER(f *testing.F) {
	f.Add([]byte("\x30\x80\x24\x80\x04\x01a\x04\x81\x01b\x00\x00\xa0\x03\x02\x01\x03\x00\x00"))
	f.Fuzz(func(t *testing.T, ber []byte) {
		der, _, err := toDER(ber, 0)
		if err != nil {
			return
		}
		if rest, err := asn1.Unmarshal(der, new(asn1.RawValue)); err != nil || len(rest) > 0 {
			t.Errorf("%x is not one DER value: %v", der, err)
		}
		if again, _, err := toDER(der, 0); err != nil || !bytes.Equal(again, der) {
			t.Errorf("%x changes to %x: %v", der, again, err)
		}
	})
}
