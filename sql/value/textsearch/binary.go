package textsearch

import (
	"bytes"
	"encoding/binary"
	"unicode/utf8"

	"github.com/dejaq/fasti/sql/sqlerr"
)

// The tags of the nodes of a query in PostgreSQL's binary format.
const (
	tagOperand  = 1
	tagOperator = 2
)

// wireOperators has the operators in the order of their numbers in that format, which start at 1.
var wireOperators = [...]Op{Not, And, Or, Phrase}

// AppendBinary appends v in PostgreSQL's binary format.
func (v Vector) AppendBinary(dst []byte) []byte {
	dst = binary.BigEndian.AppendUint32(dst, uint32(len(v)))
	for _, l := range v {
		dst = binary.BigEndian.AppendUint16(append(append(dst, l.Text...), 0), uint16(len(l.Positions)))
		for _, p := range l.Positions {
			dst = binary.BigEndian.AppendUint16(dst, uint16(p))
		}
	}
	return dst
}

// AppendBinary appends q in PostgreSQL's binary format.
func (q *Query) AppendBinary(dst []byte) []byte {
	return q.appendNodes(binary.BigEndian.AppendUint32(dst, uint32(q.Nodes())))
}

// appendNodes appends an operator, then its right operand and then its left one.
func (q *Query) appendNodes(dst []byte) []byte {
	switch {
	case q == nil:
		return dst
	case q.Op == Operand:
		prefix := byte(0)
		if q.Prefix {
			prefix = 1
		}
		return append(append(append(dst, tagOperand, q.weights, prefix), q.Text...), 0)
	}
	for i, op := range wireOperators {
		if op == q.Op {
			dst = append(dst, tagOperator, byte(i+1))
		}
	}
	if q.Op == Phrase {
		dst = binary.BigEndian.AppendUint16(dst, uint16(q.Distance))
	}
	return q.Left.appendNodes(q.Right.appendNodes(dst))
}

// decoder reads a binary value. After a mistake it returns only zeros.
type decoder struct {
	rest      []byte
	hasFailed bool
	nodes     int // of a query, that are still to come
}

func (d *decoder) require(ok bool) { d.hasFailed = d.hasFailed || !ok }

func (d *decoder) number(size int) (n int) {
	if d.require(len(d.rest) >= size); d.hasFailed {
		return 0
	}
	for _, b := range d.rest[:size] {
		n = n<<8 | int(b)
	}
	d.rest = d.rest[size:]
	return n
}

func (d *decoder) lexeme() string {
	word, rest, found := bytes.Cut(d.rest, []byte{0})
	d.require(found && len(word) > 0 && len(word) <= maxLexemeBytes && utf8.Valid(word))
	d.rest = rest
	return string(word)
}

func (d *decoder) finish(typeName string) error {
	if d.hasFailed || len(d.rest) > 0 {
		return sqlerr.New(sqlerr.InvalidBinaryRepresentation, "invalid binary representation of type %s", typeName)
	}
	return nil
}

// DecodeVector reads a tsvector in PostgreSQL's binary format.
func DecodeVector(b []byte) (Vector, error) {
	d := decoder{rest: b}
	var lexemes []Lexeme
	for n := d.number(4); n > 0 && !d.hasFailed; n-- {
		l := Lexeme{Text: d.lexeme()}
		for k := d.number(2); k > 0 && !d.hasFailed; k-- {
			p := Position(d.number(2))
			d.require(p.place() > 0)
			l.Positions = append(l.Positions, p)
		}
		lexemes = append(lexemes, l)
	}
	if err := d.finish("tsvector"); err != nil {
		return nil, err
	}
	return NewVector(lexemes)
}

// DecodeQuery reads a tsquery in PostgreSQL's binary format.
func DecodeQuery(b []byte) (*Query, error) {
	d := decoder{rest: b}
	var q *Query
	if d.nodes = d.number(4); d.nodes > maxNodes {
		return nil, errQueryTooLarge()
	} else if d.nodes > 0 {
		q = d.node()
	}
	d.require(d.nodes == 0)
	if err := d.finish("tsquery"); err != nil {
		return nil, err
	}
	return q, nil
}

func (d *decoder) node() *Query {
	d.nodes--
	d.require(d.nodes >= 0)
	tag := d.number(1)
	if tag == tagOperand {
		weights := d.number(1)
		d.require(weights < 1<<len(weightLetters))
		return &Query{Op: Operand, weights: uint8(weights), Prefix: d.number(1) != 0, Text: d.lexeme()}
	}
	number := d.number(1)
	if d.require(tag == tagOperator && number >= 1 && number <= len(wireOperators)); d.hasFailed {
		return nil
	}
	q := &Query{Op: wireOperators[number-1]}
	if q.Op == Phrase {
		q.Distance = d.number(2)
		d.require(q.Distance <= maxDistance)
	}
	if q.Right = d.node(); q.Op != Not {
		q.Left = d.node()
	}
	return q
}
