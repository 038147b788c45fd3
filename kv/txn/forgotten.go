package txn

import (
	"cmp"
	"context"
	"fmt"

	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/replication/route"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/txn/internal/remotescan"
	"github.com/dejaq/fasti/kv/txn/internal/txnerr"
	"github.com/dejaq/fasti/meta/schema"
)

const methodForgotten = "site.forgotten"

// checkPastOfAllGroups refuses a read of the past if any group has discarded versions that it may need.
// In a cluster, a scan asks only the groups that have shards for it, and so would miss an emptied shard.
func (s statement) checkPastOfAllGroups(ctx context.Context, tbl *schema.Table) error {
	t := s.t
	if !t.Snapshot.past || !tbl.Sliced() || !t.db.shared() {
		return nil
	}
	storage := tbl.Storage()
	rev := t.Snapshot.view.TableShardsRev(storage)
	if checked, ok := t.Snapshot.pastChecked.Load(storage); ok && checked == rev {
		return nil
	}
	groups := t.db.Leaders.AllGroups()
	err := route.ForEach(ctx, groups, func(ctx context.Context, i int) error {
		var forgotten schema.Timestamp
		err := groups[i].Call(ctx, remotescan.Method(methodForgotten),
			func(w *wire.Writer) { w.Uint(uint64(storage)) }, func(r *wire.Reader) { forgotten = route.ReadTimestamp(r) })
		if err == nil && forgotten > t.Snapshot.readTS {
			return txnerr.ErrForgotten
		}
		return txnerr.FromGroup(err)
	})
	if err == nil {
		t.Snapshot.pastChecked.Store(storage, rev)
	}
	return err
}

func serveForgotten(ctx context.Context, g *replica.Group, in *wire.Reader, out *wire.Writer) error {
	storage := route.ReadTableID(in)
	if err := in.Done(); err != nil {
		return err
	}
	out.Uint(uint64(g.Forgot(storage)))
	return g.Confirm(ctx, g.Serving())
}

// errSlicesDropped lets a statement restart, and a transaction be retried.
var errSlicesDropped = fmt.Errorf("%w: %w: slices were dropped after the snapshot", ErrConflict, ErrTableGone)

// checkNotDropped refuses a scan that would miss the rows of slices which were dropped after its snapshot.
// The caller has opened the scan, so a later drop takes nothing from it.
func (sn *Snapshot) checkNotDropped(s *read.Spec) error {
	now := sn.txn.db.opts.Cluster.View()
	keepsSnapshot, then := sn.txn.isolation != ReadCommitted, sn.view
	if keepsSnapshot {
		then = cmp.Or(sn.firstView, then)
	}
	for _, d := range now.Drops(s.Table.Storage()) {
		switch {
		case d.From >= s.Hi || d.Before <= s.Lo:
		case sn.past && d.At > sn.readTS:
			return txnerr.ErrForgotten
		// A snapshot from just after the timestamp of the drop may still have shown its slices.
		case keepsSnapshot && d.At > sn.readTS, then != nil && now.HasLostSlices(then, s.Table, d, s.Lo, s.Hi):
			return errSlicesDropped
		}
	}
	return nil
}
