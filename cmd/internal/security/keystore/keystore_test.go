package keystore

import (
	"bytes"
	"os"
	"strings"
	"testing"
)

// read joins files of testdata.
func read(t testing.TB, names string) (data []byte) {
	for name := range strings.FieldsSeq(names) {
		b, err := os.ReadFile("testdata/" + name)
		if err != nil {
			t.Fatal(err)
		}
		data = append(data, b...)
	}
	return data
}

var encryptedStores = []string{
	"server.jks", "server.p12", "legacy.p12",
	"key-pbe.pem server.pem ca.pem", "key-aes.pem server.pem ca.pem", "ca.pem server.pem key-des3.pem",
}

func TestKeysFromKeytoolAndOpenSSL(t *testing.T) {
	stores := map[string][]byte{
		"PKCS #1":        read(t, "key-pkcs1.pem server.pem ca.pem"),
		"no line breaks": bytes.ReplaceAll(read(t, "key.pem server.pem ca.pem"), []byte("\n"), nil),
	}
	for _, names := range encryptedStores {
		stores[names] = read(t, names)
		if _, err := Keys(stores[names], "wrong", "wrong"); err == nil || !strings.Contains(err.Error(), "password") {
			t.Errorf("%s with a wrong password: %v", names, err)
		}
	}
	for name, data := range stores {
		pairs, err := Keys(data, "store-secret", "key-secret")
		if err != nil || len(pairs) != 1 || len(pairs[0].Certificate) != 2 || pairs[0].Leaf.Subject.CommonName != "localhost" {
			t.Errorf("%s: want one key with a chain of two: %v", name, err)
		}
		if _, err := Keys(data[:len(data)-100], "store-secret", "key-secret"); err == nil {
			t.Errorf("%s is accepted without its end", name)
		}
	}
	for _, names := range []string{"trust.jks", "trust.p12", "ca.pem", "key.pem ca.pem", "generate", ""} {
		if _, err := Keys(read(t, names), "store-secret", ""); err == nil {
			t.Errorf("%q is accepted as a key store", names)
		}
	}
}

func TestTrustedCertificates(t *testing.T) {
	for _, c := range []struct{ file, password, want string }{
		{"ca.pem", "", "ca"},
		{"trust.jks", "store-secret", "ca"},
		{"trust.jks", "", "ca"},
		{"trust.jks", "wrong", ""},
		{"trust.p12", "store-secret", "ca"},
		{"trust.p12", "wrong", ""},
		{"server.p12", "store-secret", "ca localhost"},
		{"server.jks", "store-secret", "localhost"}, // the CA is only part of the key's chain
		{"legacy.p12", "store-secret", "localhost"},
		{"key.pem", "", ""},
	} {
		certs, err := Trusted(read(t, c.file), c.password)
		var names []string
		for _, cert := range certs {
			names = append(names, cert.Subject.CommonName)
		}
		if strings.Join(names, " ") != c.want || (err != nil) != (c.want == "") {
			t.Errorf("%+v: got %v, %v", c, names, err)
		}
	}
}

func FuzzStores(f *testing.F) {
	for _, names := range encryptedStores {
		f.Add(read(f, names))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		for _, password := range []string{"", "store-secret"} {
			if pairs, err := Keys(data, password, "key-secret"); err == nil && (len(pairs) == 0 || pairs[0].Leaf == nil) {
				t.Error("neither a key nor an error")
			}
		}
		if certs, err := Trusted(data, ""); err == nil && len(certs) == 0 {
			t.Error("neither a certificate nor an error")
		}
	})
}
