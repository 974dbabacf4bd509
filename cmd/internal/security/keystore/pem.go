package keystore

import (
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"regexp"
	"strings"
)

// pemBlock matches a block even without line breaks, which a properties file removes from a
// value. encoding/pem requires them. A block that is cut short matches without its last group.
var pemBlock = regexp.MustCompile(`-----BEGIN ([A-Z0-9 ]+)-----([A-Za-z0-9+/=\s]*)(-----END)?`)

type block struct {
	label string
	der   []byte
}

func pemBlocks(data []byte, labelSuffix string) ([]block, error) {
	var blocks []block
	for _, m := range pemBlock.FindAllStringSubmatch(string(data), -1) {
		if !strings.HasSuffix(m[1], labelSuffix) {
			continue
		}
		body := strings.Join(strings.Fields(m[2]), "")
		if body == "Proc" { // the header Proc-Type
			return nil, errors.New("the key has OpenSSL's legacy encryption: convert it with `openssl pkcs8 -topk8`")
		}
		der, err := base64.StdEncoding.DecodeString(body)
		if err != nil || m[3] == "" {
			return nil, fmt.Errorf("a PEM %s block is damaged or incomplete", labelSuffix)
		}
		blocks = append(blocks, block{m[1], der})
	}
	return blocks, nil
}

func pemCertificates(data []byte) ([]*x509.Certificate, error) {
	blocks, err := pemBlocks(data, "CERTIFICATE")
	if err != nil {
		return nil, err
	}
	var der []byte
	for _, b := range blocks {
		der = append(der, b.der...)
	}
	return x509.ParseCertificates(der)
}

func pemKey(data []byte, password string) (any, error) {
	blocks, err := pemBlocks(data, "PRIVATE KEY")
	switch {
	case err != nil:
		return nil, err
	case len(blocks) == 0:
		return nil, errNoKey
	case len(blocks) > 1:
		return nil, fmt.Errorf("expected one private key, found %d", len(blocks))
	}
	switch b := blocks[0]; b.label {
	case "ENCRYPTED PRIVATE KEY":
		return decryptPKCS8(b.der, password)
	case "RSA PRIVATE KEY":
		return x509.ParsePKCS1PrivateKey(b.der)
	case "EC PRIVATE KEY":
		return x509.ParseECPrivateKey(b.der)
	default:
		return x509.ParsePKCS8PrivateKey(b.der)
	}
}
