package txn

import (
	"context"
	"math"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/scan/packedindex"
	"github.com/dejaq/fasti/kv/storage/indexkey"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/txn/cleanup"
	"github.com/dejaq/fasti/kv/txn/internal/indexbuild"
	"github.com/dejaq/fasti/meta/schema"
)

// Derive computes the values that the indexes of a table need besides its columns.
type Derive = indexkey.Derive

// BuildIndex writes the entries of a new index x of a table that the transaction has locked. Separate
// transactions write the entries of the committed rows. This transaction writes the entries of its own
// rows. x must have its ID, but need not be in tbl yet.
//
// BuildIndex returns the value of Index.Since for this transaction. It returns a *DuplicateKeyError if
// the index is unique and two rows have the same key. If no descriptor has the index when the
// transaction ends, the collector removes its entries.
func (t *Txn) BuildIndex(ctx context.Context, tbl *schema.Table, x schema.Index, derive Derive) (since schema.Timestamp, err error) {
	t.indexes = append(t.indexes, cleanup.Index{Storage: tbl.Storage(), ID: x.ID})
	x.State = schema.IndexReady
	b := t.startBuild(tbl.WithOnlyIndex(x), derive, nil)
	defer b.End()
	written, err := t.statement().OwnWrites(ctx, tbl.Storage())
	if err != nil {
		return 0, err
	}
	// isOwn and isOthers divide the rows by their locators. They are nil if no row has to be left out.
	var isOwn, isOthers func(locator []byte) bool
	if len(written) > 0 && t.isolation == ReadCommitted {
		own := newKeySet()
		if err := written.EachRow(func(locator []byte) { own.set(locator, true) }); err != nil {
			return 0, err
		}
		isOwn, isOthers = own.has, func(locator []byte) bool { return !own.has(locator) }
	}
	// Rows that an old snapshot shows may have been changed since by others.
	if t.isolation == ReadCommitted {
		isNarrowed := t.Snapshot.HoldOnly(tbl.Storage())
		var err error
		// A list would have the old entries of the rows that the transaction has changed. The new index may
		// be the one that makes the table a queue.
		if len(written) == 0 && !packedindex.KeepsEntries(tbl) && !packedindex.KeepsEntries(b.Table) {
			err = t.packNewIndex(ctx, b)
		}
		if err == nil {
			err = b.Commit(ctx, isOthers)
		}
		if err == nil && isNarrowed { // the rest of the statement may read other tables
			err = t.Statement(ctx)
		}
		if err != nil {
			return 0, err
		}
		if err := t.db.Leaders.AwaitCommits(ctx, t.db.Leaders.GroupsOf(tbl.Storage()), tbl.Storage()); err != nil { // own entries are compared with them
			return 0, err
		}
	}
	if isOwn != nil || t.isolation != ReadCommitted {
		if err := t.indexOwnRows(ctx, b, isOwn); err != nil {
			return 0, t.fail(err)
		}
	}
	return t.db.Now(ctx)
}

// packNewIndex gives position lists to the shards that can have one, and takes those out of the build.
func (t *Txn) packNewIndex(ctx context.Context, b *indexbuild.Build) error {
	if t.Snapshot.readTS == 0 { // t.view must have all shards
		return nil
	}
	packed, err := t.db.Leaders.PackNewIndex(ctx, t.Snapshot.view, b.Table)
	if len(packed) > 0 && err == nil {
		b.Skip(t.Snapshot.view.Shards(b.Table.Storage(), math.MinInt64, math.MaxInt64, false), packed)
	}
	return err
}

// startBuild registers the build of the only index of a table. pass is nil unless the build is concurrent.
func (t *Txn) startBuild(tbl *schema.Table, derive Derive, pass *completion) *indexbuild.Build {
	return t.db.Builds.Start(indexbuild.Options{
		Session: t.Session, Table: tbl, Derive: derive, Source: t, Concurrent: pass != nil,
		Begin: func(ctx context.Context) (_ indexbuild.Txn, err error) {
			if pass != nil {
				t.db.opts.Data.AwaitMemTable(ctx) // before it locks any row
			}
			tx := indexTxn{Txn: t.db.Begin(ReadCommitted), pass: pass}
			tx.guarded = true
			if tx.w, err = tx.writes(ctx, tbl); pass != nil {
				// It locks rows as the scan has them, and waits for nobody while it has the locks.
				tx.Snapshot.readTS, tx.CallerRetries = t.Snapshot.readTS, true
			}
			return tx, err
		},
	})
}

// indexOwnRows writes entries in the transaction itself.
func (t *Txn) indexOwnRows(ctx context.Context, b *indexbuild.Build, isOwn func(locator []byte) bool) error {
	codec, err := t.db.codec(b.Table)
	if err != nil {
		return err
	}
	w := t.table(b.Table, codec)
	if old := t.tables[b.Table.Storage()]; old == nil || !old.isWritten { // later statements have to know that there are writes
		w.undone, w.isWritten, w.lockedRows = true, true, old != nil && old.lockedRows
		t.keepTable(w)
	}
	return b.WriteIn(ctx, indexTxn{Txn: t, w: w}, isOwn)
}

// indexTxn implements indexbuild.Txn.
type indexTxn struct {
	*Txn
	w    *table
	pass *completion // nil unless the build is concurrent
}

func (t indexTxn) Bytes() int64 { return t.buffered.Bytes() }

func (t indexTxn) Commit(ctx context.Context) error {
	err := t.Txn.Commit(ctx)
	if err != nil && t.pass != nil {
		t.pass.isIncomplete.Store(true)
	}
	return err
}

func (t indexTxn) Divert(f func(group schema.GroupID, shard schema.ShardID, key, value []byte) error) {
	t.Snapshot.HoldOnly(t.w.tbl.Storage())
	t.w.entries.divert = f
}

func (t indexTxn) InGroup(group schema.GroupID) (put func(shard schema.ShardID, key, value []byte) error, _ error) {
	buffer := t.buffer(group)
	return func(shard schema.ShardID, key, value []byte) error {
		// The index is new, so the entry supersedes nothing that would have to be collected.
		return t.w.putEntry(buffer, shard, mvcc.Insert, mvcc.None, key, value)
	}, t.checkRoom()
}

func (t indexTxn) AddRows(ctx context.Context, full *vector.Batch, locators *vector.Vector, rows []uint16) (err error) {
	w := t.w
	w.load(full, rows)
	var ids []uint64
	if w.codec.RowID() {
		ids = make([]uint64, full.Len)
		for _, r := range rows {
			ids[r] = rowIDOf(locators.Bytes(int(r))) // which end with the row key
		}
	}
	if t.pass != nil {
		if rows, err = t.pass.choose(ctx, w, locators, rows, ids); len(rows) == 0 || err != nil {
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
		// A run has the consecutive rows of one shard.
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

// runAt returns a run of rows that are stored in the same shard as r.
func runAt(r *located, rows []uint16) run {
	return run{&target{Place: r.place(), list: r.list, shard: schema.Shard{ID: r.shard}}, rows}
}
