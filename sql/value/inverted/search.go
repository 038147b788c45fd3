package inverted

import (
	"slices"

	"github.com/dejaq/fasti/kv/column/nested"
)

const (
	// MaxTerms bounds the terms of one alternative. The scan's conditions test the others.
	MaxTerms = 6
	// maxAlternatives bounds the alternatives of a Search. A longer one does not use the index.
	maxAlternatives = 1 << 12
)

// Search is a list of alternatives. A row can match only if it has all terms of one alternative. An
// empty Search matches no row, and an alternative without terms matches every row.
type Search [][]int64

// All returns the Search that the index cannot help with.
func All() Search { return Search{nil} }

// IsAll reports whether all rows have to be read.
func (s Search) IsAll() bool {
	return slices.ContainsFunc(s, func(terms []int64) bool { return len(terms) == 0 })
}

// And returns a Search for the rows that both s and other match.
func (s Search) And(other Search) Search {
	if len(s) > len(other) {
		s, other = other, s
	}
	if len(s) > 1 { // the product would repeat most lookups, so the shorter list has to do
		return s
	}
	var both Search
	for _, a := range s {
		for _, b := range other {
			both = append(both, allOf(slices.Concat(a, b))...)
		}
	}
	return both
}

// allOf returns the Search for the first MaxTerms different terms.
func allOf(terms []int64) Search {
	var first []int64
	for _, term := range terms {
		if len(first) < MaxTerms && !slices.Contains(first, term) {
			first = append(first, term)
		}
	}
	return Search{first}
}

func anyOf(terms []int64) Search {
	slices.Sort(terms)
	if terms = slices.Compact(terms); len(terms) > maxAlternatives {
		return All()
	}
	s := make(Search, len(terms))
	for i := range terms {
		s[i] = terms[i : i+1]
	}
	return s
}

// Contains returns the Search for key @> value.
func (k Key) Contains(value []byte) Search {
	// A document that has a scalar below a key has that key too, so the keys are only needed when
	// there is no scalar.
	scalars := k
	scalars.PathsOnly = true
	terms := scalars.appendTerms(nil, value)
	if len(terms) == 0 {
		terms = k.appendTerms(nil, value)
	}
	return allOf(terms)
}

// Overlaps returns the Search for key && array.
func (k Key) Overlaps(array []byte) Search { return anyOf(k.appendElements(nil, array)) }

// HasKey returns the Search for key ? name. Like HasAnyKey and HasAllKeys, it needs jsonb_ops.
func (k Key) HasKey(name []byte) Search { return Search{{k.topLevelString(name)}} }

// HasAnyKey returns the Search for key ?| names, where names is an array of text.
func (k Key) HasAnyKey(names []byte) Search { return anyOf(k.termsOfNames(names)) }

// HasAllKeys returns the Search for key ?& names.
func (k Key) HasAllKeys(names []byte) Search { return allOf(k.termsOfNames(names)) }

// termsOfNames skips NULL, as the operators do.
func (k Key) termsOfNames(names []byte) (terms []int64) {
	a, err := nested.OpenArray(names)
	for i := 0; err == nil && i < a.Len(); i++ {
		if !a.IsNull(i) {
			terms = append(terms, k.topLevelString(a.Bytes(i)))
		}
	}
	return terms
}
