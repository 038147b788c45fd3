package text

import (
	"hash/crc32"
	"slices"
	"strings"
	"unicode"

	"github.com/dejaq/fasti/executor/eval/kernel"
	"github.com/dejaq/fasti/kv/base/unicode15"
	"github.com/dejaq/fasti/kv/column/vector"
)

// RecentEntries returns the string functions that PostgreSQL has added since version 15.
func RecentEntries() kernel.Table {
	of := func(f func(s string) vector.Datum) kernel.Entry {
		return kernel.OfDatums(func(_ *kernel.Env, args []vector.Datum) (vector.Datum, error) { return f(args[0].S), nil })
	}
	checksum := func(polynomial uint32) kernel.Entry {
		return of(func(s string) vector.Datum {
			return vector.IntDatum(int64(crc32.Checksum([]byte(s), crc32.MakeTable(polynomial))))
		})
	}
	return kernel.Table{
		"crc32(bytea)":  checksum(crc32.IEEE),
		"crc32c(bytea)": checksum(crc32.Castagnoli),
		"reverse(bytea)": of(func(s string) vector.Datum {
			b := []byte(s)
			slices.Reverse(b)
			return vector.StringDatum(string(b))
		}),
		"casefold(text)": of(func(s string) vector.Datum { return vector.StringDatum(strings.Map(foldCase, s)) }),
		"unicode_assigned(text)": of(func(s string) vector.Datum {
			return vector.BoolDatum(!strings.ContainsFunc(s, func(r rune) bool { return !unicode15.IsAssigned(r) }))
		}),
		"unicode_version()": kernel.OfDatums(func(*kernel.Env, []vector.Datum) (vector.Datum, error) {
			return vector.StringDatum(unicode15.Version), nil
		}),
	}
}

// foldCase maps all cases of a letter to the same one. For example, both lower cases of Σ become σ.
func foldCase(r rune) rune {
	if unicode.SimpleFold(r) == r {
		return r
	}
	return unicode15.ToLower(unicode15.ToUpper(r))
}
