package physical

import (
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/dejaq/fasti/sql/expr"
)

// KeyOp is how a KeyCond restricts a column of a key.
type KeyOp uint8

// The conditions on a key. KeyIn takes any number of values, NULLs among them are no
// matches; KeyAny one array; KeyLike one pattern of LIKE, whose literal beginning
// counts; KeyPrefix a text with which the key begins; KeyRegex a regular expression, which counts if it
// is anchored at the start. KeyContains and the following are for inverted indexes, and take their operator's
// right operand.
const (
	KeyLess KeyOp = iota
	KeyAtMost
	KeyEqual
	KeyAtLeast
	KeyGreater
	KeyIn
	KeyAny
	KeyNull
	KeyNotNull
	KeyLike
	KeyPrefix
	KeyRegex
	KeyContains
	KeyOverlaps
	KeyHasKey
	KeyHasAnyKey
	KeyHasAllKeys
	KeyMatches
	KeyHasPath
	KeyMatchesPath
	// KeyEach has no values. It fixes the first column of an index to each value that the index has there,
	// including NULL, so that the next column can be searched. The scan finds those values when it opens.
	KeyEach
	keyOpEnd
)

func (o KeyOp) String() string {
	return [...]string{"<", "<=", "=", ">=", ">", "IN", "ANY", "IS NULL", "IS NOT NULL", "LIKE", "^@", "~", "@>", "&&", "?", "?|", "?&", "@@", "@?", "@@", "= EACH"}[o]
}

// Fixes reports whether the condition leaves single values of the key, so that the
// next key can be looked at too.
func (o KeyOp) Fixes() bool {
	return o == KeyEqual || o == KeyIn || o == KeyAny || o == KeyNull || o == KeyEach
}

// KeyCond is what the conditions of a scan say about one column of a key.
type KeyCond struct {
	Key int // position among the key's columns
	Op  KeyOp
	// Values have no columns. Package keytype can compare their type with the column's, or for KeyAny the
	// type of their elements.
	Values []expr.Expr
	// Cond is the conjunct of Filter that says just this, -1 if none does.
	Cond int
	// IsFed says that Values are parameters of a Feed. The condition then holds for some right row of that
	// join, or else the join drops the row.
	IsFed bool
	// IsInexact says that the values have another type than the column, and may lie between two keys.
	IsInexact bool
}

// Prefix returns what every text begins with that matches the value of a KeyLike, KeyPrefix or KeyRegex.
func (o KeyOp) Prefix(value string) string {
	switch o {
	case KeyLike:
		return LikePrefix(value)
	case KeyRegex:
		return regexPrefix(value)
	default:
		return value
	}
}

// IsPattern reports whether the condition compares the start of a text.
func (o KeyOp) IsPattern() bool { return o >= KeyLike && o <= KeyRegex }

// regexPrefix returns what every match of a regular expression begins with. It gives up at the first
// character that it does not know to be literal.
func regexPrefix(pattern string) string {
	rest, isAnchored := strings.CutPrefix(pattern, "^")
	if !isAnchored || strings.Contains(rest, "|") {
		return ""
	}
	// SIMILAR TO becomes ^(?:…)$. Without further parentheses, no quantifier can apply to that group.
	if inner, ok := strings.CutPrefix(rest, "(?:"); ok && strings.HasSuffix(inner, ")$") && strings.Count(inner, ")") == 1 {
		rest = inner
	}
	var prefix []rune
	for text := []rune(rest); len(text) > 0; text = text[1:] {
		switch c := text[0]; {
		case strings.ContainsRune("*?{", c): // the character before it is optional
			return string(prefix[:max(len(prefix)-1, 0)])
		case c == '\\' && len(text) > 1 && text[1] < utf8.RuneSelf && unicode.IsPunct(text[1]):
			text = text[1:]
		case strings.ContainsRune(`\^$.+()[]}`, c):
			// A comment, (?#…), is skipped, so a quantifier after it applies to the character before it.
			if c == '(' {
				prefix = prefix[:max(len(prefix)-1, 0)]
			}
			return string(prefix)
		}
		prefix = append(prefix, text[0])
	}
	return string(prefix)
}

// LikePrefix returns what every match of a pattern of LIKE begins with.
func LikePrefix(pattern string) string {
	var b []byte
	for i := 0; i < len(pattern); i++ {
		switch c := pattern[i]; c {
		case '%', '_':
			return string(b)
		case '\\':
			if i++; i == len(pattern) {
				return string(b)
			}
			fallthrough
		default:
			b = append(b, pattern[i])
		}
	}
	return string(b)
}

// AfterPrefix returns the least text above all that begin with s, which is not empty;
// ok is false when there is none.
func AfterPrefix(s string) (next string, ok bool) {
	r := []rune(s)
	for n := len(r); n > 0; n-- {
		switch c := r[n-1]; {
		case c == 0xd7ff:
			return string(append(r[:n-1], 0xe000)), true
		case c < utf8.MaxRune:
			return string(append(r[:n-1], c+1)), true
		}
	}
	return "", false
}
