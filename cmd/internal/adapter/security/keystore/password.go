package keystore

import (
	"encoding/binary"
	"slices"
	"unicode/utf16"
)

// spellings returns the texts that a password may have been when its store was written. Kafka reads
// properties as ISO 8859-1, so each byte of a UTF-8 password is one character to it. The empty
// password is encoded with or without its terminator; Java writes the latter as one NUL.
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

// utf16BE is the encoding of passwords in JKS stores.
func utf16BE(text string) (b []byte) {
	for _, unit := range utf16.Encode([]rune(text)) {
		b = binary.BigEndian.AppendUint16(b, unit)
	}
	return b
}

// bmpPassword is the encoding of passwords in RFC 7292, appendix B.1.
func bmpPassword(password string) []byte {
	if password == "\x00" {
		return nil
	}
	return utf16BE(password + "\x00")
}
