package reuse

import (
	"encoding/binary"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/dejaq/fasti/sql/syntax/ast"
)

// maxLiterals bounds the placeholders of a query, because they are compared in pairs.
const maxLiterals = 128

// shape divides a query into the literals that may vary and the rest.
type shape struct {
	query Query
	// literals are in the order of the text. slots has the position of the first equal one for each.
	literals []*ast.Const
	slots    []int
	// arguments has those of the literals that are arguments of functions, or elements of arrays or rows.
	arguments []*ast.Const
	// key is equal for queries that can share a template.
	key []byte
}

// read finds the shape of q. It reports false if q has too many literals.
func (s *shape) read(q Query) bool {
	s.query, s.literals, s.slots, s.key = q, s.literals[:0], s.slots[:0], s.key[:0]
	s.arguments = s.arguments[:0]
	if s.visitQuery(q.Tree); len(s.literals) > maxLiterals {
		return false
	}
	slices.SortFunc(s.literals, func(a, b *ast.Const) int { return a.Pos - b.Pos })
	at := q.Start
	for _, c := range s.literals {
		if c.Pos < at { // the parser has repeated a part of the text
			return false
		}
		slot := s.slotOf(c)
		s.slots = append(s.slots, slot)
		s.appendText(q.Text[at:c.Pos])
		s.key = append(s.key, byte(c.Kind), byte(slot), magnitude(c))
		at = c.Pos + s.lengthOf(c)
	}
	s.appendText(q.Text[at:q.End])
	return true
}

// slotOf returns the position of the first literal that equals c.
func (s *shape) slotOf(c *ast.Const) int {
	return slices.IndexFunc(s.literals, func(other *ast.Const) bool { return other.Kind == c.Kind && other.Raw == c.Raw })
}

// pin adds the values of the literals in some slots to the key, so that only the others may vary.
func (s *shape) pin(slots []int) {
	var kept []*ast.Const
	for i, c := range s.literals {
		if slices.Contains(slots, s.slots[i]) {
			s.appendText(c.Raw)
		} else {
			kept = append(kept, c)
		}
		s.key = strconv.AppendBool(s.key, slices.Contains(slots, s.slots[i]))
	}
	clear(s.literals)
	s.literals, s.slots = append(s.literals[:0], kept...), s.slots[:0]
	for _, c := range s.literals {
		s.slots = append(s.slots, s.slotOf(c))
	}
}

// argumentSlots returns the slots of the arguments to pin next. Strings come first, because they
// are often names, as in jsonb_build_object('id', 5).
func (s *shape) argumentSlots() []int {
	var texts, numbers []int
	for i, c := range s.literals {
		switch {
		case !slices.Contains(s.arguments, c):
		case c.Kind == ast.String:
			texts = append(texts, s.slots[i])
		default:
			numbers = append(numbers, s.slots[i])
		}
	}
	if len(texts) > 0 {
		return texts
	}
	return numbers
}

func (s *shape) appendText(text string) {
	s.key = append(binary.AppendUvarint(s.key, uint64(len(text))), text...)
}

// release drops the references to the query.
func (s *shape) release() {
	s.query = Query{}
	clear(s.literals)
	clear(s.arguments)
}

// magnitude tells apart the integers that have different types,
// or to which the width of a bucket can or cannot be added.
func magnitude(c *ast.Const) byte {
	if c.Kind != ast.Integer {
		return 0
	}
	n, err := strconv.ParseInt(c.Raw, 10, 64)
	if err != nil {
		return math.MaxUint8
	}
	class, _ := slices.BinarySearch([]int64{1<<30 - 1, math.MaxInt32, 1<<62 - 1}, max(n, ^n))
	return byte(class)
}

// lengthOf returns the length of a literal in the text, or 0 unless it is written in the plainest way.
func (s *shape) lengthOf(c *ast.Const) int {
	if c.Pos < s.query.Start || c.Pos >= s.query.End {
		return 0
	}
	text, n := s.query.Text[c.Pos:s.query.End], len(c.Raw)
	switch c.Kind {
	case ast.Integer, ast.Decimal:
		if strings.HasPrefix(text, c.Raw) {
			return n
		}
	case ast.String:
		if len(text) >= n+2 && text[0] == '\'' && text[1:n+1] == c.Raw && strings.IndexByte(text[1:], '\'') == n {
			return n + 2
		}
	default:
	}
	return 0
}
