package keystore

import (
	"encoding/binary"
	"slices"
	"unicode/utf16"
)

// spellings returns the variants of password to try on a store. Kafka reads properties files as ISO 8859-1, so
// one variant has a character for each byte of the UTF-8 password. An empty password may have been encoded
// with or without a NUL terminator; as in Java, "\x00" stands for the form without.
func spellings(password string) []string {
	if password == "" {
		return []string{"", "\x00"}
	}
	latin1 := make([]rune, len(password))
	for i, b := range []byte(password) {
		latin1[i] = rune(b)
	}
	return slices.Compact([]string{password, string(latin1)})
}

// utf16BE encodes text as big-endian UTF-16, the encoding that JKS stores use for passwords.
func utf16BE(text string) (b []byte) {
	for _, unit := range utf16.Encode([]rune(text)) {
		b = binary.BigEndian.AppendUint16(b, unit)
	}
	return b
}

// bmpPassword encodes a password for PKCS #12, as NUL-terminated big-endian UTF-16 (RFC 7292, appendix B.1).
// The special value "\x00" gives no bytes at all; see spellings.
func bmpPassword(password string) []byte {
	if password == "\x00" {
		return nil
	}
	return utf16BE(password + "\x00")
}
