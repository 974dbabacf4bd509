package avroschema

import (
	"encoding/base64"
	"fmt"
	"math"

	"seedlog/cmd/internal/registry/schema"
)

func (d *decoder) scalar(s *shape) any {
	switch s.kind {
	case "boolean":
		b := d.littleEndian(1)
		if b > 1 {
			d.fail(schema.ErrTruncated)
		}
		return b == 1
	case "int":
		return s.integerValue(d.within(math.MinInt32, math.MaxInt32))
	case "long":
		return s.integerValue(d.long())
	case "float":
		return finiteOrName(math.Float32frombits(uint32(d.littleEndian(4))))
	case "double":
		return finiteOrName(math.Float64frombits(d.littleEndian(8)))
	case "string":
		return string(d.take(d.long()))
	case "bytes":
		return d.content(s, d.long())
	case "fixed":
		return d.content(s, int64(s.size))
	case "enum":
		if i := d.within(0, int64(len(s.names))-1); d.err == nil {
			return s.names[i]
		}
	}
	return nil
}

func (s *shape) integerValue(n int64) any {
	if s.logicalType == "" {
		return n
	}
	return timeTypes[s.logicalType].format(n)
}

func finiteOrName[F float32 | float64](f F) any {
	switch {
	case math.IsNaN(float64(f)):
		return "NaN"
	case math.IsInf(float64(f), 1):
		return "Infinity"
	case math.IsInf(float64(f), -1):
		return "-Infinity"
	}
	return f
}

// content reads bytes or a fixed.
func (d *decoder) content(s *shape, size int64) any {
	if s.logicalType == "duration" {
		return object{"months": d.littleEndian(4), "days": d.littleEndian(4), "milliseconds": d.littleEndian(4)}
	}
	b := d.take(size)
	switch {
	case d.err != nil:
		return nil
	case s.logicalType == "":
		return base64.StdEncoding.EncodeToString(b)
	case s.logicalType == "uuid":
		return fmt.Sprintf("%x-%x-%x-%x-%x", b[:4], b[4:6], b[6:8], b[8:10], b[10:])
	case size > decimalMaxBytes:
		d.fail(fmt.Errorf("a decimal is longer than %d bytes", decimalMaxBytes))
		return nil
	case s.logicalType == "decimal":
		return formatDecimal(b, s.scale)
	}
	return d.bigDecimal(b)
}

// bigDecimal spends the zeros that the scale in the data stands for.
func (d *decoder) bigDecimal(content []byte) any {
	inner := decoder{rest: content}
	unscaled := inner.take(inner.long())
	scale := inner.long()
	switch {
	case inner.err != nil || len(inner.rest) > 0:
		d.fail(schema.ErrTruncated)
	case scale < -scaleMax || scale > scaleMax:
		d.fail(fmt.Errorf("the scale of a decimal is beyond %d", scaleMax))
	default:
		d.fail(d.Spend(0, abs(int(scale))))
		return formatDecimal(unscaled, int(scale))
	}
	return nil
}
