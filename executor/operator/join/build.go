package join

import (
	"errors"
	"slices"
	"sync"

	"github.com/dejaq/fasti/executor/base/hash"
	"github.com/dejaq/fasti/executor/base/keyfilter"
	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/eval/compute"
	"github.com/dejaq/fasti/executor/operator/bucket"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
)

// Build is the right side of a join, read into memory.
type Build struct {
	input op.Operator
	kind  physical.JoinKind
	keys  *compute.Program // nil without keys
	types []types.Type     // of the keys
	keep  bool             // rows are needed, not their keys alone
	late  bool             // keys are numbered when all rows are there
	node  *physical.Join
	times *times      // of an ASOF join, else nil
	fed   *op.Context // of the left side; nil if Feed has added nothing to it
	level int         // how many joins have passed the rows on in files

	defersErrors bool

	feeder  feeder
	targets []keyfilter.Target
	sets    []*keyfilter.Set // by key

	mu      sync.Mutex // held while building
	opened  bool
	done    bool
	told    bool // figures
	err     error
	account *op.Account
	// reusable means that Close has prepared the Build for another run.
	reusable bool
	choice   bucketChoice
	rounds   []*round
	// united has the rows of parts in one table again, once the left side has proved too large for buckets in memory.
	united *Build

	// What follows is constant once done.
	table   *hash.Table
	rows    *vector.Builder
	coded   codedColumns
	numbers []uint32 // key of each row, hash.None for a NULL; nil while row k alone has key k
	starts  []uint32 // rows of key k are list[starts[k]:starts[k+1]]; nil: row k alone
	list    []uint32
	count   int  // rows of the input
	null    bool // some row has a NULL key
	wild    *wild
	ranges  *rangeIndex   // nil if all rows of a key are candidates
	parts   *bucket.Store // the rows, if they are not in one table
}

// NewBuild returns the right side of a join of n, which reads input.
func NewBuild(input op.Operator, n *physical.Join) (*Build, error) {
	b := &Build{input: input, kind: n.Kind, keep: true, node: n}
	in := make([]types.Type, 0)
	kinds := make([]vector.Kind, 0)
	for _, f := range n.Right.Fields() {
		in = append(in, f.Type)
		kinds = append(kinds, vector.KindOf(f.Type))
	}
	b.rows = vector.NewBuilder(kinds...)
	err := b.prepareFeed(in)
	if err != nil {
		return nil, err
	}
	if b.times, err = newTimes(n, in); err != nil || len(n.RightKeys) == 0 {
		return b, err
	}
	b.types = expr.Types(n.RightKeys)
	if b.keys, err = compute.Compile(n.RightKeys, in); err != nil {
		return nil, err
	}
	b.keep = n.Kind < physical.Semi || len(n.Residual) > 0 || b.feeder.values != nil
	if n.Kind == physical.AntiNull && (len(n.RightKeys) > 1 || len(n.Residual) > 0) {
		b.wild, b.keep = newWild(b.types), true
	}
	// Keys that are columns need not be computed again.
	b.late = b.keep && b.wild == nil && b.times == nil && !slices.ContainsFunc(n.RightKeys, func(k expr.Expr) bool {
		_, ok := k.(expr.Column)
		return !ok
	})
	b.table = b.newTable()
	return b, nil
}

// newTable returns an empty table of keys; it keeps them only for Feed, or where no rows
// are kept.
func (b *Build) newTable() *hash.Table {
	return hash.NewWithoutNulls(b.types, !b.keep || b.feeder.keys != nil || b.targets != nil && !b.late)
}

// Open opens the input, the first time.
func (b *Build) Open(q *op.Context) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.reusable {
		b.reusable, b.opened, b.done, b.told, b.null, b.count = false, false, false, false, false, 0
	}
	if b.done {
		return nil // Read reports its own error
	}
	if b.opened {
		return b.undeferred(b.err)
	}
	b.opened = true
	b.account = q.Memory.Child("hash join")
	if b.table != nil {
		b.table.Watch(q.Check)
	}
	b.err = b.input.Open(q)
	return b.undeferred(b.err)
}

// Read reads the input, the first time.
func (b *Build) Read(q *op.Context) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.done || b.err != nil {
		return b.err
	}
	b.done = true
	b.err = q.Explain(b.read(q))
	return b.err
}

// IsInMemory reports whether the input has been read into one table, and the Build has not been closed since.
func (b *Build) IsInMemory() bool {
	return b.done && b.err == nil && b.parts == nil && !b.reusable && b.rows != nil
}

// ExcludesAll reports whether no left row can pass an anti join with a Build that IsInMemory.
func (b *Build) ExcludesAll() bool {
	return b.kind == physical.AntiNull && b.null && b.wild == nil ||
		b.kind == physical.Anti && b.count > 0 && b.keys == nil && len(b.node.Residual) == 0
}

func (b *Build) read(q *op.Context) error {
	ids := make([]uint32, vector.MaxRows)
	var buf []uint16
	for b.parts == nil {
		if err := q.Check(); err != nil {
			return err
		}
		in, err := b.input.Next()
		if err != nil {
			return err
		}
		if in == nil {
			break
		}
		b.count += in.Count()
		rows := in.Rows()
		var keys []*vector.Vector
		if b.keys != nil {
			if keys, err = b.keys.Run(q, in); err != nil {
				return err
			}
		}
		if b.times != nil {
			if rows, err = b.times.append(q, in, keys); err != nil {
				return err
			}
			if len(rows.Sel) == 0 {
				continue
			}
		}
		switch {
		case b.late:
			_, rows = b.withKey(keys, rows, &buf)
		case b.keys != nil:
			if rows, err = b.number(ids, keys, rows, b.rows.Len(), &buf); err != nil {
				return err
			}
		}
		if b.keep {
			if err := b.rows.AppendChecked(&vector.Batch{Len: in.Len, Sel: rows.Sel, Cols: in.Cols}, q.Check); err != nil {
				return err
			}
		}
		if b.stopsEarly(q) {
			return nil
		}
		if err := b.fit(q); err != nil {
			return err
		}
		if b.prefersBuckets(q, keys, rows.Selection()) {
			b.choice.isTaken = true
			if err := b.spill(q); err != nil {
				return err
			}
		}
	}
	if b.late && b.parts == nil {
		if err := b.numberAll(q, ids, &buf); err != nil {
			return err
		}
	}
	if b.parts != nil {
		return b.spillRest(q)
	}
	switch {
	case b.times != nil:
		if err := b.indexTimes(q); err != nil {
			return err
		}
	case b.wild != nil:
		if err := b.wild.sort(q); err != nil {
			return err
		}
	case !b.keep:
		return nil
	default:
		if err := b.index(q); err != nil {
			return err
		}
		if err := b.indexRanges(q); err != nil {
			return err
		}
	}
	return b.account.Set(b.bytes() + b.times.bytes(false))
}

// fit accounts for what has been read, and moves it to files when that is too much.
func (b *Build) fit(q *op.Context) error {
	// The list takes as much again as the numbers.
	n := b.bytes() + int64(len(b.numbers))*4 + b.times.bytes(true)
	// A join with a single row must keep the order of its left side, and files would not save memory.
	if !b.spills() || b.count == 1 {
		return b.account.Set(n)
	}
	spill, err := q.Keep(b.account, n)
	if err == nil && spill {
		err = b.spill(q)
	}
	return err
}

// withKey returns the rows that have no NULL key, and those to keep: the same, but all for
// an outer join of the right side.
func (b *Build) withKey(keys []*vector.Vector, rows vector.Rows, buf *[]uint16) (some, keep vector.Rows) {
	some = vector.Rows{N: rows.N, Sel: notNull(keys, rows, buf)}
	if len(some.Sel) == rows.Count() {
		return some, rows
	}
	b.null = true
	if b.kind == physical.Right || b.kind == physical.Full {
		return some, rows
	}
	return some, some
}

// numberAll numbers the keys of all rows, in a table that is made in the size which the
// first rows let expect.
func (b *Build) numberAll(q *op.Context, ids []uint32, buf *[]uint16) error {
	var w vector.Window
	for at, n := 0, b.rows.Len(); at < n && b.parts == nil; at += vector.MaxRows {
		if err := q.Check(); err != nil {
			return err
		}
		batch := w.Of(b.rows, at, min(at+vector.MaxRows, n))
		keys, err := b.keys.Run(q, batch)
		if err != nil {
			return err
		}
		if _, err := b.number(ids, keys, batch.Rows(), at, buf); err != nil {
			return err
		}
		if at == 0 && n > vector.MaxRows {
			b.table.Reserve(distinct(batch.Len, b.table.Len(), n))
		}
		if err := b.fit(q); err != nil {
			return err
		}
	}
	return nil
}

// distinct estimates how many keys n rows have of which the first some have found: of k keys
// at random, that many rows meet some²/2k twice.
func distinct(some, found, n int) int {
	return min(n, some*some/(2*(some-found)+1))
}

// number numbers the keys of the rows that count, which are kept behind so many before,
// and returns the rows to keep.
func (b *Build) number(ids []uint32, keys []*vector.Vector, rows vector.Rows, before int, buf *[]uint16) (vector.Rows, error) {
	if b.wild != nil {
		return rows, b.wild.add(keys, rows)
	}
	some, keep := b.withKey(keys, rows, buf)
	sel := keep.Selection()
	if err := b.table.Map(ids, keys, some); err != nil {
		return rows, err
	}
	setOthers(ids, sel, some.Sel, hash.None)
	if !b.keep || b.numbers == nil && b.times == nil && b.table.Len() == before+len(sel) {
		return keep, nil
	}
	if b.numbers == nil {
		for row := range before {
			b.numbers = append(b.numbers, uint32(row))
		}
	}
	for _, r := range sel {
		b.numbers = append(b.numbers, ids[r])
	}
	return keep, nil
}

// index lists the rows by key: counted, then filled in.
func (b *Build) index(q *op.Context) error {
	if b.numbers == nil {
		return nil
	}
	if err := b.startKeys(q); err != nil {
		return err
	}
	for row, k := range b.numbers {
		if row%op.CheckRows == 0 {
			if err := q.Check(); err != nil {
				return err
			}
		}
		if k != hash.None {
			b.place(uint32(row))
		}
	}
	b.endKeys()
	return nil
}

// startKeys counts the rows of each key: starts[k] is where place puts the next one
// of key k, until endKeys.
func (b *Build) startKeys(q *op.Context) error {
	b.list = make([]uint32, len(b.numbers))
	b.starts = make([]uint32, b.table.Len()+1)
	for row, k := range b.numbers {
		if row%op.CheckRows == 0 {
			if err := q.Check(); err != nil {
				return err
			}
		}
		if k != hash.None {
			b.starts[k]++
		}
	}
	sum := uint32(0)
	for k, c := range b.starts {
		b.starts[k] = sum
		sum += c
	}
	return nil
}

// place lists a row, which has a key, behind the others of its key.
func (b *Build) place(row uint32) {
	k := b.numbers[row]
	b.list[b.starts[k]] = row
	b.starts[k]++
}

func (b *Build) endKeys() {
	copy(b.starts[1:], b.starts)
	b.starts[0] = 0
}

// matchesNothing reports whether a Build that has been read has no rows, or only rows with a NULL key.
func (b *Build) matchesNothing() bool {
	return b.count == 0 || b.keys != nil && b.parts == nil && b.wild == nil && b.table.Len() == 0
}

// unique reports whether no key occurs twice.
func (b *Build) unique() bool { return b.keys != nil && b.starts == nil }

func (b *Build) bytes() int64 {
	n := b.rows.Bytes() + int64(cap(b.numbers)+cap(b.starts)+cap(b.list))*4 + b.ranges.bytes()
	if b.table != nil {
		n += b.table.Bytes()
	}
	if b.wild != nil {
		n += b.wild.bytes()
	}
	return n
}

// figures are told to one of the Joins.
func (b *Build) figures() []op.Figure {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.told || !b.done {
		return nil
	}
	b.told = true
	if b.parts != nil && b.err == nil {
		return b.parts.Figures()
	}
	return op.MemoryFigures(b.account, 0)
}

// Close closes the input and forgets the rows.
func (b *Build) Close() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.account.Close()
	for _, s := range b.sets {
		s.Close()
	}
	b.sets, b.coded = nil, codedColumns{}
	if b.fed != nil {
		b.fed.Close()
		b.fed = nil
	}
	if b.rewind() {
		return b.input.Close()
	}
	b.ranges = nil
	b.table, b.rows, b.numbers, b.starts, b.list, b.wild, b.times = nil, nil, nil, nil, nil, nil, nil
	// The workers of the input may be writing to the buckets until it is closed.
	err := errors.Join(b.input.Close(), b.parts.Close())
	for _, r := range b.rounds {
		err = errors.Join(err, r.left.Close())
	}
	if b.united != nil {
		err = errors.Join(err, b.united.Close())
	}
	return err
}

// notNull returns the rows that count in which no key is NULL; in buf, if not
// all.
func notNull(keys []*vector.Vector, rows vector.Rows, buf *[]uint16) []uint16 {
	sel := rows.Selection()
	own := false
	for _, k := range keys {
		if k.Nulls == nil {
			continue
		}
		if !own {
			*buf = append((*buf)[:0], sel...)
			sel, own = *buf, true
		}
		n := 0
		for _, r := range sel {
			sel[n] = r
			if !k.IsNull(int(r)) {
				n++
			}
		}
		sel = sel[:n]
	}
	return sel
}

// setOthers sets ids[r] of the rows that are not among some of them to id. It follows a call
// of Map or Find for some, which may write to the others.
func setOthers(ids []uint32, rows, some []uint16, id uint32) {
	if len(some) == len(rows) {
		return
	}
	for _, r := range rows {
		if len(some) > 0 && some[0] == r {
			some = some[1:]
		} else {
			ids[r] = id
		}
	}
}
