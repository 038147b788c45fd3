package join

import (
	"errors"
	"slices"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/eval/compute"
	"github.com/dejaq/fasti/executor/operator/sort"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// Merge joins two inputs that come in the order of their keys. It reads both once, side
// by side, and keeps the right rows of one key and what is left of a batch. It is an inner, semi
// or left join, and a left one has no residual, because the planner merges no other joins.
type Merge struct {
	matches
	left, right         op.Operator
	leftKeys, rightKeys *compute.Program

	account *op.Account
	some    []uint16      // rows of the left batch without NULL keys
	own     *sort.Ordered // their keys
	row     int           // of sel: the next to pair
	key     int           // of some: the same or the one behind it

	// The right rows in work: all before first are less than the left row. Those equal to
	// it end before end, if that is known.
	window, spare window
	first, end    int
	match         int  // of the equal ones: the next to pair
	last          bool // no more rows come from the right

	buf  []uint16
	tail []uint32
}

// window is a stretch of right rows, without those that have a NULL key.
type window struct {
	rows *vector.Builder
	keys *sort.Ordered
}

// NewMerge returns the join of left and right.
func NewMerge(left, right op.Operator, n *physical.Join) (*Merge, error) {
	if n.Kind != physical.Inner && n.Kind != physical.Semi && (n.Kind != physical.Left || len(n.Residual) > 0) {
		return nil, sqlerr.New(sqlerr.InternalError, "a merge join of kind %d with %d further conditions", n.Kind, len(n.Residual))
	}
	m := &Merge{matches: matches{kind: n.Kind}, left: left, right: right}
	l, r := fieldTypes(n.Left), fieldTypes(n.Right)
	m.pairs = newPairWindow(l, r)
	var err error
	if m.leftKeys, err = compute.Compile(n.LeftKeys, l); err != nil {
		return nil, err
	}
	if m.rightKeys, err = compute.Compile(n.RightKeys, r); err != nil {
		return nil, err
	}
	keys := make([]sort.Key, len(n.LeftKeys))
	for i, e := range n.LeftKeys {
		keys[i] = sort.Key{T: e.Type(), Desc: n.Merge == physical.MergeDescending}
	}
	kinds := vector.KindsOf(r)
	m.own = sort.NewOrdered(keys)
	for _, w := range []*window{&m.window, &m.spare} {
		*w = window{vector.NewBuilder(kinds...), sort.NewOrdered(keys)}
	}
	if len(n.Residual) > 0 {
		m.residual, err = compute.CompileFilter(n.Residual, slices.Concat(l, r))
	}
	return m, err
}

// Open opens both sides.
func (m *Merge) Open(q *op.Context) error {
	m.q, m.account = q, q.Memory.Child("merge join")
	m.lefts, m.rights = make([]uint32, 0, q.BatchRows), make([]uint32, 0, q.BatchRows)
	if err := m.right.Open(q); err != nil {
		return err
	}
	return m.left.Open(q)
}

// Next returns the next rows.
func (m *Merge) Next() (*vector.Batch, error) {
	for {
		if err := m.q.Check(); err != nil {
			return nil, err
		}
		if m.batch == nil {
			if m.last && m.first == m.window.keys.Len() && m.kind != physical.Left {
				return nil, nil // no left row can find a partner
			}
			b, err := m.left.Next()
			if b == nil || err != nil {
				return nil, err
			}
			if err := m.take(b); err != nil {
				return nil, err
			}
		}
		more := m.pair()
		var out *vector.Batch
		var err error
		switch {
		case len(m.lefts) > 0:
			out, err = m.emit(m.window.rows.Columns())
		case more:
			err = m.load()
		default:
			out = m.finish()
		}
		if out != nil || err != nil {
			return out, m.q.Explain(err)
		}
	}
}

// LeftKey returns the first key of the left row that waits for right rows, or NULL if there is none. Right
// rows before it have no partner.
func (m *Merge) LeftKey() vector.Datum { return m.own.FirstKey(m.key) }

// RightKey is LeftKey for the other side.
func (m *Merge) RightKey() vector.Datum { return m.window.keys.FirstKey(m.first) }

// take begins a left batch.
func (m *Merge) take(b *vector.Batch) error {
	m.begin(b)
	keys, err := m.leftKeys.Run(m.q, b)
	if err != nil {
		return err
	}
	m.some = append(m.some[:0], notNull(keys, b.Rows(), &m.buf)...)
	m.row, m.key, m.match = 0, 0, 0
	m.own.Reset()
	return m.own.Append(keys, b.Len, m.some)
}

// pair collects the next pairs of the left batch, at most as many as a batch holds. It
// stops before its end when it has to see more right rows, and returns true.
func (m *Merge) pair() (more bool) {
	m.lefts, m.rights = m.lefts[:0], m.rights[:0]
	n, keys := m.window.keys.Len(), m.window.keys
	for ; m.row < len(m.sel); m.row, m.match = m.row+1, 0 {
		r, partners := m.sel[m.row], 0
		if m.key < len(m.some) && m.some[m.key] == r {
			c := -1
			for ; m.first < n; m.first++ {
				if c = m.own.Compare(m.key, keys, m.first); c <= 0 {
					break
				}
			}
			if m.first < n && c == 0 {
				m.end = max(m.end, m.first+1)
				for m.end < n && m.own.Compare(m.key, keys, m.end) == 0 {
					m.end++
				}
				partners = m.end - m.first
			}
			if m.first+partners == n && !m.last {
				return true
			}
		}
		switch {
		case m.kind == physical.Semi && m.residual == nil:
			if partners > 0 {
				m.seen[r>>6] |= 1 << (r & 63)
			}
		case partners == 0 && m.kind == physical.Left: // it is a pair like others, so that rows stay in order
			if len(m.lefts) == m.q.BatchRows {
				return false
			}
			m.lefts, m.rights = append(m.lefts, uint32(r)), append(m.rights, vector.NoRow)
		}
		for ; m.match < partners && (m.kind != physical.Semi || m.residual != nil); m.match++ {
			if len(m.lefts) == m.q.BatchRows {
				return false
			}
			m.lefts, m.rights = append(m.lefts, uint32(r)), append(m.rights, uint32(m.first+m.match))
		}
		if m.key < len(m.some) && m.some[m.key] == r {
			m.key++
		}
	}
	return false
}

// load drops the right rows that are less than the left one and reads further ones.
func (m *Merge) load() error {
	m.tail = m.tail[:0]
	for i := m.first; i < m.window.keys.Len(); i++ {
		m.tail = append(m.tail, uint32(i))
	}
	m.spare.rows.Reset()
	if err := m.spare.rows.AppendRows(m.window.rows.Columns(), m.tail); err != nil {
		return err
	}
	if err := m.spare.keys.Take(m.window.keys, m.tail); err != nil {
		return err
	}
	m.window, m.spare = m.spare, m.window
	m.first, m.end = 0, max(m.end-m.first, 0)
	b, err := m.right.Next()
	if err != nil {
		return err
	}
	if b == nil {
		m.last = true
		return nil
	}
	keys, err := m.rightKeys.Run(m.q, b)
	if err != nil {
		return err
	}
	some := notNull(keys, b.Rows(), &m.buf)
	if len(some) > 0 {
		if err := m.window.rows.AppendChecked(&vector.Batch{Len: b.Len, Sel: some, Cols: b.Cols}, m.q.Check); err != nil {
			return err
		}
		if err := m.window.keys.Append(keys, b.Len, some); err != nil {
			return err
		}
	}
	return m.account.Set(m.window.bytes() + m.spare.bytes())
}

func (w *window) bytes() int64 { return w.rows.Bytes() + w.keys.Bytes() }

// Figures returns the memory that the right rows in work took.
func (m *Merge) Figures() []op.Figure { return op.MemoryFigures(m.account, 0) }

// Close closes both sides.
func (m *Merge) Close() error {
	m.account.Close()
	return errors.Join(m.left.Close(), m.right.Close())
}
