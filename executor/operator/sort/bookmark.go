package sort

import (
	"crypto/sha256"
	"encoding/binary"
	"math"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/eval/compute"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
)

// Bookmark remembers how far ordered rows have been read, so that another operator with the same rows can
// continue. That operator may have another order among rows with equal keys.
type Bookmark struct {
	types   []types.Type
	program *compute.Program
	keys    []key
	// values has the keys of a batch, and last those of the last row that was read.
	values, last []*vector.Builder
	// ties counts the rows with the last keys, by their digests. The caller bounds their number.
	ties    map[[sha256.Size]byte]int
	encoded []byte
}

// NewBookmark returns a Bookmark before the first row. in has the types of the columns.
func NewBookmark(in []types.Type, order []physical.SortKey) (_ *Bookmark, err error) {
	m := &Bookmark{types: in, ties: map[[sha256.Size]byte]int{}}
	exprs := make([]expr.Expr, len(order))
	for i, k := range order {
		t := k.Expr.Type()
		exprs[i], m.keys = k.Expr, append(m.keys, newKey(t, k.Desc, k.NullsFirst))
		m.values, m.last = append(m.values, vector.NewBuilder(vector.KindOf(t))), append(m.last, vector.NewBuilder(vector.KindOf(t)))
	}
	m.program, err = compute.Compile(exprs, in)
	return m, err
}

// Advance moves the Bookmark past the rows of a batch.
func (m *Bookmark) Advance(q *op.Context, b *vector.Batch) error {
	rows, err := m.load(q, b)
	if err != nil {
		return err
	}
	end := len(rows) - 1
	if len(m.ties) == 0 || m.compare(end) != 0 {
		clear(m.ties)
		for i, last := range m.last {
			last.Reset()
			if err := last.AppendRows(m.values[i].Columns(), []uint32{uint32(end)}); err != nil {
				return err
			}
		}
	}
	for i := end; i >= 0 && m.compare(i) == 0; i-- {
		m.ties[m.digest(b, rows[i])]++
	}
	return nil
}

// load computes the keys of the selected rows of a batch, and returns those rows.
func (m *Bookmark) load(q *op.Context, b *vector.Batch) (rows []uint16, _ error) {
	values, err := m.program.Run(q, b)
	rows = b.Rows().Selection()
	for i := 0; i < len(m.keys) && err == nil; i++ {
		m.values[i].Reset()
		err = m.keys[i].keep(m.values[i], values[i], b.Len, rows)
	}
	return rows, err
}

// compare compares the loaded keys at a position with the last keys.
func (m *Bookmark) compare(at int) (order int) {
	for i := 0; i < len(m.keys) && order == 0; i++ {
		order = m.keys[i].compare(m.values[i].Columns()[0], at, m.last[i].Columns()[0], 0)
	}
	return order
}

// digest identifies the exact values of a row. Rows with the same values can stand for each other.
func (m *Bookmark) digest(b *vector.Batch, row uint16) [sha256.Size]byte {
	m.encoded = m.encoded[:0]
	for i, v := range b.Cols {
		d := vector.At(v, int(row))
		if d.Null {
			m.encoded = append(m.encoded, 0)
			continue
		}
		if m.types[i].ID == types.Tid { // a locator begins with the group, which changes when its shard moves
			const groupLen = 4
			d.S = d.S[min(groupLen, len(d.S)):]
		}
		for _, word := range [...]uint64{uint64(len(d.S)) + 1, uint64(d.I), math.Float64bits(d.F), d.W[0], d.W[1]} {
			m.encoded = binary.AppendUvarint(m.encoded, word)
		}
		m.encoded = append(m.encoded, d.S...)
	}
	return sha256.Sum256(m.encoded)
}

// Resume returns an open operator without its rows before the Bookmark, which must have advanced.
func (m *Bookmark) Resume(q *op.Context, open op.Operator) op.Operator {
	return &resumed{Operator: open, q: q, mark: m}
}

type resumed struct {
	op.Operator
	q    *op.Context
	mark *Bookmark // nil once the rows have passed it
	out  vector.Batch
}

func (r *resumed) Next() (*vector.Batch, error) {
	for {
		b, err := r.Operator.Next()
		m := r.mark
		if b == nil || m == nil {
			return b, err
		}
		rows, err := m.load(r.q, b)
		if err != nil {
			return nil, err
		}
		r.out = vector.Batch{Len: b.Len, Cols: b.Cols, Seq: b.Seq, Sel: r.out.Sel[:0]}
		for i, row := range rows {
			switch order := m.compare(i); {
			case order < 0:
				continue
			case order > 0:
				r.mark = nil
			default:
				if digest := m.digest(b, row); m.ties[digest] > 0 {
					m.ties[digest]--
					continue
				}
			}
			r.out.Sel = append(r.out.Sel, row)
		}
		if len(r.out.Sel) > 0 {
			return &r.out, nil
		}
	}
}
