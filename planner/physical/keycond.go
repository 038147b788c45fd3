package physical

import (
	"unicode/utf8"

	"github.com/dejaq/fasti/sql/expr"
)

// KeyOp is how a KeyCond restricts a key of an index; the first five are those of
// BoundOp.
type KeyOp uint8

// The conditions on a key. KeyIn takes any number of values, NULLs among them are no
// matches; KeyAny one array; KeyLike one pattern of LIKE, whose literal beginning
// counts. KeyContains and the following are for inverted indexes, and take their operator's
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
	KeyContains
	KeyOverlaps
	KeyHasKey
	KeyHasAnyKey
	KeyHasAllKeys
	keyOpEnd
)

func (o KeyOp) String() string {
	return [...]string{"<", "<=", "=", ">=", ">", "IN", "ANY", "IS NULL", "IS NOT NULL", "LIKE", "@>", "&&", "?", "?|", "?&"}[o]
}

// Fixes reports whether the condition leaves single values of the key, so that the
// next key can be looked at too.
func (o KeyOp) Fixes() bool {
	return o == KeyEqual || o == KeyIn || o == KeyAny || o == KeyNull
}

// KeyCond is what the conditions of a scan say about one key of its index.
type KeyCond struct {
	Key    int // place among the index's keys
	Op     KeyOp
	Values []expr.Expr // without columns, of the key's type (KeyAny: its array)
	// Cond is the conjunct of Filter that says just this, -1 if none does.
	Cond int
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

// ByKey reports whether the scan looks up one row by its key, which then needs no Filter.
func (s *Scan) ByKey() bool { return s.Exact && len(s.Key) > 0 }
