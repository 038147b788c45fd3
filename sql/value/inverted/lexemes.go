package inverted

import (
	"slices"

	"github.com/dejaq/fasti/sql/value/textsearch"
)

// prefixBytes is the length of the beginning of a lexeme that has a term of its own. A search for a
// shorter prefix cannot use the index.
const prefixBytes = 3

func (k Key) appendLexemes(dst []int64, value []byte) []int64 {
	for word := range textsearch.Words(string(value)) { // every operator fails on a malformed vector, and reports it
		if dst = append(dst, extend(k.root(), stepLexeme, []byte(word))); len(word) >= prefixBytes {
			dst = append(dst, k.prefixTerm(word))
		}
	}
	return dst
}

func (k Key) prefixTerm(text string) int64 {
	return extend(k.root(), stepPrefix, []byte(text[:prefixBytes]))
}

// Matches returns the Search for key @@ query.
func (k Key) Matches(query []byte) Search {
	q, err := textsearch.ParseQuery(string(query))
	switch {
	case err != nil:
		return All()
	case q == nil:
		return nil
	}
	return k.searchOf(q)
}

func (k Key) searchOf(q *textsearch.Query) Search {
	switch q.Op {
	case textsearch.Operand:
		if !q.Prefix {
			return Search{{extend(k.root(), stepLexeme, []byte(q.Text))}}
		}
		if len(q.Text) >= prefixBytes {
			return Search{{k.prefixTerm(q.Text)}}
		}
	case textsearch.And, textsearch.Phrase:
		return k.searchOf(q.Left).And(k.searchOf(q.Right))
	case textsearch.Or:
		if either := slices.Concat(k.searchOf(q.Left), k.searchOf(q.Right)); len(either) <= maxAlternatives && !either.IsAll() {
			return either
		}
	default: // a row without a lexeme has no term for that
	}
	return All()
}
