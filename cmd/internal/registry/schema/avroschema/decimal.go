package avroschema

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"encoding/json"
	"math/big"
	"strconv"
	"strings"
)

// These limits bound the time to print a decimal, which grows faster than its length.
const (
	decimalMaxBytes  = 128
	decimalMaxDigits = 308 // of a number with decimalMaxBytes
	scaleMax         = 1 << 14
)

// formatDecimal prints an integer in two's complement, of which scale digits follow the point.
func formatDecimal(unscaled []byte, scale int) json.Number {
	n := new(big.Int).SetBytes(unscaled)
	sign := ""
	if len(unscaled) > 0 && unscaled[0] >= 0x80 {
		n = n.Sub(powerOf256(len(unscaled)), n)
		sign = "-"
	}
	digits := n.String()
	switch {
	case scale > 0:
		digits = strings.Repeat("0", max(0, scale+1-len(digits))) + digits
		digits = digits[:len(digits)-scale] + "." + digits[len(digits)-scale:]
	case n.Sign() != 0:
		digits += strings.Repeat("0", -scale)
	}
	return json.Number(sign + digits)
}

func powerOf256(exponent int) *big.Int { return new(big.Int).Lsh(big.NewInt(1), uint(8*exponent)) }

// decimal is the exact value of a JSON number. Equal values are equal structs.
type decimal struct {
	negative bool
	digits   string // without zeros at either end
	exponent int
}

// parseDecimal does not expand the exponent, which may be huge.
func parseDecimal(number string) decimal {
	mantissa, exponentText, _ := strings.Cut(strings.ToLower(number), "e")
	exponent, _ := strconv.ParseInt(cmp.Or(exponentText, "0"), 10, 30) // the nearest value, if it is out of range
	mantissa, negative := strings.CutPrefix(mantissa, "-")
	whole, fraction, _ := strings.Cut(mantissa, ".")
	padded := strings.TrimLeft(whole+fraction, "0")
	digits := strings.TrimRight(padded, "0")
	if digits == "" {
		return decimal{}
	}
	return decimal{negative, digits, int(exponent) - len(fraction) + len(padded) - len(digits)}
}

// unscaled returns the shortest two's complement of the value with a scale. It never rounds.
func (d decimal) unscaled(scale, precision int, at *path) ([]byte, error) {
	zeros := d.exponent + scale
	digitsMax := min(cmp.Or(precision, decimalMaxDigits), decimalMaxDigits)
	switch {
	case d.digits == "":
		return []byte{0}, nil
	case zeros < 0:
		return nil, at.errorf("the number would have to be rounded to the decimal's scale of %d", scale)
	case len(d.digits)+zeros > digitsMax:
		return nil, at.errorf("the number needs more than the decimal's %d digits", digitsMax)
	}
	n, _ := new(big.Int).SetString(d.digits+strings.Repeat("0", zeros), 10)
	if !d.negative {
		return n.FillBytes(make([]byte, n.BitLen()/8+1)), nil
	}
	size := new(big.Int).Sub(n, big.NewInt(1)).BitLen()/8 + 1
	return n.Sub(powerOf256(size), n).FillBytes(make([]byte, size)), nil
}

// decimalContent returns what the bytes or the fixed of a decimal or a big-decimal contain.
func (s *shape) decimalContent(number json.Number, at *path) ([]byte, error) {
	d := parseDecimal(string(number))
	if s.logicalType == "decimal" {
		content, err := d.unscaled(s.scale, s.precision, at)
		return signExtend(content, s.size), err
	}
	scale := -d.exponent
	if scale < 0 && len(d.digits)-scale <= decimalMaxDigits/2 { // an integer keeps its zeros, unless they are very many
		scale = 0
	}
	content, err := d.unscaled(scale, 0, at)
	return binary.AppendVarint(appendBytes(nil, content), int64(scale)), err
}

// signExtend pads a two's complement to the size of a fixed.
func signExtend(n []byte, size int) []byte {
	if len(n) == 0 || len(n) >= size || size > decimalMaxBytes {
		return n
	}
	sign := byte(int8(n[0]) >> 7)
	return append(bytes.Repeat([]byte{sign}, size-len(n)), n...)
}
