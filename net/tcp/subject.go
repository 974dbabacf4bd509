package tcp

import (
	"encoding/asn1"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"
)

// attributeSET is a relative distinguished name. The suffix SET makes encoding/asn1 treat it as a SET OF.
type attributeSET []struct {
	Type  asn1.ObjectIdentifier
	Value asn1.RawValue
}

// keywords are the attribute types that RFC 2253 names.
var keywords = map[string]string{
	"2.5.4.3": "CN", "2.5.4.6": "C", "2.5.4.7": "L", "2.5.4.8": "ST", "2.5.4.9": "STREET", "2.5.4.10": "O", "2.5.4.11": "OU",
	"0.9.2342.19200300.100.1.1": "UID", "0.9.2342.19200300.100.1.25": "DC",
}

// formatSubject formats a DER name like Java's X500Principal.getName, because ACLs that were
// written for Kafka contain that text. pkix.Name.String differs in order, keywords and escapes.
func formatSubject(der []byte) (string, error) {
	var sets []attributeSET
	if _, err := asn1.Unmarshal(der, &sets); err != nil {
		return "", fmt.Errorf("certificate subject: %w", err)
	}
	var names []string
	for _, set := range slices.Backward(sets) {
		var attributes []string
		for _, a := range set {
			attributes = append(attributes, formatAttribute(a.Type.String(), a.Value))
		}
		names = append(names, strings.Join(attributes, "+"))
	}
	return strings.Join(names, ","), nil
}

// attributeText decodes v if it has an ASN.1 string type that Java prints as text. It decodes T61String and
// BMPString by their own encodings. This differs on purpose from Java 17, which reads them as UTF-8 and can
// therefore give different names the same text.
func attributeText(v asn1.RawValue) (text string, ok bool) {
	if v.Class != asn1.ClassUniversal || v.IsCompound {
		return "", false
	}
	switch v.Tag {
	case asn1.TagUTF8String, asn1.TagPrintableString, asn1.TagIA5String, asn1.TagGeneralString:
		return string(v.Bytes), utf8.Valid(v.Bytes)
	case asn1.TagT61String, asn1.TagBMPString:
		_, err := asn1.Unmarshal(v.FullBytes, &text)
		return text, err == nil
	}
	return "", false
}

func formatAttribute(oid string, v asn1.RawValue) string {
	keyword, known := keywords[oid]
	if !known {
		return fmt.Sprintf("%s=#%x", oid, v.FullBytes)
	}
	value, ok := attributeText(v)
	if !ok {
		return fmt.Sprintf("%s=#%x", keyword, v.FullBytes)
	}
	first, end := len(value)-len(strings.TrimLeft(value, " \r")), len(strings.TrimRight(value, " \r"))
	out := []byte(keyword + "=")
	for i, c := range []byte(value) {
		switch {
		case c == 0:
			out = append(out, `\00`...)
		case i < first || i >= end || strings.IndexByte(`,=+<>#;"\`, c) >= 0:
			out = append(out, '\\', c)
		default:
			out = append(out, c)
		}
	}
	return string(out)
}
