package keystore

import (
	"bytes"
	"crypto/x509"
	"encoding/asn1"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
)

// read returns the concatenated contents of files in testdata. Their names are separated by spaces.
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
		if err != nil || len(pairs) != 1 || len(pairs[0].Chain) != 2 || pairs[0].Leaf.Subject.CommonName != "localhost" {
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

func TestRareKeyStores(t *testing.T) {
	for _, c := range []struct {
		files, storePassword, keyPassword string
		keys                              int
	}{
		{"rare/sha384.p12", "store-secret", "", 1},
		{"rare/rc2-128.p12", "store-secret", "", 1},
		{"rare/unencrypted.p12", "anything", "", 1},
		{"rare/empty-password.p12", "", "", 1},
		{"rare/key-password.p12", "store-secret", "key-secret", 1},
		{"rare/two-keys.p12", "store-secret", "", 2},
		{"rare/unicode.p12", "pässwörd€", "", 1},
		{"rare/unicode-legacy.p12", "pässwörd€", "", 1},
		{"rare/unicode.jks", "pässwörd€", "", 1},
		{"rare/latin1.jks", "pässwörd€", "", 1},
		{"rare/key-md5.pem server.pem ca.pem", "", "key-secret", 1},
		{"rare/brainpool.pem key.pem server.pem ca.pem", "", "", 1},
	} {
		pairs, err := Keys(read(t, c.files), c.storePassword, c.keyPassword)
		if err != nil || len(pairs) != c.keys {
			t.Errorf("%s: %d keys, %v", c.files, len(pairs), err)
		}
		for _, pair := range pairs {
			if got := commonNames(pair.Chain); got != "localhost ca" || len(pair.Certificate.Certificate) != 2 {
				t.Errorf("%s: the chain is %q", c.files, got)
			}
		}
	}
}

func TestRefusedKeyStoresNameTheRemedy(t *testing.T) {
	for file, want := range map[string]string{
		"rare/roots.jceks": "-srcstoretype JCEKS", "rare/rc4.p12": "keytool -importkeystore", "rare/key-password.p12": "ssl.key.password",
	} {
		if _, err := Keys(read(t, file), "store-secret", ""); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want %s", file, err, want)
		}
	}
}

func commonNames(certs []*x509.Certificate) string {
	var names []string
	for _, cert := range certs {
		names = append(names, cert.Subject.CommonName)
	}
	return strings.Join(names, " ")
}

func TestTrustedCertificates(t *testing.T) {
	for _, c := range []struct{ files, password, want, skipped string }{
		{"ca.pem", "", "ca", ""},
		{"trust.jks", "store-secret", "ca", ""},
		{"trust.jks", "", "ca", ""},
		{"trust.jks", "wrong", "", ""},
		{"trust.p12", "store-secret", "ca", ""},
		{"trust.p12", "wrong", "", ""},
		{"trust.p12", "", "", ""},
		{"server.p12", "store-secret", "ca localhost", ""},
		{"server.jks", "store-secret", "localhost", ""}, // the CA is not trusted: this store has it only within the key's chain
		{"legacy.p12", "store-secret", "localhost", ""},
		{"rare/key-password.p12", "store-secret", "localhost", ""},
		{"key.pem", "", "", ""},
		{"rare/cacerts.p12", "changeit", "ca", "CN=brainpool"},
		{"rare/cacerts.p12", "", "ca", "CN=brainpool"},
		{"rare/mac-only.p12", "", "ca", "CN=brainpool"},
		{"rare/mac-only.p12", "wrong", "", ""},
		{"rare/roots.jks", "store-secret", "ca", "CN=brainpool"},
		{"rare/unmarked.p12", "store-secret", "", ""}, // Java finds no trusted certificate in this store either
		{"rare/trusted.pem rare/negative.pem", "", "ca negative", ""},
		{"rare/brainpool.pem ca.pem", "", "ca", "CN=brainpool"},
		{"ca.pem rare/ed448.pem", "", "ca", "CN=ed448"},
		{"rare/brainpool.pem", "", "", ""},
	} {
		certs, skipped, err := Trusted(read(t, c.files), c.password)
		if commonNames(certs) != c.want || (err != nil) != (c.want == "") ||
			(skipped == nil) != (c.skipped == "") || !strings.Contains(fmt.Sprint(skipped), c.skipped) {
			t.Errorf("%+v: got %q, %v, %v", c, commonNames(certs), skipped, err)
		}
	}
}

func TestPEMVariantsThatKafkaReads(t *testing.T) {
	for name, edit := range map[string]*strings.Replacer{
		"fewer dashes": strings.NewReplacer("-----", "---"),
		"old label":    strings.NewReplacer(" CERTIFICATE", " X509 CERTIFICATE"),
		"headers":      strings.NewReplacer("BEGIN CERTIFICATE-----", "BEGIN CERTIFICATE-----\nComment: a test"),
		"CRLF":         strings.NewReplacer("\n", "\r\n"),
		"no padding":   strings.NewReplacer("=", ""),
	} {
		if pairs, err := Keys([]byte(edit.Replace(string(read(t, "key.pem server.pem ca.pem")))), "", ""); err != nil || len(pairs[0].Chain) != 2 {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// indefinite converts DER to equivalent BER that uses indefinite lengths, and in which each octet string is
// split in two.
func indefinite(t *testing.T, der []byte) (ber []byte) {
	for len(der) > 0 {
		var v asn1.RawValue
		var err error
		if der, err = asn1.Unmarshal(der, &v); err != nil {
			t.Fatal(err)
		}
		switch {
		case v.IsCompound:
			ber = slices.Concat(ber, []byte{v.FullBytes[0], 0x80}, indefinite(t, v.Bytes), []byte{0, 0})
		case v.Tag == asn1.TagOctetString:
			first, _ := asn1.Marshal(v.Bytes[:1])
			second, _ := asn1.Marshal(v.Bytes[1:])
			ber = slices.Concat(ber, []byte{0x24, 0x80}, first, second, []byte{0, 0})
		default:
			ber = append(ber, v.FullBytes...)
		}
	}
	return ber
}

func TestPKCS12InBER(t *testing.T) {
	ber := indefinite(t, read(t, "legacy.p12"))
	if _, err := Keys(ber, "store-secret", ""); err != nil {
		t.Error(err)
	}
	if _, err := Keys(ber, "wrong", ""); err != errStorePassword {
		t.Errorf("a wrong password: %v", err)
	}
	if _, err := Keys(bytes.Repeat([]byte{0x30, 0x80}, 1<<20), "", ""); err != errPKCS12 {
		t.Errorf("deep nesting: %v", err)
	}
}

// The files are the test vectors in appendix A of RFC 9579.
func TestPBMAC1(t *testing.T) {
	for file, valid := range map[string]bool{"a1.p12": true, "a2.p12": true, "a4.p12": false, "a6.p12": false} {
		if _, err := Keys(read(t, "rfc9579/"+file), "1234", ""); (err == nil) != valid {
			t.Errorf("%s: %v", file, err)
		}
	}
}
