// Package unicode15 has the cases, classes and normal forms of characters as Unicode 15.0 defines them.
//
// Package unicode follows the release of Go, but these properties are a stored format. A key of the type
// citext is stored in lower case, and an index on lower(x) or to_tsvector(x) would miss rows if a
// character gained a case or became a letter. So later characters have no properties here, and the
// few changes to older ones are undone.
//
// Regular expressions that ignore case are an exception, because regexp/syntax folds by Go's own tables.
//
// The test compares every character with Unicode 15.0. If a new Go fails it, undo that change here too.
package unicode15

import (
	"bytes"
	"slices"
	"strings"
	"sync"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"
	"golang.org/x/text/unicode/rangetable"
)

// Version is the version of Unicode.
const Version = "15.0"

// firstGap is the first code point without a character.
const firstGap = 0x378

var (
	// Assigned has all characters, including those for private use.
	Assigned = rangetable.Assigned(Version + ".0")
	// Ll has the small letters, and later ones that are not Assigned. Unicode 17 has removed ʕ.
	Ll = rangetable.Merge(unicode.Ll, rangetable.New('ʕ'))
	// OtherAlphabetic has the marks and symbols that count as letters, and later ones that are not Assigned.
	OtherAlphabetic = otherAlphabetic()
)

func otherAlphabetic() *unicode.RangeTable {
	var list []rune
	rangetable.Visit(unicode.Other_Alphabetic, func(r rune) {
		// Unicode 16 has added these combining Latin letters.
		if (r < 0x363 || r > 0x36f) && (r < 0x1dd3 || r > 0x1de6) {
			list = append(list, r)
		}
	})
	return rangetable.New(list...)
}

// IsAssigned reports whether r is a character.
func IsAssigned(r rune) bool { return uint32(r) < firstGap || unicode.Is(Assigned, r) }

// In is unicode.In. Pass this package's table if it has one.
func In(r rune, tables ...*unicode.RangeTable) bool { return unicode.In(r, tables...) && IsAssigned(r) }

// IsLetterOrDigit reports whether r is a letter or a decimal digit.
func IsLetterOrDigit(r rune) bool {
	return (unicode.IsLetter(r) || unicode.IsDigit(r)) && IsAssigned(r)
}

// ToLower is unicode.ToLower.
func ToLower(r rune) rune { return otherCase(r, unicode.ToLower(r)) }

// ToUpper is unicode.ToUpper.
func ToUpper(r rune) rune { return otherCase(r, unicode.ToUpper(r)) }

// otherCase returns other, unless the pair is a later one. Two characters never become a pair after both exist.
func otherCase(r, other rune) rune {
	if other == r || IsAssigned(r) && IsAssigned(other) {
		return other
	}
	return r
}

// LaterCases returns the characters that Go folds into another one, although they have no other case in this version.
// The caller must not change the list.
var LaterCases = sync.OnceValue(func() []rune {
	// Unicode 15.1 has made these three pairs of existing characters.
	list := []rune{0x0390, 0x1fd3, 0x03b0, 0x1fe3, 0xfb05, 0xfb06}
	for _, cases := range unicode.CaseRanges {
		for r := rune(cases.Lo); r <= rune(cases.Hi); r++ {
			if other := unicode.SimpleFold(r); otherCase(r, other) != other {
				list = append(list, r)
			}
		}
	}
	return list
})

// EqualFold is bytes.EqualFold.
func EqualFold(a, b []byte) bool {
	if !bytes.EqualFold(a, b) {
		return false
	}
	return slices.EqualFunc(bytes.Runes(a), bytes.Runes(b), func(x, y rune) bool { return x == y || !slices.Contains(LaterCases(), x) })
}

// Lower is strings.ToLower.
func Lower(s string) string {
	for i := range len(s) {
		if s[i] >= utf8.RuneSelf {
			return strings.Map(ToLower, s)
		}
	}
	return strings.ToLower(s) // which is faster
}

// LowerBytes is bytes.ToLower.
func LowerBytes(b []byte) []byte {
	if slices.ContainsFunc(b, func(c byte) bool { return c >= utf8.RuneSelf }) {
		return bytes.Map(ToLower, b)
	}
	return bytes.ToLower(b)
}

// AppendNormal appends the normal form of s.
func AppendNormal(dst []byte, f norm.Form, s []byte) []byte {
	for len(s) > 0 {
		known, unknown, rest := cutUnassigned(s)
		dst, s = append(append(dst, f.Bytes(known)...), unknown...), rest
	}
	return dst
}

// IsNormal reports whether s is in a normal form.
func IsNormal(f norm.Form, s []byte) bool {
	for len(s) > 0 {
		known, _, rest := cutUnassigned(s)
		if !f.IsNormal(known) {
			return false
		}
		s = rest
	}
	return true
}

// cutUnassigned cuts s around its first code point that is no character. Nothing combines across that one.
func cutUnassigned(s []byte) (before, unassigned, after []byte) {
	i := bytes.IndexFunc(s, func(r rune) bool { return !IsAssigned(r) })
	if i < 0 {
		return s, nil, nil
	}
	_, size := utf8.DecodeRune(s[i:])
	return s[:i], s[i : i+size], s[i+size:]
}
