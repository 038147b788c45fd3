package path

import (
	"strconv"
	"strings"

	"github.com/dejaq/fasti/kv/column/decimal"
	"github.com/dejaq/fasti/sql/value/json"
)

// convert applies one of the methods that turn a scalar into a number, a boolean or a string.
func (r *run) convert(x *Item, it item, found *list) outcome {
	accepted, fits := "a string or numeric value", it.is(json.String) || it.is(json.Number)
	if x.Kind == ToBoolean {
		accepted, fits = "a boolean, string, or numeric value", fits || it.is(json.Bool)
	}
	if x.Kind == ToString {
		accepted, fits = "a boolean, string, numeric, or datetime value", fits || it.is(json.Bool) || it.time != nil
	}
	if !fits {
		return r.fail(notNumeric, "jsonpath item method .%s() can only be applied to %s", x.Kind.name(), accepted)
	}
	written := string(it.plain().AppendPlain(nil))
	var result json.Value
	typeName := x.Kind.name()
	switch x.Kind {
	case ToString:
		result = text([]byte(written))
	case ToBoolean:
		result = booleanOf(it, written)
	case ToNumber:
		typeName = "numeric"
		if d, err := decimal.Parse(written); err == nil && d.IsFinite() {
			result = numberOf(d)
		}
	case ToInteger:
		result = integerOf(it, written, 32)
	default:
		result = integerOf(it, written, 64)
	}
	if result == nil {
		return r.fail(notNumeric, `argument "%s" of jsonpath item method .%s() is invalid for type %s`, written, x.Kind.name(), typeName)
	}
	return r.literal(x, result, found)
}

// integerOf rounds a number or reads a string. It returns nil unless the result fits the bits.
func integerOf(it item, written string, bits int) json.Value {
	if it.is(json.Number) {
		rounded, err := it.Decimal().Round(0)
		if err != nil {
			return nil
		}
		written = string(numberOf(rounded).AppendText(nil))
	}
	n, err := strconv.ParseInt(strings.TrimSpace(written), 10, bits)
	if err != nil {
		return nil
	}
	return integer(n)
}

// booleanOf reads an integer, or a word that SQL takes for a boolean. It returns nil for anything else.
func booleanOf(it item, written string) json.Value {
	word := strings.ToLower(written)
	begins := func(full string) bool { return word != "" && strings.HasPrefix(full, word) }
	isTrue := begins("true") || begins("yes") || word == "on" || word == "1"
	isFalse := begins("false") || begins("no") || word == "of" || word == "off" || word == "0"
	if n, err := strconv.ParseInt(written, 10, 32); err == nil && it.is(json.Number) {
		isTrue, isFalse = n != 0, n == 0
	}
	if !isTrue && !isFalse {
		return nil
	}
	return build(func(b *json.Builder) { b.Bool(isTrue) })
}
