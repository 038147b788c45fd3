package txn

import (
	"context"
	"errors"
	"math"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/dejaq/fasti/kv/admission"
	"github.com/dejaq/fasti/kv/read"
	"github.com/dejaq/fasti/kv/replica"
	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/meta/schema"
)

// Derive puts behind the columns of a table what an index of it needs beside them, as
// schema.Table.Derived lists it.
type Derive func(b *vector.Batch) (*vector.Batch, error)

// BuildIndex makes the entries of a new index of a table that the transaction has locked:
// of the rows that were committed in transactions of their own, of those that it has
// written itself in itself. x has its id, and tbl need not have it. It returns what Index.Since
// is for the transaction. If the index is in no descriptor when that is over, the collector
// removes its entries. Of two rows with equal keys in a unique index it returns a *DuplicateKeyError.
func (t *Txn) BuildIndex(ctx context.Context, tbl *schema.Table, x schema.Index, derive Derive) (since schema.Timestamp, err error) {
	t.indexes = append(t.indexes, tableIndex{tbl.Storage(), x.ID})
	x.State = schema.IndexReady
	b := builder{t: t, tbl: tbl.WithOnlyIndex(x), derive: derive}
	defer b.announce()()
	if err := b.findOwn(ctx); err != nil {
		return 0, err
	}
	// Rows that an old snapshot shows may have been changed since by others.
	if t.isolation == ReadCommitted {
		isNarrowed := t.HoldOnly(tbl.Storage())
		err := b.entries(ctx, false)
		if err == nil && isNarrowed { // the rest of the statement may read other tables
			err = t.Statement(ctx)
		}
		if err != nil {
			return 0, err
		}
		if err := t.db.settleStorage(ctx, t.db.groupsOf(tbl.Storage()), tbl.Storage()); err != nil { // own entries are compared with them
			return 0, err
		}
	}
	if b.own != nil || t.isolation != ReadCommitted {
		if err := b.entries(ctx, true); err != nil {
			return 0, t.fail(err)
		}
	}
	return t.db.Now(ctx)
}

// builder makes the entries of the only index of a table.
type builder struct {
	t      *Txn
	tbl    *schema.Table
	derive Derive
	own    *keySet // locators of the rows that the transaction has written; nil for none
	sel    []uint16

	// concurrent: others write the table meanwhile (CompleteIndex). Then missing counts the rows of a pass over it
	// that had no entry, and inTheWay is the first lock that it did not get.
	concurrent bool
	missing    int
	inTheWay   *wantedKey
	// read counts the rows of the pass; validating: it is not the first.
	read       atomic.Int64
	validating atomic.Bool
}

// builds are the builders at work.
type builds struct {
	mu   sync.Mutex
	list []*builder
}

// Build says how far the making of an index has come.
type Build struct {
	Session replica.SessionID // 0 for none
	// Table has that index alone. The caller does not change it.
	Table *schema.Table
	// Concurrent: by CompleteIndex. Validating: that goes over the rows again, for those that lack an entry.
	Concurrent, Validating bool
	// Rows counts those that this pass has read.
	Rows int64
}

// Builds returns the indexes that are being made, the oldest first.
func (db *DB) Builds() (all []Build) {
	db.builds.mu.Lock()
	defer db.builds.mu.Unlock()
	for _, b := range db.builds.list {
		all = append(all, Build{Session: b.t.Session, Table: b.tbl, Concurrent: b.concurrent, Validating: b.validating.Load(), Rows: b.read.Load()})
	}
	return all
}

// announce makes b one of Builds until the function that it returns is called.
func (b *builder) announce() (over func()) {
	all := &b.t.db.builds
	all.mu.Lock()
	defer all.mu.Unlock()
	all.list = append(all.list, b)
	return func() {
		all.mu.Lock()
		defer all.mu.Unlock()
		all.list = slices.DeleteFunc(all.list, func(o *builder) bool { return o == b })
	}
}

// findOwn looks through the writes of the transaction.
func (b *builder) findOwn(ctx context.Context) error {
	all, err := b.t.statement().OwnWrites(ctx, b.tbl.Storage())
	if err != nil || len(all) == 0 {
		return err
	}
	b.own = newKeySet()
	return all.EachRow(func(locator []byte) { b.own.set(locator, true) })
}

// entries makes the entries of the rows that the transaction has written, or of the
// others.
func (b *builder) entries(ctx context.Context, own bool) (err error) {
	b.read.Store(0)
	spec := read.Spec{Table: b.tbl, Lo: math.MinInt64, Hi: math.MaxInt64, Nulls: true}
	for c := range b.tbl.Columns {
		spec.Columns = append(spec.Columns, c)
	}
	spec.Columns = append(spec.Columns, read.Locator)
	rows, err := b.t.Scan(ctx, spec)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, rows.Close()) }()
	r, err := rows.Open()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, r.Close()) }()
	codec, err := b.t.db.codec(b.tbl)
	if err != nil {
		return err
	}
	cols := make([]vector.Vector, len(spec.Columns))
	if own {
		w := b.t.table(b.tbl, codec)
		if b.t.tables[b.tbl.Storage()] == nil { // later statements have to know that there are writes
			w.undone = true
			b.t.keepTable(w)
		}
		_, err = b.some(ctx, w, r, cols, true)
		return err
	}
	if !b.concurrent && !b.tbl.Indexes[0].Unique {
		return b.sortedEntries(ctx, r, cols)
	}
	for more := true; more && err == nil; {
		more, err = b.apart(ctx, r, cols)
	}
	return err
}

// apart makes the entries of the next rows in a transaction of their own; more is false at
// the end.
func (b *builder) apart(ctx context.Context, r read.Reader, cols []vector.Vector) (more bool, err error) {
	tx := b.t.db.Begin(ReadCommitted)
	tx.guarded = true
	defer func() { err = errors.Join(err, tx.Rollback(ctx)) }()
	w, err := tx.writes(ctx, b.tbl)
	if err != nil {
		return false, err
	}
	if b.concurrent { // it locks rows as the scan has them, and waits for nobody while it has the locks
		tx.readTS, tx.CallerRetries = b.t.readTS, true
	}
	if more, err = b.some(ctx, w, r, cols, false); err != nil {
		return false, err
	}
	if err = tx.Commit(ctx); b.concurrent && errors.Is(err, ErrConflict) {
		err = nil // the next pass finds these rows again
	}
	return more, err
}

// some makes the entries of the next rows of a reader, in w; of own rows of all.
func (b *builder) some(ctx context.Context, w *table, r read.Reader, cols []vector.Vector, own bool) (more bool, err error) {
	most := math.MaxInt
	if b.concurrent {
		most = 1 // one morsel: writers may be waiting for its rows
	}
	for done := 0; own || done < most && w.t.buffered.Bytes() < w.t.db.nextBuildBytes(); {
		if err := admission.Pace(ctx); err != nil {
			return false, err
		}
		m, err := r.Next()
		if m == nil || err != nil {
			return false, err
		}
		b.read.Add(int64(m.Rows()))
		batch := &vector.Batch{Len: m.Rows()}
		for c := range cols {
			if err := m.Decode(c, 0, m.Rows(), &cols[c]); err != nil {
				return false, err
			}
			batch.Cols = append(batch.Cols, &cols[c])
		}
		if b.own != nil && b.t.isolation == ReadCommitted {
			b.sel = b.sel[:0]
			for i := range m.Rows() {
				if b.own.has(cols[len(cols)-1].Bytes(i)) == own {
					b.sel = append(b.sel, uint16(i))
				}
			}
			if len(b.sel) == 0 {
				continue
			}
			batch.Sel = b.sel
		}
		if err := b.build(ctx, w, batch); err != nil {
			return false, err
		}
		done += m.Rows()
	}
	return true, nil
}

// build makes the entries of stored rows: the columns of the table, then the locators.
func (b *builder) build(ctx context.Context, w *table, batch *vector.Batch) (err error) {
	n := len(w.tbl.Columns)
	rows, locators := batch.Rows().Selection(), batch.Cols[n]
	full := &vector.Batch{Len: batch.Len, Cols: batch.Cols[:n:n]}
	if b.derive != nil {
		if full, err = b.derive(full); err != nil {
			return err
		}
	}
	w.load(full, rows)
	var ids []uint64
	if w.codec.RowID() {
		ids = make([]uint64, batch.Len)
		for _, r := range rows {
			ids[r] = rowIDOf(locators.Bytes(int(r))) // which end with the row key
		}
	}
	if b.concurrent {
		if rows, err = b.lacking(ctx, w, locators, rows, ids); err == nil {
			rows, err = b.lock(ctx, w, locators, rows)
		}
		if len(rows) == 0 || err != nil {
			return err
		}
	}
	var runs []run
	var at located
	from := 0
	for i, r := range rows {
		last := at
		if at, err = w.locate(locators.Bytes(int(r)), &at); err != nil {
			return err
		}
		if i > from && (at.shard != last.shard || at.list != last.list) {
			runs = append(runs, runAt(&last, rows[from:i]))
			from = i
		}
	}
	runs = append(runs, runAt(&at, rows[from:]))
	if err := w.judgeEntries(ctx, full.Cols, runs); err != nil {
		return err
	}
	for _, u := range runs {
		if err := w.putEntries(u.to.list, u.to.shard.ID, u.rows, ids, false); err != nil {
			return err
		}
	}
	return w.t.checkRoom()
}

// runAt is a run of rows that lie where r does.
func runAt(r *located, rows []uint16) run {
	return run{&target{Place: r.place(), list: r.list, shard: schema.Shard{ID: r.shard}}, rows}
}
