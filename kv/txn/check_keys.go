package txn

import (
	"context"
	"errors"

	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/replication/route"
	"github.com/dejaq/fasti/kv/txn/internal/check"
	"github.com/dejaq/fasti/kv/txn/internal/remotescan"
	"github.com/dejaq/fasti/kv/txn/internal/txnerr"
	"github.com/dejaq/fasti/meta/schema"
)

const methodHashKeys = "site.hash-keys"

// KeysAgree reports whether the index entries and forwarding entries of a table are those that its rows
// require. Unlike Check it reads at a snapshot, so it works in a cluster and while others write. A
// concurrent move or DDL can make it return false for a sound table.
func (db *DB) KeysAgree(ctx context.Context, tbl *schema.Table, derive Derive) (_ bool, err error) {
	t := db.Begin(RepeatableRead)
	defer func() { err = errors.Join(err, t.Rollback(context.WithoutCancel(ctx))) }()
	codec, err := db.codec(tbl)
	if err := errors.Join(err, t.Statement(ctx)); err != nil {
		return false, err
	}
	var have uint64
	want, err := check.HashRequired(ctx, &checkedRows{w: t.table(tbl, codec), derive: derive})
	if err != nil {
		return false, err
	}
	for _, id := range t.Snapshot.view.AllGroups(tbl.Storage()) {
		if err := db.leader(id).Call(ctx, remotescan.Method(methodHashKeys), func(w *wire.Writer) {
			w.Uint(uint64(tbl.Storage()))
			w.Uint(uint64(t.Snapshot.readTS))
			w.Int(t.Snapshot.view.Rev())
		}, func(r *wire.Reader) { have += r.Uint() }); err != nil {
			return false, txnerr.FromGroup(err)
		}
	}
	return want == have, nil
}

// serveHashKeys returns the sum of the hashes of a table's entries in one group.
func (db *DB) serveHashKeys(ctx context.Context, g *replica.Group, in *wire.Reader, out *wire.Writer) (err error) {
	storage, at, rev := route.ReadTableID(in), schema.Timestamp(in.Uint()), in.Int()
	if err := in.Done(); err != nil {
		return err
	}
	mark := db.opts.Data.Mark()
	view, err := db.awaitViews(ctx, rev)
	if err != nil {
		return err
	}
	tbl := db.opts.Table(storage)
	if tbl == nil {
		return ErrTableGone
	}
	if _, err := g.TableBarrier(ctx, at, storage); err != nil {
		return err
	}
	reads := func(id schema.GroupID) bool { return id == g.ID() }
	snapshot := db.opts.Host.Rows().Snapshot(mark, reads, storage, at)
	defer func() { err = errors.Join(err, snapshot.Close()) }()
	hash, err := check.HashStored(ctx, snapshot, at, view, tbl, g.ID())
	if err != nil {
		return err
	}
	out.Uint(hash)
	return mark.Check(reads)
}
