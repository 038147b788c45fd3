package hash

import (
	"math/rand/v2"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// None is what Find gives for a key that is not in the table.
const None = none

// codeBits is the width of a number that is a word of a further step.
const codeBits = 31

// keysMax is the most keys of a table.
const keysMax = 1<<codeBits - 1

// tooMany is the error of a table that would number more than keysMax keys.
func tooMany() error {
	return sqlerr.New(sqlerr.ProgramLimitExceeded, "a statement can have at most %d distinct grouping or join keys", keysMax)
}

// Table numbers distinct keys 0, 1, 2 … in order of first sight.
type Table struct {
	// ByRuns says that Map need not set ids where Runs has them.
	ByRuns bool

	columns []column
	steps   []step          // none when one column numbers itself
	keys    *vector.Builder // nil when nobody asks for them
	n       int             // keys
	fresh   []uint32
	sel     []uint16 // rows that may still be found
	runs    runs
	watch   *watch

	deciding []int            // the key columns that are compared; nil for all
	compared []*vector.Vector // a buffer for their vectors
}

// New returns an empty table for keys of these types, at least one.
func New(keys []types.Type) *Table { return NewNumbers(keys).keeping(keys) }

// NewDecidedBy is New for keys that are equal whenever their columns at some positions are. The other
// columns are stored, but neither hashed nor compared.
func NewDecidedBy(keys []types.Type, positions []int) *Table {
	compared := make([]types.Type, len(positions))
	for i, at := range positions {
		compared[i] = keys[at]
	}
	t := NewNumbers(compared).keeping(keys)
	t.deciding = positions
	return t
}

// keeping makes t store its keys.
func (t *Table) keeping(keys []types.Type) *Table {
	t.keys = vector.NewBuilder(vector.KindsOf(keys)...)
	return t
}

// NewNumbers is New for who will not ask for Keys, which it does not keep.
func NewNumbers(keys []types.Type) *Table { return newTable(keys, true) }

// NewWithoutNulls is New, or NewNumbers unless keepsKeys is set, for keys that have no NULL in the rows that
// count. They need fewer bits, so that two columns of int4 fit into the faster table for single words.
func NewWithoutNulls(keys []types.Type, keepsKeys bool) *Table {
	t := newTable(keys, false)
	if keepsKeys {
		return t.keeping(keys)
	}
	return t
}

func newTable(keys []types.Type, mayBeNull bool) *Table {
	t := &Table{columns: make([]column, len(keys))}
	for i, k := range keys {
		t.columns[i] = newColumn(k, len(keys) > 1)
		if !mayBeNull {
			t.columns[i].bits = t.columns[i].width
		}
	}
	if len(keys) == 1 {
		return t
	}
	s := newStep(0)
	for i := range t.columns {
		w := t.columns[i].bits
		if s.bits+w > 128 {
			s.last = i
			t.steps = append(t.steps, s)
			s = newStep(i)
			s.bits = codeBits
		}
		s.bits += w
	}
	s.last = len(t.columns)
	t.steps = append(t.steps, s)
	return t
}

// maxKeptBytes bounds the memory for keys that Reset keeps.
const maxKeptBytes = 4 << 10

// Reset makes t empty and ends its Watch. That costs less than a new table, which matters in a short statement.
// Its Finders and Keys are of no use afterwards.
func (t *Table) Reset() {
	for i := range t.columns {
		c := &t.columns[i]
		bits, long := c.bits, c.text.long
		*c = newColumn(c.typ, len(t.columns) > 1)
		if c.bits = bits; long.slots != nil && long.bytes() <= maxKeptBytes {
			clear(long.slots)
			c.text.long = longTable{slots: long.slots, spans: long.spans[:0], ids: long.ids[:0], arena: long.arena[:0], seed: long.seed}
		}
	}
	for i, old := range t.steps {
		s := newStep(old.first)
		s.last, s.bits = old.last, old.bits
		t.steps[i] = s
	}
	*t = Table{ByRuns: t.ByRuns, columns: t.columns, steps: t.steps, keys: t.keys, deciding: t.deciding}
	switch {
	case t.keys == nil:
	case t.keys.Bytes() <= maxKeptBytes:
		t.keys.Reset()
	default:
		var kinds []vector.Kind
		for _, v := range t.keys.Columns() {
			kinds = append(kinds, v.Kind)
		}
		t.keys = vector.NewBuilder(kinds...)
	}
}

// Len returns the number of keys.
func (t *Table) Len() int { return t.n }

// Keys returns the keys as columns, row i being key i; valid until the next Map.
func (t *Table) Keys() []*vector.Vector { return t.keys.Columns() }

// Fresh returns the rows whose keys the last Map saw first, ascending.
func (t *Table) Fresh() []uint32 { return t.fresh }

// Bytes returns the memory that the table holds.
func (t *Table) Bytes() int64 {
	n := int64(0)
	if t.keys != nil {
		n = t.keys.Bytes()
	}
	for i := range t.columns {
		n += t.columns[i].bytes()
	}
	for i := range t.steps {
		n += t.steps[i].word.bytes() + t.steps[i].pair.bytes()
	}
	return n
}

// Map sets ids[i] to the number of the key of each row i that counts, numbering
// keys that are new. ids has room for rows.N; rows that do not count get
// anything. Keys in Form Runs may be unpacked. It returns 54000, vector.ErrTooLarge or the error of Watch.
func (t *Table) Map(ids []uint32, keys []*vector.Vector, rows vector.Rows) error {
	t.fresh = t.fresh[:0]
	if t.runs.given(keys, rows) || t.runs.find(keys, rows) {
		return t.mapRuns(ids, rows)
	}
	return t.add(ids, keys, rows)
}

// add is Map with a lookup for each row.
func (t *Table) add(ids []uint32, keys []*vector.Vector, rows vector.Rows) error {
	err := t.number(ids, keys, rows, true)
	t.n += len(t.fresh)
	if err == nil {
		err = t.watch.ended()
	}
	if err != nil || len(t.fresh) == 0 || t.keys == nil {
		return err
	}
	return t.keys.AppendRows(keys, t.fresh)
}

// Reserve makes room for so many keys, so that the table need not grow on the way there.
func (t *Table) Reserve(keys int) {
	if t.steps == nil {
		t.columns[0].reserve(keys)
		return
	}
	s := &t.steps[len(t.steps)-1]
	if s.bits <= 64 {
		s.word.reserve(keys)
	} else {
		s.pair.reserve(keys)
	}
}

// Find is Map that adds nothing: absent keys get None. Its only error is that of Watch.
func (t *Table) Find(ids []uint32, keys []*vector.Vector, rows vector.Rows) error {
	_ = t.number(ids, keys, rows, false) // only inserting can fail
	return t.watch.ended()
}

// Finder returns a table whose Find may run beside that of t and other Finders,
// as long as nobody calls Map.
func (t *Table) Finder() *Table { return t.FinderIn(new(Table)) }

// FinderIn is Finder in the memory of f, which is the zero Table or an earlier Finder.
func (t *Table) FinderIn(f *Table) *Table {
	*f = Table{columns: resizeExactly(f.columns, len(t.columns)), steps: resizeExactly(f.steps, len(t.steps)), keys: t.keys, n: t.n, deciding: t.deciding}
	for i := range t.columns {
		c := &t.columns[i]
		f.columns[i] = column{
			t: c.t, typ: c.typ, class: c.class, width: c.width, bits: c.bits, n: c.n, null: c.null,
			word: c.word, direct: c.direct, text: c.text, pair: c.pair,
		}
	}
	for i, s := range t.steps {
		f.steps[i] = step{first: s.first, last: s.last, bits: s.bits, n: s.n, word: s.word, pair: s.pair}
	}
	if t.watch != nil {
		f.Watch(t.watch.check)
	}
	return f
}

// resizeExactly returns n elements, which are those of s if it has so many. It returns nil for none.
func resizeExactly[T any](s []T, n int) []T {
	switch n {
	case 0:
		return nil
	case len(s):
		return s
	}
	return make([]T, n)
}

// Release makes a Finder let go of its table, until it is passed to FinderIn.
func (t *Table) Release() {
	clear(t.columns)
	clear(t.steps)
	*t = Table{columns: t.columns, steps: t.steps}
}

func (t *Table) number(ids []uint32, keys []*vector.Vector, rows vector.Rows, insert bool) error {
	if t.deciding != nil {
		t.compared = t.compared[:0]
		for _, at := range t.deciding {
			t.compared = append(t.compared, keys[at])
		}
		keys = t.compared
	}
	if t.steps == nil {
		return t.columns[0].number(ids, keys[0], rows, insert, &t.fresh)
	}
	for i := range t.columns {
		c := &t.columns[i]
		if c.class == words {
			c.words(keys[i], rows)
			continue
		}
		c.codes, c.nulls = resize(c.codes, rows.N), nil
		if err := c.number(c.codes, keys[i], rows, insert, nil); err != nil {
			return err
		}
		if !insert {
			rows = t.found(ids, c.codes, rows)
		}
		c.value = resize(c.value, rows.N)
		for _, r := range rows.Selection() {
			c.value[r] = uint64(c.codes[r])
		}
	}
	for i := range t.steps {
		s := &t.steps[i]
		fresh := &t.fresh
		if i < len(t.steps)-1 {
			fresh = nil
		}
		s.pack(t.columns, ids, rows)
		if err := s.number(ids, rows, insert, fresh); err != nil {
			return err
		}
		if !insert && fresh == nil {
			rows = t.found(ids, ids, rows)
		}
	}
	return nil
}

// found narrows rows to those with a number and sets ids of the others to None.
func (t *Table) found(ids, numbers []uint32, rows vector.Rows) vector.Rows {
	out := t.sel[:0]
	if cap(out) < vector.MaxRows {
		out = make([]uint16, 0, vector.MaxRows)
	}
	for _, r := range rows.Selection() {
		if numbers[r] == none {
			ids[r] = none
			continue
		}
		out = append(out, r)
	}
	t.sel = out
	return vector.Rows{N: rows.N, Sel: out}
}

// step packs the words of some columns, behind the number of the step before,
// and numbers what comes of it.
type step struct {
	first, last int // columns [first, last)
	bits        int // of all words; over 64 it is a pair
	n           uint32
	word        wordTable
	pair        pairTable

	lo  []uint64
	two []pair
}

func newStep(first int) step {
	seed := rand.Uint64()
	return step{first: first, word: wordTable{seed: seed}, pair: pairTable{seed: seed}}
}

// pack fills lo, or two, for all rows; where rows do not count with anything.
func (s *step) pack(columns []column, before []uint32, rows vector.Rows) {
	n, at := rows.N, 0
	if s.bits <= 64 {
		s.lo = resize(s.lo, n)
		clear(s.lo)
		if s.first > 0 {
			for _, r := range rows.Selection() {
				s.lo[r] = uint64(before[r])
			}
			at = codeBits
		}
		for i := s.first; i < s.last; i++ {
			c := &columns[i]
			or64(s.lo, c.value[:n], at)
			if c.bits > c.width {
				each(c.nulls, n, func(r int) { s.lo[r] |= 1 << (at + c.width) })
			}
			at += c.bits
		}
		return
	}
	s.two = resize(s.two, n)
	clear(s.two)
	if s.first > 0 {
		for _, r := range rows.Selection() {
			s.two[r].lo = uint64(before[r])
		}
		at = codeBits
	}
	for i := s.first; i < s.last; i++ {
		c := &columns[i]
		or128(s.two, c.value[:n], at)
		if c.bits > c.width {
			bit := uint(at + c.width)
			each(c.nulls, n, func(r int) {
				s.two[r].lo |= 1 << bit // nothing from bit 64 on
				s.two[r].hi |= 1 << (bit - 64)
			})
		}
		at += c.bits
	}
}

// or64 sets the bits of w, shifted by at, in dst.
func or64(dst, w []uint64, at int) {
	w = w[:len(dst)]
	for i := range dst {
		dst[i] |= w[i] << (uint(at) & 63)
	}
}

// or128 is or64 for pairs.
func or128(dst []pair, w []uint64, at int) {
	w = w[:len(dst)]
	if at >= 64 {
		for i := range dst {
			dst[i].hi |= w[i] << (uint(at-64) & 63)
		}
		return
	}
	for i := range dst {
		dst[i].lo |= w[i] << uint(at)
		dst[i].hi |= w[i] >> uint(64-at)
	}
}

// each calls f for the set bits below n.
func each(bits []uint64, n int, f func(row int)) {
	for i := 0; bits != nil && i < n; i++ {
		if bits[i>>6]>>(uint(i)&63)&1 != 0 {
			f(i)
		}
	}
}

func (s *step) number(ids []uint32, rows vector.Rows, insert bool, fresh *[]uint32) error {
	sel := rows.Selection()
	if s.n > keysMax-vector.MaxRows && insert {
		return tooMany()
	}
	if s.bits <= 64 {
		touch(&s.word, s.lo, sel)
		for _, r := range sel {
			k := s.lo[r]
			id := s.word.find(k)
			if id == none && insert {
				id = s.new(r, fresh)
				s.word.insert(k, id)
			}
			ids[r] = id
		}
		return nil
	}
	s.pair.touch(s.two, sel)
	for _, r := range sel {
		k := s.two[r]
		id := s.pair.find(k)
		if id == none && insert {
			id = s.new(r, fresh)
			s.pair.insert(k, id)
		}
		ids[r] = id
	}
	return nil
}

func (s *step) new(row uint16, fresh *[]uint32) uint32 {
	if fresh != nil {
		*fresh = append(*fresh, uint32(row))
	}
	s.n++
	return s.n - 1
}
