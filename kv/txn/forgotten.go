package txn

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"

	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/replication/route"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/txn/cleanup"
	"github.com/dejaq/fasti/kv/txn/internal/remotescan"
	"github.com/dejaq/fasti/kv/txn/internal/txnerr"
	"github.com/dejaq/fasti/meta/schema"
)

const methodForgotten = "site.forgotten"

// checkPastOfAllGroups refuses a read of the past if any group has discarded versions that it may need.
// In a cluster, a scan asks only the groups that have shards for it, and so would miss an emptied shard.
func (s statement) checkPastOfAllGroups(ctx context.Context, tbl *schema.Table) error {
	t := s.t
	// A regular table keeps its shards, and a single node checks all its groups with each read.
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

// lostBy returns the error of a scan that would miss the rows of slices which were dropped after its snapshot, and the
// end of the last such slice. The caller has opened the scan, so a later drop takes nothing from it.
func (sn *Snapshot) lostBy(s *read.Spec) (before int64, err error) {
	now := sn.txn.db.opts.Cluster.View()
	keepsSnapshot, then := sn.txn.isolation != ReadCommitted, sn.view
	if keepsSnapshot {
		then = cmp.Or(sn.firstView, then)
	}
	before = math.MinInt64
	for _, d := range now.Drops(s.Table.Storage()) {
		switch {
		case d.From >= s.Hi || d.Before <= s.Lo:
		case sn.past && d.At > sn.readTS:
			before, err = max(before, d.Before), txnerr.ErrForgotten
		// A snapshot from just after the timestamp of the drop may still have shown its slices.
		case keepsSnapshot && d.At > sn.readTS, then != nil && now.HasLostSlices(then, s.Table, d, s.Lo, s.Hi):
			before, err = max(before, d.Before), cmp.Or(err, errSlicesDropped)
		}
	}
	return before, err
}

// CheckNotDropped returns the error of a scan of the times in [lo, hi), if slices there were dropped after the snapshot.
func (sn *Snapshot) CheckNotDropped(t *schema.Table, lo, hi int64) error {
	if _, err := sn.lostBy(&read.Spec{Table: t, Lo: lo, Hi: hi}); err != nil {
		return txnerr.WithTable(t, err)
	}
	return nil
}

// allowForDrops takes over an open scan. If that has lost slices, it returns one that fails when it comes to them,
// so that a query for the newest rows, or for any few, still succeeds.
func (sn *Snapshot) allowForDrops(ctx context.Context, sc read.Scan, s read.Spec) (read.Scan, error) {
	before, lost := sn.lostBy(&s)
	switch {
	case lost == nil:
		return sc, nil
	case sn.txn.isolation == ReadCommitted && !sn.past: // the statement restarts, which it can only before its first row
	case s.Order.By == read.NoOrder:
		return shortScan{sc, &DroppedError{txnerr.WithTable(s.Table, lost)}}, nil
	// A scan from the newest slice backwards meets the lost slices last, so it can return all later rows first.
	case s.Order.By == read.SliceOrder && s.Order.Desc && sn.view.Merged(s.Table.Storage()).At(before-1) == nil,
		s.Order.By == read.SliceOrder && s.Order.Desc && len(sn.txn.db.Retention.List(s.Table, s.Lo, before)) == 0:
		// The rows before the lost ones must not come in their place. A merged shard might return some anyway.
		s.Lo, s.Nulls = before, s.Nulls && s.Order.NullsFirst
		if err := sc.Close(); err != nil {
			return nil, err
		}
		sc, err := sn.txn.statement().open(ctx, &s)
		if err != nil {
			return nil, err
		}
		if _, err := sn.lostBy(&s); err != nil {
			return nil, errors.Join(err, sc.Close())
		}
		return shortScan{sc, &DroppedError{txnerr.WithTable(s.Table, lost)}}, nil
	}
	return nil, errors.Join(lost, sc.Close())
}

// DroppedError ends a scan that has returned all the rows which it could before it came to dropped slices.
type DroppedError struct{ cause error }

func (e *DroppedError) Error() string { return e.cause.Error() }

// Unwrap returns the error that a client gets.
func (e *DroppedError) Unwrap() error { return e.cause }

// FollowsWholeWindow tells a sort that it has all rows of the last scan window.
func (e *DroppedError) FollowsWholeWindow() {}

// shortScan returns an error instead of its end.
type shortScan struct {
	read.Scan
	atEnd error
}

// Small keeps the scan to one Reader, whose error then comes after all rows.
func (shortScan) Small(int64) bool { return true }

func (s shortScan) Open() (read.Reader, error) {
	r, err := s.Scan.Open()
	if err != nil {
		return nil, err
	}
	return shortReader{r, s.atEnd}, nil
}

type shortReader struct {
	read.Reader
	atEnd error
}

func (r shortReader) Next() (read.Morsel, error) {
	m, err := r.Reader.Next()
	if m == nil && err == nil {
		err = r.atEnd
	}
	return m, err
}

// HeldError lets the hook of DB.Retention.OnDrop hold back only some slices.
type HeldError = cleanup.HeldError
