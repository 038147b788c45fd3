package search

import (
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/dejaq/fasti/executor/eval/kernel"
	"github.com/dejaq/fasti/kv/base/unicode15"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// citextEntries has the string functions that ignore case for a citext. Its comparisons are in
// package compare, and the binder turns its pattern matches into those that ignore case.
func citextEntries() kernel.Table {
	return kernel.Table{
		"strpos(citext,citext)": kernel.OfDatums(func(_ *kernel.Env, args []vector.Datum) (vector.Datum, error) {
			before, _, found := strings.Cut(unicode15.Lower(args[0].S), unicode15.Lower(args[1].S))
			if !found {
				return vector.IntDatum(0), nil
			}
			return vector.IntDatum(int64(utf8.RuneCountInString(before) + 1)), nil
		}),
		"replace(citext,citext,citext)": kernel.OfDatums(func(e *kernel.Env, args []vector.Datum) (vector.Datum, error) {
			parts := splitIgnoringCase(args[0].S, args[1].S)
			if err := e.Charge(len(parts) * len(args[2].S)); err != nil {
				return vector.NullDatum, err
			}
			return vector.StringDatum(strings.Join(parts, args[2].S)), nil
		}),
		"split_part(citext,citext,int4)": kernel.OfDatums(func(_ *kernel.Env, args []vector.Datum) (vector.Datum, error) {
			parts, n := splitIgnoringCase(args[0].S, args[1].S), int(args[2].I)
			if n == 0 {
				return vector.NullDatum, sqlerr.New(sqlerr.InvalidParameterValue, "field position must not be zero")
			}
			if n < 0 {
				n += len(parts) + 1
			}
			if n < 1 || n > len(parts) {
				return vector.NullDatum, nil // unlike split_part of text, as in the extension
			}
			return vector.StringDatum(parts[n-1]), nil
		}),
		"translate(citext,citext,text)": kernel.OfDatums(func(_ *kernel.Env, args []vector.Datum) (vector.Datum, error) {
			from, to, replacements := []rune(unicode15.Lower(args[1].S)), []rune(args[2].S), map[rune]rune{}
			for i, r := range slices.Backward(from) { // the first mention of a character counts
				if replacements[r] = -1; i < len(to) {
					replacements[r] = to[i]
				}
			}
			return vector.StringDatum(strings.Map(func(r rune) rune {
				if other, ok := replacements[unicode15.ToLower(r)]; ok {
					return other
				}
				return r
			}, args[0].S)), nil
		}),
	}
}

// splitIgnoringCase is strings.Split for a separator of any case. An empty separator does not split.
func splitIgnoringCase(s, separator string) (parts []string) {
	if separator == "" {
		return []string{s}
	}
	// Lower case keeps the number of characters, but not always the number of bytes.
	take := func(like string) string {
		n := 0
		for range like {
			_, size := utf8.DecodeRuneInString(s[n:])
			n += size
		}
		taken := s[:n]
		s = s[n:]
		return taken
	}
	for part := range strings.SplitSeq(unicode15.Lower(s), unicode15.Lower(separator)) {
		parts = append(parts, take(part))
		take(separator)
	}
	return parts
}
