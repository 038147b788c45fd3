package join

import (
	"cmp"
	"slices"

	"github.com/dejaq/fasti/executor/base/hash"
	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
)

// anything is the number of a NULL: it may equal every value.
const anything = hash.None - 1

// maxOrders bounds the memory of NOT IN with many columns.
const maxOrders = 4

// wild compares rows of several keys, or under further conditions, as NOT IN
// does: two rows may be equal when each pair of keys is equal or has a NULL. Each
// key column is numbered by itself. The right rows are sorted by these numbers, so that a search
// follows two branches for each key: the rows with the left row's value, and those with NULL.
type wild struct {
	tables []*hash.Table
	right  [][]uint32 // per key the numbers of the right rows
	left   [][]uint32 // per key the numbers of a left batch
	buf    []uint16
	// orders[i] lists the right rows sorted by the keys i, i+1, …, 0, …, i-1. A search begins with a
	// key that is not NULL in the left row, because for a NULL it must follow every branch.
	orders [][]uint32

	found []uint32 // the result of search
	steps int      // the branches that search has followed
}

func newWild(ts []types.Type) *wild {
	w := &wild{right: make([][]uint32, len(ts)), left: make([][]uint32, len(ts))}
	for i, t := range ts {
		w.tables = append(w.tables, hash.New([]types.Type{t}))
		w.left[i] = make([]uint32, vector.MaxRows)
	}
	return w
}

// fork returns a wild over the same right rows with memory of its own.
func (w *wild) fork() *wild {
	f := &wild{right: w.right, orders: w.orders, left: make([][]uint32, len(w.left))}
	for i, t := range w.tables {
		f.tables = append(f.tables, t.Finder())
		f.left[i] = make([]uint32, vector.MaxRows)
	}
	return f
}

// add numbers the rows of the right side that count.
func (w *wild) add(keys []*vector.Vector, rows vector.Rows) error {
	for i := range keys {
		ids := w.left[i]
		some := notNull(keys[i:i+1], rows, &w.buf)
		if err := w.tables[i].Map(ids, keys[i:i+1], vector.Rows{N: rows.N, Sel: some}); err != nil {
			return err
		}
		setOthers(ids, rows.Selection(), some, anything)
		for _, r := range rows.Selection() {
			w.right[i] = append(w.right[i], ids[r])
		}
	}
	return nil
}

// find numbers the rows of a left batch.
func (w *wild) find(keys []*vector.Vector, rows vector.Rows) error {
	for i := range keys {
		some := notNull(keys[i:i+1], rows, &w.buf)
		if err := w.tables[i].Find(w.left[i], keys[i:i+1], vector.Rows{N: rows.N, Sel: some}); err != nil {
			return err
		}
		setOthers(w.left[i], rows.Selection(), some, anything)
	}
	return nil
}

// sort builds the orders, once all right rows have been added.
func (w *wild) sort(q *op.Context) error {
	keys := len(w.right)
	for first := range min(keys, maxOrders) {
		order := make([]uint32, len(w.right[0]))
		for row := range order {
			order[row] = uint32(row)
		}
		for depth := keys - 1; depth >= 0; depth-- { // a radix sort, least significant key first
			if err := q.Check(); err != nil {
				return err
			}
			key := (first + depth) % keys
			ids, null := w.right[key], uint32(w.tables[key].Len())
			order, _ = sortByNumber(order, int(null)+1, func(row uint32) uint32 { return min(ids[row], null) })
		}
		w.orders = append(w.orders, order)
	}
	return nil
}

// search sets w.found to the right rows that may equal a left row, or to one of them if one is
// enough. It returns a measure of the work that it has done.
func (w *wild) search(left uint16, oneIsEnough bool) int {
	first := 0
	for first < len(w.orders)-1 && w.left[first][left] == anything {
		first++
	}
	w.found, w.steps = w.found[:0], 0
	w.descend(w.orders[first], left, first, 0, oneIsEnough)
	return w.steps
}

// descend searches rows, which agree in the first depth keys of the order that begins with key first.
func (w *wild) descend(rows []uint32, left uint16, first, depth int, oneIsEnough bool) {
	w.steps++
	if len(rows) == 0 || oneIsEnough && len(w.found) > 0 {
		return
	}
	if depth == len(w.right) {
		if oneIsEnough {
			rows = rows[:1]
		}
		w.found = append(w.found, rows...)
		return
	}
	key := (first + depth) % len(w.right)
	ids := w.right[key]
	start := func(id uint32) int {
		at, _ := slices.BinarySearchFunc(rows, id, func(row, id uint32) int { return cmp.Compare(ids[row], id) })
		return at
	}
	switch id := w.left[key][left]; id {
	case anything:
		for len(rows) > 0 && (!oneIsEnough || len(w.found) == 0) {
			end := start(ids[rows[0]] + 1)
			w.descend(rows[:end], left, first, depth+1, oneIsEnough)
			rows = rows[end:]
		}
		return
	case hash.None: // no right row has this value
	default:
		w.descend(rows[start(id):start(id+1)], left, first, depth+1, oneIsEnough)
	}
	w.descend(rows[start(anything):], left, first, depth+1, oneIsEnough)
}

func (w *wild) bytes() int64 {
	var n int64
	for i, t := range w.tables {
		n += t.Bytes() + int64(cap(w.right[i]))*4
	}
	// Sorting needs room for one more order.
	return n + int64(min(len(w.right), maxOrders)+1)*int64(len(w.right[0]))*4
}
