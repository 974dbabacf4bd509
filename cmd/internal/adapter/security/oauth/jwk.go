package oauth

// This file parses JSON Web Keys (RFC 7517, 7518 and 8037). It does not use go-jose's parser, which ignores
// key_ops and refuses some encodings that identity providers publish and Kafka accepts.

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rsa"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"math"
	"math/big"
	"slices"
	"strings"

	"github.com/go-jose/go-jose/v4/json" // unlike encoding/json, matches field names case-sensitively
)

const (
	minRSABits = 2048  // RFC 7518, section 3.3
	maxRSABits = 16384 // as in the JDK
)

var curves = map[string]elliptic.Curve{"P-256": elliptic.P256(), "P-384": elliptic.P384(), "P-521": elliptic.P521()}

type publicKey interface{ Equal(crypto.PublicKey) bool }

// verificationKey is a key of the identity provider that may verify tokens.
type verificationKey struct {
	id, algorithm string // either may be empty
	public        publicKey
}

// skippedKey describes an unusable key in a JSON Web Key Set, and why it was skipped.
type skippedKey struct {
	index  int
	id     string
	reason error
}

type jwk struct {
	Type       string   `json:"kty"`
	ID         string   `json:"kid"`
	Algorithm  string   `json:"alg"`
	Use        *string  `json:"use"`
	Operations []string `json:"key_ops"`
	Chain      []string `json:"x5c"`
	N          string   `json:"n"`
	E          string   `json:"e"`
	Curve      string   `json:"crv"`
	X          string   `json:"x"`
	Y          string   `json:"y"`
}

// parseKeySet parses a JSON Web Key Set, and skips the keys that it cannot use. It fails only if data is not a
// key set. An empty set is valid.
func parseKeySet(data []byte) (keys []verificationKey, skipped []skippedKey, err error) {
	var document struct {
		Keys []json.RawMessage `json:"keys"`
	}
	if err := json.Unmarshal(data, &document); err != nil {
		return nil, nil, err
	} else if document.Keys == nil {
		return nil, nil, errors.New(`it has no member "keys"`)
	}
	for i, raw := range document.Keys {
		var k jwk
		var public publicKey
		err := json.Unmarshal(raw, &k)
		if err == nil {
			public, err = k.decode()
		}
		if err != nil {
			skipped = append(skipped, skippedKey{i, k.ID, err})
		} else {
			keys = append(keys, verificationKey{k.ID, k.Algorithm, public})
		}
	}
	return keys, skipped, nil
}

func (k *jwk) decode() (public publicKey, err error) {
	switch {
	case k.Use != nil && *k.Use != "sig":
		return nil, fmt.Errorf("its use is %.40q, not sig", *k.Use)
	case k.Operations != nil && !slices.Contains(k.Operations, "verify"):
		return nil, errors.New("its key_ops lack verify")
	case strings.HasPrefix(k.Algorithm, "RSA-OAEP"), strings.HasPrefix(k.Algorithm, "ECDH-"), k.Algorithm == "RSA1_5":
		return nil, fmt.Errorf("its algorithm %.40q is for encryption", k.Algorithm)
	case k.Type == "RSA":
		public, err = k.decodeRSA()
	case k.Type == "EC" && curves[k.Curve] != nil:
		public, err = k.decodeEC(curves[k.Curve])
	case k.Type == "OKP" && k.Curve == "Ed25519":
		public, err = k.decodeEd25519()
	case k.Type == "EC", k.Type == "OKP":
		return nil, fmt.Errorf("its curve %.40q is not P-256, P-384, P-521 or Ed25519", k.Curve)
	default:
		return nil, fmt.Errorf("its type %.40q is not RSA, EC or OKP", k.Type)
	}
	if err != nil || len(k.Chain) == 0 {
		return public, err
	}
	if cert, err := x509.ParseCertificate(decodeBase64(k.Chain[0])); err != nil {
		return nil, fmt.Errorf("its x5c is invalid: %w", err)
	} else if !public.Equal(cert.PublicKey) {
		return nil, errors.New("its x5c has another key")
	}
	return public, nil
}

func (k *jwk) decodeRSA() (publicKey, error) {
	n, e := decodeInteger(k.N), decodeInteger(k.E)
	switch {
	case n.Bit(0) == 0 || e.Bit(0) == 0:
		return nil, errors.New("its n or e is missing or invalid")
	case n.BitLen() < minRSABits || n.BitLen() > maxRSABits:
		return nil, fmt.Errorf("it has %d bits, and RSA keys need %d to %d", n.BitLen(), minRSABits, maxRSABits)
	case !e.IsInt64() || e.Int64() < 3 || e.Int64() > math.MaxInt32:
		return nil, errors.New("its exponent is out of range")
	}
	return &rsa.PublicKey{N: n, E: int(e.Int64())}, nil
}

// decodeEC accepts coordinates with more or fewer leading zeros than RFC 7518 asks for.
func (k *jwk) decodeEC(curve elliptic.Curve) (publicKey, error) {
	const uncompressed = 4
	point := []byte{uncompressed}
	size := (curve.Params().BitSize + 7) / 8
	for _, coordinate := range []*big.Int{decodeInteger(k.X), decodeInteger(k.Y)} {
		if coordinate.BitLen() <= 8*size {
			point = append(point, coordinate.FillBytes(make([]byte, size))...)
		}
	}
	key, err := ecdsa.ParseUncompressedPublicKey(curve, point)
	if err != nil {
		return nil, errors.New("its x and y are not a point on its curve")
	}
	return key, nil
}

func (k *jwk) decodeEd25519() (publicKey, error) {
	x := decodeBase64(k.X)
	if len(x) != ed25519.PublicKeySize {
		return nil, fmt.Errorf("its x does not have %d bytes", ed25519.PublicKeySize)
	}
	return ed25519.PublicKey(x), nil
}

func decodeInteger(text string) *big.Int { return new(big.Int).SetBytes(decodeBase64(text)) }

var toURLAlphabet = strings.NewReplacer("+", "-", "/", "_", "=", "", " ", "", "\t", "")

// decodeBase64 decodes standard or URL-safe base64, with optional padding and white space. It returns nil for
// invalid input.
func decodeBase64(text string) []byte {
	data, err := base64.RawURLEncoding.DecodeString(toURLAlphabet.Replace(text))
	if err != nil {
		return nil
	}
	return data
}
