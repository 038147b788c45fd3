package cleanup

import (
	"context"
	"errors"
	"slices"

	"github.com/dejaq/fasti/kv/base/admission"
	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/replication/route"
	"github.com/dejaq/fasti/kv/txn/internal/remotescan"
	"github.com/dejaq/fasti/kv/txn/internal/txnerr"
	"github.com/dejaq/fasti/meta/schema"
)

const methodStoredIndexes = "site.stored-indexes"

// ReleaseOrphanedIndexes frees the stored entries of indexes that a table does not have. A coordinator
// leaves them behind if it stops during a build or soon after a drop. The result is ErrBusy if the
// caller should try again later.
func (c *Collector) ReleaseOrphanedIndexes(ctx context.Context, t *schema.Table) error {
	storage := t.Storage()
	var suspects []Index
	for _, g := range c.Leaders.GroupsOf(storage) {
		err := g.Call(ctx, remotescan.Method(methodStoredIndexes), func(w *wire.Writer) { w.Uint(uint64(storage)) }, func(r *wire.Reader) {
			for id := route.ReadTableID(r); id != 0; id = route.ReadTableID(r) {
				if x := (Index{storage, id}); t.Index(id) == nil && !slices.Contains(suspects, x) {
					suspects = append(suspects, x)
				}
			}
		})
		if err != nil {
			return txnerr.FromGroup(err)
		}
	}
	if len(suspects) == 0 {
		return nil
	}
	// An index whose transaction is open is in no descriptor either, but that transaction keeps writers
	// out. So while no DDL runs, the newest descriptor has every suspect that will ever be used.
	return c.WithoutDDL(ctx, storage, func() { c.Release(suspects) })
}

// Serve answers the calls of ReleaseOrphanedIndexes. The result undoes that.
func (c *Collector) Serve() func() {
	return c.Leaders.Sites.Router.Handle(remotescan.Method(methodStoredIndexes), c.serveStoredIndexes)
}

// serveStoredIndexes lists the indexes of a storage that have entries or marks in a group's store, followed by 0.
// It seeks once for each index of each shard.
func (c *Collector) serveStoredIndexes(ctx context.Context, g *replica.Group, in *wire.Reader, out *wire.Writer) (err error) {
	storage := route.ReadTableID(in)
	if err := in.Done(); err != nil {
		return err
	}
	it, err := c.local.Data.NewIter(nil)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, it.Close()) }()
	listed := map[schema.TableID]bool{0: true}
	ctx = c.local.Host.Admission().Ensure(ctx)
	for _, kind := range []keys.Kind{keys.KindIndex, keys.KindList} {
		from, to := keys.TableBounds(g.ID(), kind, storage)
		for it.SetBounds(from, to); it.SeekGE(from) && len(it.Key()) > keys.EntryOffset; {
			if id := keys.Index(it.Key()); !listed[id] {
				listed[id] = true
				out.Uint(uint64(id))
			}
			from = keys.AppendAfter(nil, it.Key()[:keys.EntryOffset])
			if err := admission.Pace(ctx); err != nil {
				return err
			}
		}
		if err := it.Error(); err != nil {
			return err
		}
	}
	out.Uint(0)
	return nil
}
