package txn

import (
	"context"
	"errors"
	"math"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/storage/layout"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/txn/internal/check"
	"github.com/dejaq/fasti/meta/schema"
)

// Check is check.Table at a new snapshot. derive is as for BuildIndex.
func (db *DB) Check(ctx context.Context, tbl *schema.Table, derive Derive, report func(error)) (rows int64, err error) {
	t := db.Begin(ReadCommitted)
	defer func() { err = errors.Join(err, t.Rollback(context.WithoutCancel(ctx))) }()
	// Entries are read as the groups have them, and may be where no row is.
	if err := errors.Join(db.Leaders.AwaitCommits(ctx, db.Leaders.GroupsOf(tbl.Storage()), 0), t.Statement(ctx)); err != nil {
		return 0, err
	}
	codec, err := db.codec(tbl)
	if err != nil {
		return 0, err
	}
	node := check.Node{Data: db.opts.Data, Rows: db.opts.Host.Rows(), Groups: db.opts.Host.Groups(), View: t.Snapshot.view}
	return check.Table(ctx, node, tbl, codec, &checkedRows{w: t.table(tbl, codec), derive: derive}, report)
}

// CheckStorages is check.Storages for this node.
func (db *DB) CheckStorages(exists func(schema.TableID) bool, report func(error)) error {
	return check.Storages(check.Node{Data: db.opts.Data, Groups: db.opts.Host.Groups()}, exists, report)
}

// checkedRows implements check.Source. It loads the rows into w as a write would, but stores nothing.
type checkedRows struct {
	w      *table
	derive Derive
	// The current row is loaded at position, and stored at at.
	position   uint16
	at         located
	key, value []byte
}

func (c *checkedRows) EachStored(ctx context.Context, f func(*check.Row) error) error {
	w := c.w
	var row check.Row
	return read.EachBatch(ctx, w.t, read.Whole(w.tbl, read.Locator), func(b *vector.Batch) error {
		full, locators, err := c.derive.Split(b)
		if err != nil {
			return err
		}
		rows := b.Rows().Selection()
		w.load(full, rows)
		c.at = located{}
		for _, c.position = range rows {
			if c.at, err = w.locate(locators.Bytes(int(c.position)), &c.at); err != nil {
				return err
			}
			row = check.Row{Columns: w.enc.Columns(), Position: int(c.position), Shard: c.at.shard, Key: c.at.rowKey}
			if err := f(&row); err != nil {
				return err
			}
		}
		return nil
	})
}

func (c *checkedRows) EachCopied(ctx context.Context, f func(*check.Row)) error {
	return c.w.t.EachBatch(ctx, c.w.tbl, func(b *vector.Batch) error {
		c.w.enc.Load(b)
		row := check.Row{Columns: c.w.enc.Columns()}
		for row.Position = range b.Len {
			row.Shard.Start = c.w.route.placeOf(row.Columns, row.Position, layout.Place{}, math.MinInt64).Start // a batch may span slices
			f(&row)
		}
		return nil
	})
}

func (c *checkedRows) Place() (key []byte, isInShard bool) {
	w := c.w
	c.key = w.appendRowKey(c.key[:0], int(c.position), c.ids())
	p := w.route.placeOf(w.enc.Columns(), int(c.position), layout.Place{}, math.MinInt64)
	// A table that hashes no column may keep a row in any partition of its slice.
	return c.key, p.Start == c.at.shard.Start && (len(w.route.Hashed) == 0 || p.Partition == c.at.shard.Partition)
}

// ids returns the row IDs by position, of which that of the current row is set, or nil if the table has a key.
func (c *checkedRows) ids() []uint64 {
	if !c.w.codec.RowID() {
		return nil
	}
	if len(c.w.ids) <= int(c.position) {
		c.w.ids = make([]uint64, vector.MaxRows+1)
	}
	c.w.ids[c.position] = rowIDOf(c.at.rowKey)
	return c.w.ids
}

func (c *checkedRows) EachEntry(f func(index schema.TableID, key, value []byte)) {
	w, at := c.w, &c.at
	// A row whose own shard does not check its key needs a forwarding entry in the uniqueness shard, unless its shard is
	// closed.
	if w.route.KeyCheck != layout.NoKey && !w.route.ChecksKeys(w.route.closed, at.shard) && w.route.closed.Bounds(at.shard) == nil {
		home, _ := w.t.Snapshot.view.Shard(w.route.keyShard(w.route.KeyPlace(at.place(), at.rowKey)))
		c.key = append(keys.AppendRowPrefix(c.key[:0], home.Group, home.ID), at.rowKey...)
		c.value = mvcc.AppendStub(c.value[:0], at.shard)
		f(0, c.key, c.value)
	}
	for k := range w.entries.list {
		x, e := &w.entries.list[k], &w.entries.state[k]
		if !e.todo[c.position] || x.State != schema.IndexReady {
			continue
		}
		_ = w.eachStoredEntry(&c.key, k, c.position, at, c.ids(), func() error { // which returns only this function's errors
			f(x.ID, c.key, w.entries.value)
			return nil
		})
	}
}
