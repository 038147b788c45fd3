package inverted

import (
	"slices"

	"github.com/dejaq/fasti/sql/value/json/path"
)

// This file finds the terms that a jsonpath demands. The term of a scalar ignores the arrays above it, so a
// path's subscripts and the unwrapping of lax mode make no difference. The parser of paths bounds the recursion.

// HasPath returns the Search for key @? jsonpath.
func (k Key) HasPath(jsonpath []byte) Search {
	p, err := path.Parse(string(jsonpath))
	if err != nil {
		return All()
	}
	s, _ := k.follow(p.Expr, place{})
	return s
}

// MatchesPath returns the Search for key @@ jsonpath.
func (k Key) MatchesPath(jsonpath []byte) Search {
	p, err := path.Parse(string(jsonpath))
	if err != nil {
		return All()
	}
	return k.satisfy(p.Expr, place{})
}

// place is the hash of the keys that lead to a part of a document, if they are known.
type place struct {
	hash    int64
	isKnown bool
}

// follow returns the Search for the documents in which an expression has items, and the place of those items.
// current is the place of @.
func (k Key) follow(it *path.Item, current place) (s Search, at place) {
	switch s = All(); it.Kind {
	case path.Root:
		at = place{k.root(), true}
	case path.Current:
		at = current
	default:
		return s, place{}
	}
	for it = it.Next; it != nil; it = it.Next {
		switch it.Kind {
		case path.Key:
			at.hash = extend(at.hash, stepKey, []byte(it.Text))
		case path.AnyArray, path.IndexArray:
		case path.Filter:
			s = s.And(k.satisfy(it.Left, at))
		default:
			at = place{}
		}
	}
	return s, at
}

// satisfy returns the Search for the documents in which a predicate can be true.
func (k Key) satisfy(it *path.Item, current place) Search {
	if it.Next != nil { // a method turns the truth value into something else
		return All()
	}
	switch it.Kind {
	case path.And:
		return k.satisfy(it.Left, current).And(k.satisfy(it.Right, current))
	case path.Or:
		if either := slices.Concat(k.satisfy(it.Left, current), k.satisfy(it.Right, current)); !either.IsAll() && len(either) <= maxAlternatives {
			return either
		}
	case path.Exists:
		s, _ := k.follow(it.Left, current)
		return s
	case path.Equal:
		return k.equal(it.Left, it.Right, current).And(k.equal(it.Right, it.Left, current))
	default:
	}
	return All()
}

// equal returns the Search for the documents in which an item of an expression equals a literal.
func (k Key) equal(items, literal *path.Item, current place) Search {
	s, at := k.follow(items, current)
	var terms []int64
	switch {
	case !at.isKnown || literal.Next != nil:
	case literal.Kind == path.String:
		terms = []int64{extend(at.hash, stepString, []byte(literal.Text))}
	case literal.Kind == path.Number:
		terms = appendScalars(nil, at.hash, literal.Number())
	case literal.Kind == path.Null:
		terms = []int64{extend(at.hash, stepNull, nil)}
	case literal.Kind == path.Bool && literal.True:
		terms = []int64{extend(at.hash, stepTrue, nil)}
	case literal.Kind == path.Bool:
		terms = []int64{extend(at.hash, stepFalse, nil)}
	}
	return allOf(terms).And(s)
}
