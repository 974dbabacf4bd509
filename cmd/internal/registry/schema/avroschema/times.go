package avroschema

import (
	"math"
	"math/big"
	"strconv"
	"strings"
	"time"
)

// timeType is a logical type that counts units since 1970 or since midnight.
type timeType struct {
	kind   string
	unit   time.Duration
	layout string
}

const (
	day         = 24 * time.Hour
	clockLayout = "15:04:05.999999"
	localLayout = "2006-01-02T15:04:05.999999999"
)

var timeTypes = map[string]timeType{
	"date":                   {"int", day, time.DateOnly},
	"time-millis":            {"int", time.Millisecond, clockLayout},
	"time-micros":            {"long", time.Microsecond, clockLayout},
	"timestamp-millis":       {"long", time.Millisecond, time.RFC3339Nano},
	"timestamp-micros":       {"long", time.Microsecond, time.RFC3339Nano},
	"timestamp-nanos":        {"long", time.Nanosecond, time.RFC3339Nano},
	"local-timestamp-millis": {"long", time.Millisecond, localLayout},
	"local-timestamp-micros": {"long", time.Microsecond, localLayout},
	"local-timestamp-nanos":  {"long", time.Nanosecond, localLayout},
}

// format prints a time outside the day, which MySQL allows, as a duration, or as a number if it is too long for that.
func (t timeType) format(units int64) any {
	if t.unit == day {
		return time.Unix(units*int64(day/time.Second), 0).UTC().Format(t.layout)
	}
	if t.layout == clockLayout {
		if limit := int64(math.MaxInt64 / t.unit); units < -limit || units > limit {
			return units
		}
		if d := time.Duration(units) * t.unit; d < 0 || d >= day {
			return d.String()
		}
	}
	perSecond := int64(time.Second / t.unit)
	return time.Unix(units/perSecond, units%perSecond*int64(t.unit)).UTC().Format(t.layout)
}

func (t timeType) example() string {
	return time.Date(2024, time.February, 29, 12, 30, 1, 0, time.UTC).Format(t.layout)
}

// count returns the units in a time as ToJSON prints it. It never rounds.
func (t timeType) count(text string, at *path) (string, error) {
	parse := parseMoment
	if t.layout == clockLayout {
		parse = parseTimeOfDay
	}
	moment, ok := parse(t.layout, text)
	if !ok {
		return "", at.errorf("expected a time like %s", t.example())
	}
	nanos := new(big.Int).Mul(big.NewInt(moment.Unix()), big.NewInt(int64(time.Second)))
	nanos.Add(nanos, big.NewInt(int64(moment.Nanosecond())))
	units, rest := nanos.QuoRem(nanos, big.NewInt(int64(t.unit)), new(big.Int))
	if rest.Sign() != 0 {
		return "", at.errorf("the time is more precise than %v", t.unit)
	}
	return units.String(), nil
}

// parseTimeOfDay returns a time on the first day of 1970.
func parseTimeOfDay(layout, text string) (time.Time, bool) {
	if d, err := time.ParseDuration(text); err == nil && (d < 0 || d >= day) {
		return time.Unix(0, int64(d)), true
	}
	t, err := time.Parse(layout, text)
	return t.AddDate(1970, 0, 0), err == nil
}

// parseMoment also reads the years before 0 and after 9999, which time.Parse refuses. The calendar repeats every 400 years.
func parseMoment(layout, text string) (time.Time, bool) {
	digits, _, _ := strings.Cut(strings.TrimPrefix(text, "-"), "-")
	end := len(digits)
	if strings.HasPrefix(text, "-") {
		end++
	}
	year, err := strconv.ParseInt(text[:end], 10, 31)
	if err != nil || len(digits) < 4 {
		return time.Time{}, false
	}
	similar := 2000 + int(year)%400
	t, err := time.Parse(layout, strconv.Itoa(similar)+text[end:])
	return t.UTC().AddDate(int(year)-similar, 0, 0), err == nil
}
