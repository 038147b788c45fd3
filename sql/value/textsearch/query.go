package textsearch

import (
	"slices"
	"strconv"

	"github.com/dejaq/fasti/sql/sqlerr"
)

const (
	maxDistance = 1 << 14
	maxNodes    = 1<<15 - 1
	maxDepth    = 1000
)

// Op is the kind of a node of a query. The operators are in the order of their precedence.
type Op uint8

// The kinds of node.
const (
	Or Op = iota
	And
	Phrase
	Not
	Operand
	// stopWord holds the place of an operand without lexemes, until withoutStopWords has run.
	stopWord
)

// Query is a node of a tsquery. The empty query is nil.
type Query struct {
	Op Op
	// Left and Right are the operands of an operator. Not has only Right.
	Left, Right *Query
	// Distance is the number of words by which Right must follow Left in a Phrase.
	Distance int
	// Text is the lexeme of an Operand, or with Prefix its beginning.
	Text   string
	Prefix bool
	// weights has a bit for each Weight that the Operand accepts. Without any, it accepts all.
	weights uint8
}

// Combine returns left op right. An empty query leaves the other one as it is.
func Combine(op Op, left, right *Query, distance int) *Query {
	switch {
	case left == nil:
		return right
	case right == nil:
		return left
	}
	return &Query{Op: op, Left: left, Right: right, Distance: distance}
}

// Negate returns !q.
func Negate(q *Query) *Query {
	if q == nil {
		return nil
	}
	return &Query{Op: Not, Right: q}
}

// CheckDistance checks the distance of a phrase.
func CheckDistance(distance int) error {
	if distance < 0 || distance > maxDistance {
		return sqlerr.New(sqlerr.InvalidParameterValue, "distance in phrase operator must be an integer value between zero and %d inclusive", maxDistance)
	}
	return nil
}

func errQueryTooLarge() error { return sqlerr.New(sqlerr.ProgramLimitExceeded, "tsquery is too large") }

// Nodes returns the number of operators and operands in q.
func (q *Query) Nodes() int {
	if q == nil {
		return 0
	}
	return 1 + q.Left.Nodes() + q.Right.Nodes()
}

// appendOperands appends the operands of q from left to right.
func (q *Query) appendOperands(dst []*Query) []*Query {
	switch {
	case q == nil:
		return dst
	case q.Op == Operand:
		return append(dst, q)
	}
	return q.Right.appendOperands(q.Left.appendOperands(dst))
}

// Encode returns the canonical text of a query that has been computed. It fails if ParseQuery would
// refuse that text, because the value could not be used again.
func (q *Query) Encode() (string, error) {
	text := q.String()
	_, err := ParseQuery(text)
	return text, err
}

// String returns the canonical text of q.
func (q *Query) String() string { return string(q.appendText(nil, Or)) }

// appendText appends q, in parentheses if it binds less tightly than the operator around.
func (q *Query) appendText(dst []byte, around Op) []byte {
	switch {
	case q == nil:
		return dst
	case q.Op < around:
		return append(q.appendText(append(dst, "( "...), Or), " )"...)
	case q.Op == Not:
		return q.Right.appendText(append(dst, '!'), Not)
	case q.Op == Operand:
		if dst = appendQuoted(dst, q.Text); q.Prefix || q.weights != 0 {
			dst = append(dst, ':')
		}
		if q.Prefix {
			dst = append(dst, '*')
		}
		for w := len(weightLetters) - 1; w >= 0; w-- {
			if q.weights>>w&1 != 0 {
				dst = append(dst, weightLetters[w])
			}
		}
		return dst
	}
	dst = q.Left.appendText(dst, q.Op)
	switch {
	case q.Op == Or:
		return q.Right.appendText(append(dst, " | "...), Or)
	case q.Op == And:
		return q.Right.appendText(append(dst, " & "...), And)
	case q.Distance == 1:
		dst = append(dst, " <-> "...)
	default:
		dst = append(strconv.AppendInt(append(dst, " <"...), int64(q.Distance), 10), "> "...)
	}
	return q.Right.appendText(dst, Not) // a phrase on the right keeps its parentheses
}

// withoutStopWords removes the stop words from q. A phrase must still count them, so before and
// after are the numbers of words that have been removed at the two ends.
func (q *Query) withoutStopWords() (rest *Query, before, after int) {
	switch {
	case q == nil, q.Op == stopWord:
		return nil, 0, 0
	case q.Op == Operand:
		return q, 0, 0
	case q.Op == Not:
		rest, before, after = q.Right.withoutStopWords()
		return Negate(rest), before, after
	}
	left, before, afterLeft := q.Left.withoutStopWords()
	right, beforeRight, after := q.Right.withoutStopWords()
	distance := min(afterLeft+q.Distance+beforeRight, maxDistance)
	switch {
	case left != nil && right != nil && q.Op == Phrase:
		return Combine(Phrase, left, right, distance), before, after
	case left != nil && right != nil:
		return Combine(q.Op, left, right, 0), 0, 0
	case q.Op == Phrase && left != nil:
		return left, before, distance
	case q.Op == Phrase && right != nil:
		return right, distance, after
	case q.Op == Phrase:
		return nil, distance, distance
	case left != nil:
		return left, before, afterLeft
	case right != nil:
		return right, beforeRight, after
	}
	return nil, max(before, after), max(before, after)
}

// Contains reports whether q has all lexemes of other, whatever their operators are.
func (q *Query) Contains(other *Query) bool {
	has := map[string]bool{}
	for _, operand := range q.appendOperands(nil) {
		has[operand.Text] = true
	}
	return !slices.ContainsFunc(other.appendOperands(nil), func(operand *Query) bool { return !has[operand.Text] })
}
