package consume

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"encoding/json/jsontext"
	"strconv"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"
)

// This file writes the lines of --format json. It appends field by field, because json.Marshal would take several times as long
// as all the rest of the command.

func appendJSON(to []byte, r *kgo.Record) []byte {
	return appendParts(to, r, decodedPart{bytes: r.Key}, decodedPart{bytes: r.Value})
}

func appendParts(to []byte, r *kgo.Record, key, value decodedPart) []byte {
	to = appendText(append(to, `{"topic":`...), []byte(r.Topic))
	to = strconv.AppendInt(append(to, `,"partition":`...), int64(r.Partition), 10)
	to = strconv.AppendInt(append(to, `,"offset":`...), r.Offset, 10)
	to = strconv.AppendInt(append(to, `,"timestamp":`...), r.Timestamp.UnixMilli(), 10)
	to = key.appendJSON(append(to, `,"key":`...))
	to = value.appendJSON(append(to, `,"value":`...))
	if len(r.Headers) > 0 {
		to = append(to, `,"headers":[`...)
		for _, h := range r.Headers {
			to = appendText(append(to, `{"key":`...), []byte(h.Key))
			to = append(appendBytes(append(to, `,"value":`...), h.Value), "},"...)
		}
		to[len(to)-1] = ']'
	}

	// With --schema-registry, a key or value may have its schema, or the reason why it was not decoded.
	if key.schema != nil {
		to = appendValue(append(to, `,"keySchema":`...), key.schema)
	}
	if value.schema != nil {
		to = appendValue(append(to, `,"valueSchema":`...), value.schema)
	}
	if key.reason != "" {
		to = appendValue(append(to, `,"keyError":`...), key.reason)
	}
	if value.reason != "" {
		to = appendValue(append(to, `,"valueError":`...), value.reason)
	}
	return append(to, "}\n"...)
}

func (p decodedPart) appendJSON(to []byte) []byte {
	if p.schema != nil {
		return appendValue(to, json.RawMessage(p.bytes))
	}
	return appendBytes(to, p.bytes)
}

// appendBytes appends null, a string, or {"base64": ...} if b is not valid UTF-8.
func appendBytes(to, b []byte) []byte {
	switch {
	case b == nil:
		return append(to, "null"...)
	case utf8.Valid(b):
		return appendText(to, b)
	}
	return append(base64.StdEncoding.AppendEncode(append(to, `{"base64":"`...), b), `"}`...)
}

// appendText appends a string as json.Marshal writes it. That also escapes the characters of HTML, and U+2028 and U+2029,
// which some readers take for line ends. Both of those begin with the byte E2.
func appendText(to, text []byte) []byte {
	for _, c := range []byte("<>&\xe2") {
		if bytes.IndexByte(text, c) >= 0 {
			return appendValue(to, string(text))
		}
	}
	to, _ = jsontext.AppendQuote(to, text) // it has replaced the invalid UTF-8 that it reports
	return to
}

func appendValue(to []byte, v any) []byte {
	b, err := json.Marshal(v)
	if err != nil {
		panic(err) // unreachable, because every caller's value can be encoded
	}
	return append(to, b...)
}
