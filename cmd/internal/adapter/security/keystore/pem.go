package keystore

import (
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"regexp"
	"strings"
)

// pemBlock matches a PEM block. Unlike encoding/pem, it needs no line breaks, because a value in a properties
// file loses them. Like Kafka, it accepts any number of dashes. The capture groups are the label, the headers,
// the body and the END marker. The last group is empty if the block is truncated.
var pemBlock = regexp.MustCompile(`-+ ?BEGIN\s*([A-Z0-9][A-Z0-9 .]*?) ?-+((?:\s*[\w-]+:[^\r\n]*[\r\n])*)([A-Za-z0-9+/=\s]*)(-+ ?END)?`)

func decodePEM(data []byte) (store contents, err error) {
	var keys [][]string
	for _, m := range pemBlock.FindAllStringSubmatch(string(data), -1) {
		switch label := m[1]; {
		case strings.HasSuffix(label, "PRIVATE KEY"):
			keys = append(keys, m)
		case strings.HasSuffix(label, "CERTIFICATE"):
			der, err := pemBody(m)
			if err != nil {
				return contents{}, err
			}
			store.trusted = append(store.trusted, der)
		}
	}
	if len(keys) > 0 {
		decrypt := func(password string) (any, error) { return pemKey(keys, password) }
		store.keys = []keyEntry{{decrypt: decrypt, others: store.trusted}}
	}
	return store, nil
}

func pemBody(match []string) ([]byte, error) {
	der, err := base64.RawStdEncoding.DecodeString(strings.TrimRight(strings.Join(strings.Fields(match[3]), ""), "="))
	if err != nil || match[4] == "" {
		return nil, fmt.Errorf("a PEM %s block is damaged or incomplete", match[1])
	}
	return der, nil
}

func pemKey(matches [][]string, password string) (key any, err error) {
	if len(matches) > 1 {
		return nil, fmt.Errorf("expected one private key, found %d", len(matches))
	}
	m := matches[0]
	if strings.Contains(m[2], "Proc-Type") || strings.TrimSpace(m[3]) == "Proc" {
		return nil, errors.New("the key has OpenSSL's legacy encryption: convert it with `openssl pkcs8 -topk8 -v2 aes256 -in FILE`")
	}
	der, err := pemBody(m)
	if err != nil {
		return nil, err
	}
	if m[1] == "ENCRYPTED PRIVATE KEY" {
		return decryptPKCS8(der, password)
	}
	// Try each key format regardless of the PEM label, because Kafka reads a PKCS #8 key under any label.
	if key, err = x509.ParsePKCS1PrivateKey(der); err != nil {
		if key, err = x509.ParseECPrivateKey(der); err != nil {
			return parsePKCS8(der)
		}
	}
	return key, nil
}
