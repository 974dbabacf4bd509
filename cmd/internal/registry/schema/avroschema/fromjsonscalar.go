package avroschema

import (
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"math"
	"regexp"
	"strconv"
	"strings"
)

func (e *encoder) scalar(s *shape, v any, at *path) error {
	text, isString := v.(string)
	switch {
	case s.kind == "null" && v == nil:
	case s.kind == "boolean" && v == false:
		e.out = append(e.out, 0)
	case s.kind == "boolean" && v == true:
		e.out = append(e.out, 1)
	case s.kind == "string" && isString:
		e.out = appendBytes(e.out, text)
	case s.kind == "enum" && isString:
		i, ok := s.index[text]
		if !ok {
			return at.errorf("the %s has no symbol %.200q", s, text)
		}
		e.long(i)
	case s.kind == "int", s.kind == "long":
		return e.integer(s, v, at)
	case s.kind == "float", s.kind == "double":
		return e.float(s, v, at)
	case s.kind == "bytes", s.kind == "fixed":
		return e.bytes(s, v, at)
	default:
		return mismatch(s, v, at)
	}
	return nil
}

func (s *shape) bits() int {
	if s.kind == "int" || s.kind == "float" {
		return 32
	}
	return 64
}

func (e *encoder) integer(s *shape, v any, at *path) (err error) {
	number, isNumber := v.(json.Number)
	text, isString := v.(string)
	switch {
	case isNumber:
		text = string(number)
		if s.logicalType != "" || text == "-0" {
			e.liberties++
		}
	case isString && s.logicalType != "" && !e.inDefault:
		if text, err = timeTypes[s.logicalType].count(text, at); err != nil {
			return err
		}
	default:
		return mismatch(s, v, at)
	}
	n, err := strconv.ParseInt(text, 10, s.bits())
	if err != nil {
		return at.errorf("%.40s is not an integer of %d bits", v, s.bits())
	}
	e.out = binary.AppendVarint(e.out, n)
	return nil
}

var notFinite = map[string]float64{"NaN": math.Float64frombits(0x7ff8 << 48), "Infinity": math.Inf(1), "-Infinity": math.Inf(-1)}

func (e *encoder) float(s *shape, v any, at *path) (err error) {
	name, _ := v.(string)
	f, isName := notFinite[name]
	if number, ok := v.(json.Number); ok {
		if f, err = strconv.ParseFloat(string(number), s.bits()); err != nil {
			return at.errorf("%.40s is too large for a %s", number, s)
		}
		if parseDecimal(strconv.FormatFloat(f, 'e', -1, s.bits())) != parseDecimal(string(number)) {
			e.liberties++
		}
	} else if !isName {
		return mismatch(s, v, at)
	}
	if s.kind == "float" {
		e.out = binary.LittleEndian.AppendUint32(e.out, math.Float32bits(float32(f)))
	} else {
		e.out = binary.LittleEndian.AppendUint64(e.out, math.Float64bits(f))
	}
	return nil
}

func (e *encoder) bytes(s *shape, v any, at *path) error {
	read := s.documentContent
	if e.inDefault {
		read = s.defaultContent
	}
	content, err := read(v, at)
	switch {
	case err != nil:
		return err
	case s.kind == "bytes":
		e.out = appendBytes(e.out, content)
	case len(content) != s.size:
		return at.errorf("the %s has %d bytes, and the value has %d", s, s.size, len(content))
	default:
		e.out = append(e.out, content...)
	}
	return nil
}

// defaultContent reads a string with a character for each byte.
func (s *shape) defaultContent(v any, at *path) (content []byte, err error) {
	text, ok := v.(string)
	if !ok {
		return nil, mismatch(s, v, at)
	}
	for _, r := range text {
		if r > math.MaxUint8 {
			return nil, at.errorf("the character %U is not a byte", r)
		}
		content = append(content, byte(r))
	}
	if s.logicalType == "decimal" { // Kafka Connect does not pad the default of a fixed
		content = signExtend(content, s.size)
	}
	return content, nil
}

var uuidText = regexp.MustCompile(`^[[:xdigit:]]{8}(-[[:xdigit:]]{4}){3}-[[:xdigit:]]{12}$`)

// documentContent reads bytes or a fixed as ToJSON prints them.
func (s *shape) documentContent(v any, at *path) ([]byte, error) {
	switch v := v.(type) {
	case json.Number:
		if s.logicalType == "decimal" || s.logicalType == "big-decimal" {
			return s.decimalContent(v, at)
		}
	case object:
		if s.logicalType == "duration" {
			return durationContent(v, at)
		}
	case string:
		if s.logicalType == "uuid" && uuidText.MatchString(v) {
			return hex.DecodeString(strings.ReplaceAll(v, "-", ""))
		}
		if s.logicalType == "" {
			return base64Content(v, at)
		}
	}
	return nil, mismatch(s, v, at)
}

func base64Content(text string, at *path) ([]byte, error) {
	content, err := base64.StdEncoding.Strict().DecodeString(text)
	if err != nil || strings.ContainsAny(text, "\r\n") {
		return nil, at.errorf("expected bytes in Base64")
	}
	return content, nil
}

func durationContent(v object, at *path) (content []byte, err error) {
	parts := []string{"months", "days", "milliseconds"}
	for _, part := range parts {
		number, _ := v[part].(json.Number)
		n, err := strconv.ParseUint(string(number), 10, 32)
		if err != nil || len(v) != len(parts) {
			return nil, at.errorf("a duration has exactly months, days and milliseconds, as unsigned integers of 32 bits")
		}
		content = binary.LittleEndian.AppendUint32(content, uint32(n))
	}
	return content, nil
}
