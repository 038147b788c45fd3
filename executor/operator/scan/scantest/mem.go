// Package scantest is a transaction in memory for tests of operators: tables as
// rows, cut into shards and morsels, without keys, timestamps or isolation.
package scantest

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"iter"
	"maps"
	"math"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/column/vector/vectortest"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/storage/segment"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
)

// Mem is a store of tables. Statements see what was there when their scan began.
type Mem struct {
	// ShardRows is the number of rows of a shard; default 100. A morsel is a
	// shard, cut at MorselRows, default vector.MaxRows.
	ShardRows, MorselRows int
	// Fail, if not nil, is returned by the Reader that has read FailAfter morsels.
	Fail      error
	FailAfter int64
	// Open counts scans and readers that are not closed.
	Open atomic.Int64
	// Specs are the scans asked for.
	Specs []read.Spec
	// Decoded counts values decoded, per position in Spec.Columns.
	Decoded [64]atomic.Int64

	mu     sync.Mutex // guards tables and next
	tables map[schema.TableID][]row
	next   uint64
}

type row struct {
	id   uint64
	vals []vector.Datum
}

// New returns an empty store.
func New() *Mem { return &Mem{tables: map[schema.TableID][]row{}} }

// Insert adds rows; a key that is there is a *txn.DuplicateKeyError.
func (m *Mem) Insert(_ context.Context, t *schema.Table, b *vector.Batch) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	rows := slices.Clone(m.tables[t.ID])
	for _, vals := range vectortest.Rows(b) {
		if len(vals) != len(t.Columns) {
			return fmt.Errorf("scantest: %d columns for %d", len(vals), len(t.Columns))
		}
		if len(t.Key) > 0 {
			for _, r := range rows {
				if key := keyOf(t, vals); slices.Equal(key, keyOf(t, r.vals)) {
					return &txn.DuplicateKeyError{Table: t, Key: key}
				}
			}
		}
		m.next++
		rows = append(rows, row{m.next, vals})
	}
	m.tables[t.ID] = rows
	return nil
}

// Expect does nothing.
func (m *Mem) Expect(context.Context, *schema.Table, iter.Seq[*vector.Batch]) error { return nil }

// Fill adds the rows that next gives.
func (m *Mem) Fill(ctx context.Context, t *schema.Table, next func() (*vector.Batch, error)) (rows int64, err error) {
	for {
		b, err := next()
		if b == nil || err != nil {
			return rows, err
		}
		if err := m.Insert(ctx, t, b); err != nil {
			return rows, err
		}
		rows += int64(b.Count())
	}
}

func keyOf(t *schema.Table, vals []vector.Datum) []vector.Datum {
	var key []vector.Datum
	for _, c := range t.Key {
		key = append(key, vals[c])
	}
	return key
}

// Conflicts appends the locators of rows with equal primary keys.
func (m *Mem) Conflicts(_ context.Context, t *schema.Table, _ schema.TableID, b *vector.Batch, dst *vector.Builder) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, vals := range vectortest.Rows(b) {
		d := vector.NullDatum
		for _, r := range m.tables[t.ID] {
			if slices.Equal(keyOf(t, vals), keyOf(t, r.vals)) {
				d = vector.StringDatum(string(binary.BigEndian.AppendUint64(nil, r.id)))
			}
		}
		if err := dst.AppendDatums([]vector.Datum{d}); err != nil {
			return err
		}
	}
	return nil
}

// WrittenByFunction returns false, because Mem runs no functions.
func (m *Mem) WrittenByFunction(*schema.Table) bool { return false }

// KeyHolders is Conflicts.
func (m *Mem) KeyHolders(ctx context.Context, t *schema.Table, index schema.TableID, b *vector.Batch, dst *vector.Builder) error {
	return m.Conflicts(ctx, t, index, b, dst)
}

// Fetch appends rows by their locators.
func (m *Mem) Fetch(_ context.Context, t *schema.Table, columns []int, locators *vector.Vector, rows vector.Rows, dst *vector.Builder) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, i := range rows.Selection() {
		id := binary.BigEndian.Uint64(locators.Bytes(int(i)))
		for _, r := range m.tables[t.ID] {
			if r.id != id {
				continue
			}
			var vals []vector.Datum
			for _, c := range columns {
				vals = append(vals, r.vals[c])
			}
			if err := dst.AppendDatums(vals); err != nil {
				return err
			}
		}
	}
	return nil
}

// Update replaces rows.
func (m *Mem) Update(_ context.Context, t *schema.Table, locators *vector.Vector, b, _ *vector.Batch) error {
	return m.change(t, locators, b.Rows(), func(r *row, i int) bool {
		r.vals = nil
		for _, c := range b.Cols {
			r.vals = append(r.vals, vector.At(c, i))
		}
		return true
	})
}

// Delete removes rows.
func (m *Mem) Delete(_ context.Context, t *schema.Table, locators *vector.Vector, rows vector.Rows, _ *vector.Batch) error {
	return m.change(t, locators, rows, func(*row, int) bool { return false })
}

// Lock finds all rows free.
func (m *Mem) Lock(_ context.Context, _ *schema.Table, _ *vector.Vector, rows vector.Rows, _ replica.Strength, _ replica.Wait, held []uint16) ([]uint16, error) {
	return append(held, rows.Selection()...), nil
}

func (m *Mem) change(t *schema.Table, locators *vector.Vector, rows vector.Rows, f func(r *row, i int) (keep bool)) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	all := slices.Clone(m.tables[t.ID])
	for _, i := range rows.Selection() {
		id := binary.BigEndian.Uint64(locators.Bytes(int(i)))
		at := slices.IndexFunc(all, func(r row) bool { return r.id == id })
		if at < 0 {
			return fmt.Errorf("scantest: no row %d, or changed twice", id)
		}
		if !f(&all[at], int(i)) {
			all = slices.Delete(all, at, at+1)
		} else {
			m.next++
			all[at].id = m.next
		}
	}
	m.tables[t.ID] = all
	return nil
}

// Rows returns the rows of a table.
func (m *Mem) Rows(t *schema.Table) [][]vector.Datum {
	var rows [][]vector.Datum
	for _, r := range m.tables[t.ID] {
		rows = append(rows, r.vals)
	}
	return rows
}

// Mark returns what the tables hold now, for Rollback.
func (m *Mem) Mark() map[schema.TableID][]row { return maps.Clone(m.tables) }

// Rollback brings the tables back to a Mark.
func (m *Mem) Rollback(mark map[schema.TableID][]row) { m.tables = mark }

// Clear removes the rows of a table.
func (m *Mem) Clear(id schema.TableID) { delete(m.tables, id) }

// Scan begins a scan of all rows, whatever the bounds; of a key only the rows
// that have it. In SliceOrder each time is a slice; KeyOrder is for keys of integers
// and texts.
func (m *Mem) Scan(_ context.Context, s read.Spec) (read.Scan, error) {
	return m.scanPart(s, 0, 1), nil
}

// Part is one of the disjoint parts into which a Mem's rows are divided, like the nodes of a cluster.
type Part struct {
	*Mem
	Index, Parts uint64
}

// Scan reads the rows of the part.
func (p Part) Scan(_ context.Context, s read.Spec) (read.Scan, error) {
	return p.scanPart(s, p.Index, p.Parts), nil
}

func (m *Mem) scanPart(s read.Spec, index, parts uint64) read.Scan {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.Specs = append(m.Specs, s)
	if s.Pieces != nil {
		return m.scanPieces(s, index, parts)
	}
	var rows []row
	for _, r := range m.tables[s.Table.ID] {
		if key := keyOf(s.Table, r.vals); r.id%parts == index && slices.Equal(key[:min(len(key), len(s.Key))], s.Key) {
			rows = append(rows, r)
		}
	}
	n := m.ShardRows
	if n == 0 {
		n = 100
	}
	m.Open.Add(1)
	shards := slices.Collect(slices.Chunk(rows, n))
	if s.Order.By == read.SliceOrder {
		shards = slicesOf(s, rows)
	}
	if s.Order.By == read.KeyOrder {
		slices.SortFunc(rows, func(a, b row) int {
			c := slices.CompareFunc(keyOf(s.Table, a.vals), keyOf(s.Table, b.vals), func(x, y vector.Datum) int {
				return cmp.Or(cmp.Compare(x.I, y.I), cmp.Compare(x.S, y.S))
			})
			if s.Order.Desc {
				return -c
			}
			return c
		})
		shards = slices.Collect(slices.Chunk(rows, n))
	}
	return &memScan{mem: m, spec: s, shards: shards}
}

// scanPieces deals ranges of time out to the parts.
func (m *Mem) scanPieces(s read.Spec, index, parts uint64) read.Scan {
	s.Order.By = read.SliceOrder // which numbers the morsels by their shards
	scan := &memScan{mem: m, spec: s}
	for i, times := range slices.Collect(slices.Chunk(slicesOf(s, slices.Clone(m.tables[s.Table.ID])), int(s.Pieces.Rows))) {
		if uint64(i)%parts == index {
			scan.shards = append(scan.shards, slices.Concat(times...))
		}
	}
	m.Open.Add(1)
	return scan
}

// Piece implements read.PieceScan. Every fourth range is no piece. Nor is any if it may have NULL times.
func (s *memScan) Piece(seq uint64) (rows int64, ok bool) {
	return 0, s.spec.Pieces != nil && seq%4 != 3 && s.spec.Table.Columns[s.spec.Table.Time].NotNull
}

// slicesOf cuts rows by their time, in the order that s asks for.
func slicesOf(s read.Spec, rows []row) (shards [][]row) {
	at := func(r row) vector.Datum { return r.vals[s.Table.Time] }
	slices.SortStableFunc(rows, func(a, b row) int {
		x, y := at(a), at(b)
		switch {
		case x.Null && y.Null:
			return 0
		case x.Null || y.Null:
			if x.Null == s.Order.NullsFirst {
				return -1
			}
			return 1
		case s.Order.Desc:
			return cmp.Compare(y.I, x.I)
		}
		return cmp.Compare(x.I, y.I)
	})
	for i := range rows {
		if i == 0 || at(rows[i]) != at(rows[i-1]) {
			shards = append(shards, nil)
		}
		shards[len(shards)-1] = append(shards[len(shards)-1], rows[i])
	}
	return shards
}

type memScan struct {
	mem    *Mem
	spec   read.Spec
	shards [][]row
	next   atomic.Int64
	read   atomic.Int64
}

func (s *memScan) Shards() (kept, known int) { return len(s.shards), len(s.shards) + 3 }

func (s *memScan) Begun() int { return min(int(s.next.Load()), len(s.shards)) }

func (s *memScan) Small(int64) bool { return false }

func (s *memScan) Open() (read.Reader, error) {
	s.mem.Open.Add(1)
	return &memReader{scan: s}, nil
}

func (s *memScan) Close() error {
	s.mem.Open.Add(-1)
	return nil
}

type memReader struct {
	scan    *memScan
	left    []row
	stretch uint64
	morsel  memMorsel
}

func (r *memReader) Next() (read.Morsel, error) {
	m := r.scan.mem
	if m.Fail != nil && r.scan.read.Add(1) > m.FailAfter {
		return nil, m.Fail
	}
	if len(r.left) == 0 {
		i := r.scan.next.Add(1) - 1
		if i >= int64(len(r.scan.shards)) {
			return nil, nil
		}
		r.left, r.stretch = r.scan.shards[i], uint64(i)
	}
	n := m.MorselRows
	if n == 0 {
		n = vector.MaxRows
	}
	n = min(n, len(r.left))
	clear(r.morsel.rows) // whoever kept the morsel has nothing now
	r.morsel = memMorsel{scan: r.scan, rows: slices.Clone(r.left[:n])}
	r.left = r.left[n:]
	r.morsel.seq = r.morsel.rows[0].id
	if r.scan.spec.Order.By == read.SliceOrder {
		r.morsel.seq = r.stretch
	}
	return &r.morsel, nil
}

func (r *memReader) Close() error {
	r.scan.mem.Open.Add(-1)
	return nil
}

type memMorsel struct {
	scan *memScan
	rows []row
	seq  uint64
}

func (m *memMorsel) Rows() int   { return len(m.rows) }
func (m *memMorsel) Seq() uint64 { return m.seq }

// Times gives the range of the times that are there.
func (m *memMorsel) Times() (lo, hi int64, ok bool) {
	t := m.scan.spec.Table
	if !t.Sliced() || t.TimeUnit != 0 || t.Columns[t.Time].Type.ID == types.Date {
		return 0, 0, false
	}
	lo, hi = math.MaxInt64, math.MinInt64
	for _, r := range m.rows {
		d := r.vals[t.Time]
		if d.Null || d.I == math.MinInt64 || d.I == math.MaxInt64 {
			return 0, 0, false
		}
		lo, hi = min(lo, d.I), max(hi, d.I+1)
	}
	return lo, hi, true
}

// Bounds gives the least and the greatest value.
func (m *memMorsel) Bounds(col int) (lo, hi vector.Datum, ok bool, err error) {
	c := m.scan.spec.Columns[col]
	for _, r := range m.rows {
		switch d := r.vals[c]; {
		case d.Null:
		case !ok:
			lo, hi, ok = d, d, true
		default:
			lo.I, hi.I, lo.F, hi.F = min(lo.I, d.I), max(hi.I, d.I), min(lo.F, d.F), max(hi.F, d.F)
		}
	}
	return lo, hi, ok && lo.F == lo.F && hi.F == hi.F, nil
}

// Segment knows none.
func (m *memMorsel) Segment() (id segment.ID, ok bool) { return id, false }

// Sorted is false: rows come as they were inserted.
func (m *memMorsel) Sorted() bool { return false }

// Dictionary knows none.
func (m *memMorsel) Dictionary(int) (*vector.Dictionary, error) { return nil, nil }

func (m *memMorsel) Decode(col, from, to int, out *vector.Vector) error {
	sel := make([]uint16, 0, to-from)
	for i := from; i < to; i++ {
		sel = append(sel, uint16(i))
	}
	return m.DecodeSel(col, sel, out)
}

func (m *memMorsel) DecodeSel(col int, rows []uint16, out *vector.Vector) error {
	m.scan.mem.Decoded[col].Add(int64(len(rows)))
	c := m.scan.spec.Columns[col]
	kind := vector.Bytes
	if c >= 0 {
		kind = vector.KindOf(m.scan.spec.Table.Columns[c].Type)
	}
	b := vector.NewBuilder(kind)
	for _, i := range rows {
		d := vector.StringDatum(string(binary.BigEndian.AppendUint64(nil, m.rows[i].id)))
		if c >= 0 {
			d = m.rows[i].vals[c]
		}
		if err := b.AppendDatums([]vector.Datum{d}); err != nil {
			return err
		}
	}
	*out = *b.Columns()[0]
	return nil
}

// BuildIndex does nothing: there are no entries.
func (m *Mem) BuildIndex(context.Context, *schema.Table, schema.Index, txn.Derive) (schema.Timestamp, error) {
	return 1, nil
}

// RecordInserts does nothing: there are no change feeds.
func (*Mem) RecordInserts(*schema.Table, *vector.Batch) error { return nil }

// RecordTruncate does nothing either.
func (*Mem) RecordTruncate([]*schema.Table, bool, bool) error { return nil }

// FetchSome fetches the first row.
func (m *Mem) FetchSome(ctx context.Context, t *schema.Table, columns []int, locators *vector.Vector, rows []uint16, dst *vector.Builder) (int, error) {
	return 1, m.Fetch(ctx, t, columns, locators, vector.Rows{N: locators.Len, Sel: rows[:1]}, dst)
}
