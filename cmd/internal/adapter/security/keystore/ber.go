package keystore

import (
	"bytes"
	"encoding/asn1"
	"errors"
)

// maxNesting limits the recursion of toDER. It is far above the depth of any real PKCS12 structure.
const maxNesting = 32

var errBER = errors.New("invalid ASN.1")

// toDER converts the first BER value of data to DER, the stricter encoding that encoding/asn1 reads. Key
// stores from Bouncy Castle and NSS use BER's indefinite lengths and split octet strings, and Java accepts
// those files.
func toDER(data []byte, depth int) (der, rest []byte, err error) {
	const constructed, numberMask, indefinite = 0x20, 0x1f, 0x80
	if len(data) < 2 || data[0]&numberMask == numberMask || depth > maxNesting {
		return nil, nil, errBER
	}
	v := asn1.RawValue{Class: int(data[0] >> 6), Tag: int(data[0] & numberMask), IsCompound: data[0]&constructed != 0}
	if v.IsCompound && data[1] == indefinite {
		v.Bytes, rest, err = childrenToDER(data[2:], true, depth)
	} else {
		v.Bytes, rest, err = definiteContent(data[1:])
		if err == nil && v.IsCompound {
			v.Bytes, _, err = childrenToDER(v.Bytes, false, depth)
		}
	}
	if err == nil && v.Class == asn1.ClassUniversal && v.Tag == asn1.TagOctetString {
		v.Bytes, err = octets(v)
		v.IsCompound = false
	}
	if err == nil {
		der, err = asn1.Marshal(v)
	}
	return der, rest, err
}

// childrenToDER converts a sequence of BER values to DER. If the flag "terminated" is set, the sequence ends
// at an end-of-contents marker, and otherwise at the end of data.
func childrenToDER(data []byte, terminated bool, depth int) (der, rest []byte, err error) {
	for terminated || len(data) > 0 {
		if rest, end := bytes.CutPrefix(data, []byte{0, 0}); end && terminated {
			return der, rest, nil
		}
		var child []byte
		if child, data, err = toDER(data, depth+1); err != nil {
			return nil, nil, err
		}
		der = append(der, child...)
	}
	return der, nil, nil
}

// definiteContent reads a BER length and then that many bytes from data, which must not be empty.
func definiteContent(data []byte) (content, rest []byte, err error) {
	size := uint64(data[0])
	data = data[1:]
	if size >= 0x80 {
		n := int(size - 0x80)
		if n == 0 || n > min(4, len(data)) {
			return nil, nil, errBER
		}
		size = 0
		for _, b := range data[:n] {
			size = size<<8 | uint64(b)
		}
		data = data[n:]
	}
	if size > uint64(len(data)) {
		return nil, nil, errBER
	}
	return data[:size], data[size:], nil
}

// octets returns the content of the octet string v, joining its parts if BER has split it. It does not check
// v's tag, which may be implicit.
func octets(v asn1.RawValue) (joined []byte, err error) {
	if !v.IsCompound {
		return v.Bytes, nil
	}
	for rest := v.Bytes; len(rest) > 0 && err == nil; {
		var part []byte
		rest, err = asn1.Unmarshal(rest, &part)
		joined = append(joined, part...)
	}
	return joined, err
}

func unmarshalBER(data []byte, out any) error {
	der, _, err := toDER(data, 0)
	if err == nil {
		_, err = asn1.Unmarshal(der, out)
	}
	return err
}
