package jvm

import (
	"crypto/ecdsa"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"
)

// This file applies the JVM's restrictions of TLS versions, cipher suites, key exchange
// groups and key sizes to crypto/tls.

// The JVM's properties that ParseTLSPolicy reads.
const (
	DisabledAlgorithms = "jdk.tls.disabledAlgorithms"
	NamedGroups        = "jdk.tls.namedGroups"
)

// TLSProperties lists the properties that ParseTLSPolicy reads.
var TLSProperties = []string{DisabledAlgorithms, NamedGroups}

// neverUsed matches the algorithms that Seedlog's TLS configuration never offers or accepts.
var neverUsed = strings.Fields(`
	sslv* tlsv1 tlsv1.1 dtls* rc2* rc4* des des_* des40* desede 3des* idea* null *anon *export* krb5* md2* md4* md5* hmacmd5
	dsa dss *withdsa dsa_* dh dh_* dhe dhe_* diffiehellman ecdh ecdh_* sha1with* rsa_md5 *_sha1 sha224with* *_sha224
	ffdhe* x448 ed448 sect* secp1* secp224k1 secp256k1 brainpool* x9.62`)

// suiteParts maps the JVM's names for the components of a cipher suite, such as "cbc", to patterns that match
// the names of all suites with that component.
var suiteParts = map[string]string{
	"cbc": "*_cbc_*", "aes_128_cbc": "*_aes_128_cbc_*", "aes_256_cbc": "*_aes_256_cbc_*",
	"gcm": "*_gcm_*", "aes_128_gcm": "*_aes_128_gcm_*", "aes_256_gcm": "*_aes_256_gcm_*",
	"chacha20-poly1305": "*_chacha20_*", "ecdhe_rsa": "tls_ecdhe_rsa_*", "ecdhe_ecdsa": "tls_ecdhe_ecdsa_*",
	"sha1": "*_sha", "sha-1": "*_sha", "hmacsha1": "*_sha",
}

// namedGroup is a TLS key exchange group. Its curve field is the name that certificates use for the same elliptic
// curve, or "" if there is none.
type namedGroup struct {
	name  string
	id    tls.CurveID
	curve string
	bits  int
}

var knownGroups = []namedGroup{
	{"x25519mlkem768", tls.X25519MLKEM768, "", 0},
	{"secp256r1mlkem768", tls.SecP256r1MLKEM768, "", 256},
	{"secp384r1mlkem1024", tls.SecP384r1MLKEM1024, "", 384},
	{"x25519", tls.X25519, "", 0},
	{"secp256r1", tls.CurveP256, "P-256", 256},
	{"secp384r1", tls.CurveP384, "P-384", 384},
	{"secp521r1", tls.CurveP521, "P-521", 521},
}

// TLSPolicy restricts TLS versions, cipher suites, groups and key sizes. The zero value allows everything.
type TLSPolicy struct {
	// Groups lists the allowed key exchange groups, for use as tls.Config.CurvePreferences.
	Groups []tls.CurveID

	names           []string // the names of the disabled TLS versions and key exchange groups
	suites          []string // patterns of disabled cipher suites
	rsaBits, ecBits int      // minimum key sizes
}

// ParseTLSPolicy builds a TLSPolicy from those settings that [TLSProperties] lists. Its errors never quote a setting's value.
func ParseTLSPolicy(settings map[string]string) (p TLSPolicy, err error) {
	spaced := strings.NewReplacer("<=", " <= ", "<", " < ")
	for i, entry := range split(settings[DisabledAlgorithms]) {
		if !p.disable(strings.Fields(spaced.Replace(entry))) {
			return p, fmt.Errorf("entry %d of %s cannot be applied: remove it, and use ssl.enabled.protocols and ssl.cipher.suites", i+1, DisabledAlgorithms)
		}
	}
	named := split(settings[NamedGroups])
	for _, g := range knownGroups {
		if (len(named) == 0 || slices.Contains(named, g.name)) && p.allowsGroup(g) {
			p.Groups = append(p.Groups, g.id)
		}
	}
	switch len(p.Groups) {
	case 0:
		return p, fmt.Errorf("%s and %s leave no key exchange group: allow x25519, secp256r1, secp384r1 or secp521r1", NamedGroups, DisabledAlgorithms)
	case len(knownGroups):
		p.Groups = nil
	}
	return p, nil
}

func split(list string) (entries []string) {
	for entry := range strings.SplitSeq(strings.ToLower(strings.Trim(list, `"' `)), ",") {
		entry = strings.TrimSpace(entry)
		if entry != "" {
			entries = append(entries, entry)
		}
	}
	return entries
}

func matches(name string, patterns []string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool {
		ok, _ := path.Match(pattern, name)
		return ok
	})
}

// disable adds one entry of jdk.tls.disabledAlgorithms, split into words, to p. It returns false if the entry
// is not supported.
func (p *TLSPolicy) disable(words []string) bool {
	name := words[0]
	switch {
	case matches(name, neverUsed), strings.Join(words, " ") == "include jdk.disabled.namedcurves":
	case len(words) == 4 && words[1] == "keysize" && (words[2] == "<" || words[2] == "<="):
		return p.requireBits(name, words[2], words[3])
	case len(words) > 1:
		return false
	case strings.HasPrefix(name, "tls_"), strings.HasPrefix(name, "ssl_"):
		p.suites = append(p.suites, name)
	case suiteParts[name] != "":
		p.suites = append(p.suites, suiteParts[name])
	case name == "tlsv1.2", name == "tlsv1.3", slices.ContainsFunc(knownGroups, func(g namedGroup) bool { return g.name == name }):
		p.names = append(p.names, name)
	default:
		return false
	}
	return true
}

func (p *TLSPolicy) requireBits(algorithm, operator, size string) bool {
	bits, err := strconv.Atoi(size)
	if operator == "<=" {
		bits++
	}
	switch algorithm {
	case "rsa":
		p.rsaBits = max(p.rsaBits, bits)
	case "ec":
		p.ecBits = max(p.ecBits, bits)
	default:
		return false
	}
	return err == nil
}

func (p TLSPolicy) allowsGroup(g namedGroup) bool {
	curve, _, _ := strings.Cut(g.name, "mlkem") // disabling a curve also disables the hybrid ML-KEM group that uses it
	return !slices.Contains(p.names, g.name) && !slices.Contains(p.names, curve) && (g.bits == 0 || g.bits >= p.ecBits)
}

// AllowsVersion reports whether a version, such as TLSv1.2, is allowed.
func (p TLSPolicy) AllowsVersion(name string) bool {
	return !slices.Contains(p.names, strings.ToLower(name))
}

// AllowsSuite reports whether the cipher suite with this standard name is allowed.
func (p TLSPolicy) AllowsSuite(name string) bool { return !matches(strings.ToLower(name), p.suites) }

// CheckChain returns an error if any certificate in the chain has a key that is too small or uses a disabled
// curve.
func (p TLSPolicy) CheckChain(chain []*x509.Certificate) error {
	for _, cert := range chain {
		allowed := true
		switch key := cert.PublicKey.(type) {
		case *rsa.PublicKey:
			allowed = key.N.BitLen() >= p.rsaBits
		case *ecdsa.PublicKey:
			curve := key.Params()
			disabled := func(g namedGroup) bool { return g.curve == curve.Name && !p.allowsGroup(g) }
			allowed = curve.BitSize >= p.ecBits && !slices.ContainsFunc(knownGroups, disabled)
		}
		if !allowed {
			return fmt.Errorf("%s does not allow the key of certificate %q", DisabledAlgorithms, cert.Subject)
		}
	}
	return nil
}
