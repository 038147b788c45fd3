package values

import (
	"errors"
	"math"
	"slices"

	"github.com/dejaq/fasti/executor/base/hash"
	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/eval/compute"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
)

// This file indexes the rows of a WITH query that a nested loop searches for one value after the other.

const (
	// searchesBeforeIndex is about how many scans of the rows take as long as indexing them.
	searchesBeforeIndex = 8
	// minIndexedRows is the number of rows from which a lookup is faster than testing them all.
	minIndexedRows = 256
)

// Search is a CTEScan that may leave out the rows whose key differs from a value.
type Search struct {
	CTEScan
	node       *physical.CTEScan
	key, value expr.Expr

	// index is nil while all rows are scanned. next is then the number of the next row with the value, or hash.None.
	index  *index
	finder *hash.Table
	wanted *compute.Program
	next   uint32
	sel    []uint16
	out    vector.Batch
}

// NewSearch returns a Search for the scan n of c. key reads the columns of n and cannot fail. value has the same type, and no columns.
func NewSearch(c *CTE, n *physical.CTEScan, key, value expr.Expr) *Search {
	return &Search{CTEScan: CTEScan{cte: c}, node: n, key: key, value: value}
}

// index lists the rows of a CTE by a key.
type index struct {
	searches int
	table    *hash.Table // nil until it is built, and if it does not fit
	// first has the number of the first row of each key, and later that of each row's successor or hash.None.
	first, later []uint32
	pieces       []*vector.Builder
	starts       []uint32 // the number of each piece's first row
}

// Open looks the value up if the rows have an index.
func (s *Search) Open(q *op.Context) error {
	x, err := s.cte.indexFor(s, q)
	if err != nil {
		return err
	}
	if x != nil && x != s.index {
		s.finder = x.table.Finder()
	}
	if s.index = x; x != nil && !s.lookUp(q) {
		s.index = nil
	}
	return s.CTEScan.Open(q)
}

// lookUp sets s.next. It reports false if the value fails, which is an error only if the filter above computes it.
func (s *Search) lookUp(q *op.Context) (ok bool) {
	var err error
	if s.wanted == nil {
		if s.wanted, err = compute.Compile([]expr.Expr{s.value}, nil); err != nil {
			return false
		}
	}
	value, err := s.wanted.Run(q, &vector.Batch{Len: 1})
	var id [1]uint32
	if err != nil || s.finder.Find(id[:], value, vector.Rows{N: 1}) != nil {
		return false
	}
	if s.next = hash.None; id[0] != hash.None {
		s.next = s.index.first[id[0]]
	}
	return true
}

// Next returns the next rows.
func (s *Search) Next() (*vector.Batch, error) {
	if s.index == nil {
		return s.CTEScan.Next()
	}
	if err := s.q.Check(); s.next == hash.None || err != nil {
		return nil, err
	}
	// A batch spans only its selected rows, because some kernels compute whole vectors.
	x, from := s.index, s.next
	piece, isFirst := slices.BinarySearch(x.starts, from)
	if !isFirst {
		piece--
	}
	first := int(from - x.starts[piece])
	span := uint32(min(x.pieces[piece].Len()-first, s.q.BatchRows))
	for s.sel = s.sel[:0]; s.next != hash.None && s.next-from < span; s.next = x.later[s.next] {
		s.sel = append(s.sel, uint16(s.next-from))
	}
	s.out = *s.window.Slice(x.pieces[piece].Columns(), first, first+int(s.sel[len(s.sel)-1])+1)
	s.out.Sel = s.sel
	return &s.out, nil
}

// indexFor counts a search, and returns the index for it or nil. Only a query that has ended gets one, so that
// no row is computed for the sake of the index.
func (c *CTE) indexFor(s *Search, q *op.Context) (*index, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.ended || c.err != nil || c.file != nil {
		return nil, nil
	}
	x := c.indexes[s.node]
	if x == nil {
		if x = new(index); c.indexes == nil {
			c.indexes = map[*physical.CTEScan]*index{}
		}
		c.indexes[s.node] = x
	}
	if x.searches++; x.searches == searchesBeforeIndex {
		if err := c.fill(x, s, q); err != nil {
			return nil, err
		}
	}
	if x.table == nil {
		return nil, nil
	}
	return x, nil
}

// fill builds an index, unless the rows are few or it does not fit in memory.
func (c *CTE) fill(x *index, s *Search, q *op.Context) error {
	columns := physical.Types(s.node.Out)
	keys, err := compute.Compile([]expr.Expr{s.key}, columns)
	if err != nil {
		return err
	}
	rows, starts := 0, make([]uint32, len(c.pieces))
	for i, piece := range c.pieces {
		starts[i], rows = uint32(rows), rows+piece.Len()
	}
	if rows < minIndexedRows || rows > math.MaxInt32 {
		return nil
	}
	table, later := hash.NewNumbers([]types.Type{s.key.Type()}), make([]uint32, rows)
	ids, bytes := make([]uint32, vector.MaxRows), c.bytes+4*int64(len(later))
	var first, last []uint32
	for i, piece := range c.pieces {
		key, err := keys.Run(q, &vector.Batch{Len: piece.Len(), Cols: piece.Columns()})
		if err == nil {
			err = table.Map(ids, key, vector.Rows{N: piece.Len()})
		}
		if err != nil {
			return err
		}
		for position, id := range ids[:piece.Len()] {
			row := starts[i] + uint32(position)
			for int(id) >= len(first) {
				first, last = append(first, hash.None), append(last, hash.None)
			}
			if later[row] = hash.None; first[id] == hash.None {
				first[id] = row
			} else {
				later[last[id]] = row
			}
			last[id] = row
		}
		if isFull, err := q.Keep(c.account, bytes+table.Bytes()+8*int64(cap(first))); isFull || err != nil {
			return errors.Join(c.account.Set(c.bytes), q.Check())
		}
	}
	c.bytes = c.account.Used()
	x.table, x.first, x.later, x.pieces, x.starts = table, first, later, c.pieces, starts
	return nil
}
