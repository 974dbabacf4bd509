package tlsconfig

import (
	"crypto/rsa"
	"crypto/x509"
	"math/big"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"seedlog/cmd/internal/adapter/jvm"
	"seedlog/cmd/internal/harness/testca"
)

func TestListenersShareADecodedStore(t *testing.T) {
	var l Loader
	ca := testca.New()
	keys := ca.KeyStore("a")
	var loaded []*Config
	for _, c := range [][2]string{{keys, "none"}, {keys, "required"}, {ca.KeyStore("b"), "none"}} {
		next, err := l.Load(settings(t, c[0], ca.TrustStore(), "ssl.client.auth", c[1]), nil)
		if err != nil {
			t.Fatal(err)
		}
		loaded = append(loaded, next)
	}
	if loaded[0].pairs[0].Leaf != loaded[1].pairs[0].Leaf || loaded[2].pairs[0].Leaf.Subject.CommonName != "b" || len(l.decoded) != 3 {
		t.Errorf("%d stores were decoded, want two key stores and the trust store", len(l.decoded))
	}
}

func TestTheJVMsRestrictionsApplyToBothSides(t *testing.T) {
	ca := testca.New()
	keys := ca.KeyStore("node")
	for _, c := range []struct {
		disabled, groups string // jdk.tls.disabledAlgorithms and jdk.tls.namedGroups on one side of the connection
		protocols, only  string // the TLS versions that the other side enables and, if set, its only key exchange group
		connects         bool
	}{
		{"SSLv3, TLSv1, RC4, DH keySize < 2048, RSA keySize < 2048, TLS_RSA_*", "", "TLSv1.2", "", true},
		{"TLSv1.2", "", "TLSv1.2", "", false},
		{"TLSv1.2", "", "TLSv1.3", "", true},
		{"ECDHE_ECDSA", "", "TLSv1.2", "", false},
		{"EC keySize < 384", "", "TLSv1.3", "", false},
		{"EC keySize <= 256", "", "TLSv1.3", "", false},
		{"EC keySize <= 255", "", "TLSv1.3", "", true},
		{"x25519", "", "TLSv1.3", "x25519", false},
		{"x25519", "", "TLSv1.3", "X25519MLKEM768", false},
		{"", "secp384r1, ffdhe2048", "TLSv1.3", "x25519", false},
		{"", `"SECP384R1,x25519"`, "TLSv1.3", "secp384r1", true},
	} {
		var sides []*Config
		for _, more := range []map[string]string{
			{jvm.DisabledAlgorithms: c.disabled, jvm.NamedGroups: c.groups},
			{"ssl.enabled.protocols": c.protocols, jvm.NamedGroups: c.only},
		} {
			more["ssl.keystore.key"] = keys
			more["ssl.truststore.certificates"] = ca.TrustStore()
			more["ssl.client.auth"] = "required"
			s, err := ClientSettings(more)
			if err != nil {
				t.Fatal(err)
			}
			side, err := Load(s, nil)
			if err != nil {
				t.Fatal(err)
			}
			sides = append(sides, side)
		}
		for i, client := range sides {
			if err := client.CheckServer(sides[1-i], ""); (err == nil) != c.connects {
				t.Errorf("%+v, side %d connects: %v", c, i, err)
			}
		}
	}
}

// OpenJDK 17 accepts a trust anchor whose key is below the minimum size, as its java.security file documents.
func TestTrustAnchorsAreExemptFromKeySizes(t *testing.T) {
	policy, err := jvm.ParseTLSPolicy(map[string]string{jvm.DisabledAlgorithms: "RSA keySize < 3072"})
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		bits    []uint // the RSA key size of each certificate, from the leaf to the trust anchor
		allowed bool
	}{{[]uint{3072, 2048}, true}, {[]uint{2048}, true}, {[]uint{2048, 4096}, false}, {[]uint{3072, 2048, 4096}, false}} {
		var chain []*x509.Certificate
		for _, bits := range c.bits {
			chain = append(chain, &x509.Certificate{PublicKey: &rsa.PublicKey{N: new(big.Int).Lsh(big.NewInt(1), bits-1)}})
		}
		if err := (&Config{policy: policy}).checkKeys([][]*x509.Certificate{chain}); (err == nil) != c.allowed {
			t.Errorf("keys of %v bits: %v", c.bits, err)
		}
	}
}

func TestAKubernetesSecretIsReloadedOnceBothFilesAreRenewed(t *testing.T) {
	ca, dir := testca.New(), t.TempDir()
	s := settings(t, "", ca.TrustStore(), "ssl.keystore.location", dir)
	var current *Config
	for range 2 {
		pem := ca.KeyStore("node")
		at := strings.Index(pem, "-----BEGIN CERTIFICATE")
		if err := os.WriteFile(filepath.Join(dir, "tls.key"), []byte(pem[:at]), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := Load(s, current); err == nil {
			t.Fatal("a key was loaded without its certificate")
		}
		if err := os.WriteFile(filepath.Join(dir, "tls.crt"), []byte(pem[at:]), 0o600); err != nil {
			t.Fatal(err)
		}
		next, err := Load(s, current)
		if err != nil || next == current {
			t.Fatalf("the new pair was not loaded: %v", err)
		}
		current = next
	}
}
