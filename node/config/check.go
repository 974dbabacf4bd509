package config

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
)

// Check returns a [*ValueError] if value is not valid for the setting d. The error never contains a password.
func (d *Def) Check(value string) error {
	if d.Type != Password && holdsSecret(value) {
		return &ValueError{Name: d.Name, Value: "[hidden]", Why: "The value holds a private key or a password: " +
			"check the setting's name, and that its line does not end with a backslash"}
	}
	if err := d.validate(value); err != nil {
		return err
	}
	if v := d.canonical(value); d.Status == Refused && v != "" && v != d.Default {
		return d.invalid(value, d.Reason+": remove the setting to run without it")
	}
	return nil
}

// holdsSecret reports whether a value appears to contain a secret. In the wrong setting, a secret would be
// exposed by error messages and DescribeConfigs.
func holdsSecret(value string) bool {
	return slices.ContainsFunc([]string{"PRIVATE KEY-----", "sasl.jaas.config=", "LoginModule required", ".password=", ".secret="},
		func(mark string) bool { return strings.Contains(value, mark) })
}

// trim removes the white space around a value. As in Kafka, a password loses only ASCII spaces and control
// characters. d may be nil.
func (d *Def) trim(value string) string {
	if d != nil && d.Type == Password {
		return strings.TrimFunc(value, func(r rune) bool { return r <= ' ' })
	}
	return strings.TrimSpace(value)
}

func (d *Def) invalid(value, why string) error {
	if d.Type == Password {
		value = "[hidden]"
	}
	return &ValueError{Name: d.Name, Value: value, Why: why}
}

// validate checks value against the setting's type and validator. It ignores d.Status, which says whether
// Seedlog supports the setting.
func (d *Def) validate(value string) error {
	v := strings.TrimSpace(value)
	why := ""
	switch d.Type {
	case Boolean:
		if !strings.EqualFold(v, "true") && !strings.EqualFold(v, "false") {
			why = "Expected value to be either true or false"
		}
	case Int, Short, Long:
		n, err := strconv.ParseInt(v, 10, d.Type.bits())
		if err != nil {
			return d.invalid(value, "Not a number of type "+d.Type.String())
		}
		why = d.outOfRange(n < d.min, n > d.max)
	case Double:
		f, err := strconv.ParseFloat(v, 64)
		if err != nil || math.IsNaN(f) {
			return d.invalid(value, "Not a number of type DOUBLE")
		}
		value = d.canonical(v)
		why = d.outOfRange(f < float64(d.min), f > float64(d.max)) //float: a configured value is in its bounds or not
	case List:
		list := SplitList(v)
		for _, e := range list {
			if why := d.notAllowed(e); why != "" {
				return d.invalid(e, why)
			}
		}
		value = "[" + strings.Join(list, ", ") + "]"
		if d.nonEmpty && len(list) == 0 {
			return d.invalid(v, "List must not be empty")
		}
	default:
		why = d.notAllowed(v)
		if d.nonEmpty && v == "" {
			why = "String must be non-empty"
		}
	}
	if why == "" && d.rule != nil {
		why = d.rule(d.Name, d.canonical(v))
	}
	if why != "" {
		return d.invalid(value, why)
	}
	return nil
}

func (d *Def) outOfRange(below, above bool) string {
	switch {
	case d.ranged && below:
		return fmt.Sprintf("Value must be at least %d", d.min)
	case d.ranged && above:
		return fmt.Sprintf("Value must be no more than %d", d.max)
	}
	return ""
}

func (d *Def) notAllowed(v string) string {
	matches := func(s string) bool { return s == v || (d.foldCase && strings.EqualFold(s, v)) }
	switch {
	case len(d.oneOf) == 0 || slices.ContainsFunc(d.oneOf, matches):
		return ""
	case d.foldCase:
		return "String must be one of (case insensitive): " + strings.Join(d.oneOf, ", ")
	}
	return "String must be one of: " + strings.Join(d.oneOf, ", ")
}

// canonical returns value in the form in which Kafka prints it after parsing it, such as "true" for " TRUE".
func (d *Def) canonical(value string) string {
	v := strings.TrimSpace(value)
	switch d.Type {
	case Boolean:
		return strings.ToLower(v)
	case List:
		return strings.Join(SplitList(v), ",")
	case Int, Short, Long:
		if n, err := strconv.ParseInt(v, 10, 64); err == nil {
			return strconv.FormatInt(n, 10)
		}
	case Double:
		if n, err := strconv.ParseInt(v, 10, 64); err == nil {
			return strconv.FormatInt(n, 10) + ".0"
		}
	}
	return v
}

func checkNotZero(_, value string) string {
	if value == "0" {
		return "Value must be unlimited (-1) or at least 1"
	}
	return ""
}

func checkGzipLevel(_, value string) string {
	if n, _ := strconv.Atoi(value); n != -1 && (n < 1 || n > 9) {
		return "Value must be between 1 and 9 or equal to -1"
	}
	return ""
}

func checkThrottled(name, value string) string {
	if value == "*" {
		return ""
	}
	digits := func(s string) bool { return s != "" && strings.Trim(s, "0123456789") == "" }
	for _, e := range SplitList(value) {
		if partition, broker, _ := strings.Cut(e, ":"); e != "" && !(digits(partition) && digits(broker)) {
			return name + " must be the literal '*' or a list of replicas in the following format: [partitionId]:[brokerId],[partitionId]:[brokerId],..."
		}
	}
	return ""
}
