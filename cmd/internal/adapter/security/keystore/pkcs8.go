package keystore

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"errors"
)

// encryptedKey is EncryptedPrivateKeyInfo of RFC 5208.
type encryptedKey struct {
	Scheme pkix.AlgorithmIdentifier
	Data   []byte
}

func decryptPKCS8(der []byte, password string) (any, error) {
	var info encryptedKey
	if _, err := asn1.Unmarshal(der, &info); err != nil {
		return nil, errors.New("the encrypted private key is damaged")
	}
	plain, err := decrypt(info.Scheme, info.Data, password)
	if err == errDecrypt {
		return nil, errKeyPassword
	} else if err != nil {
		return nil, err
	}
	return parsePKCS8(plain)
}

func parsePKCS8(der []byte) (any, error) {
	key, err := x509.ParsePKCS8PrivateKey(der)
	if err != nil {
		return nil, errKeyType
	}
	return key, nil
}
