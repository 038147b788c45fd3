package txn

import (
	"context"
	"fmt"
	"slices"

	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/scan/colscan"
	"github.com/dejaq/fasti/kv/scan/head"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/kv/storage/writeindex"
	"github.com/dejaq/fasti/kv/txn/internal/localscan"
	"github.com/dejaq/fasti/kv/txn/internal/readset"
	"github.com/dejaq/fasti/kv/txn/internal/remotescan"
	"github.com/dejaq/fasti/kv/txn/internal/txnerr"
	"github.com/dejaq/fasti/kv/txn/internal/writebuf"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/live"
	"github.com/dejaq/fasti/meta/schema"
)

// initReadPath gives the packages of the read path what they need of the DB.
func (db *DB) initReadPath() {
	o := &db.opts
	db.buffers = writebuf.Env{
		MaxBytes: o.MaxTxnBytes, TooLarge: &TooLargeError{Limit: o.MaxTxnBytes},
		StageBytes: o.StageBytes, StageCalls: o.StageCalls, SortWalks: o.sortWalks,
		Space:  writeindex.Space{Memory: o.Data.Cache().Share(store.WriteIndexes, nil, nil), NewFile: o.Data.NewTempFile, CheckDisk: o.CheckTempSpace},
		Cached: o.Data.Cache().Share(store.StagedWrites, nil, nil), Shared: db.shared, Halted: db.halted, Logger: o.Logger,
	}
	db.local = localscan.Env{
		Host: o.Host, Data: o.Data, View: o.Cluster.View, Table: o.Table, Codec: db.codec,
		Dropped: db.Leaders.Gone.Has, IsIndexDropped: db.Leaders.Gone.HasIndex, Shared: db.shared, UnitShards: o.UnitShards, LookupRows: o.lookupRows,
		Columns: colscan.Env{
			Facts: o.Host, Changes: colscan.NewChangeCache(o.Data), SearchRows: o.searchRows,
			Heads: head.New(o.Data.Cache(), o.Host.Rows(), o.heads),
		},
	}
	db.sites = remotescan.Env{Node: site{db}, Local: &db.local, Writes: &db.buffers, Router: db.router, Logger: o.Logger}
	db.validation = readset.Env{Sites: &db.sites, Now: db.Now, Stamp: db.stamp, NeededRev: db.neededRev}
}

// Errors returns the errors of this package and those below it that keep their identity between nodes.
func Errors() wire.Errors { return remotescan.Errors() }

// Misrouted reports whether a read at another node has failed in a way that another attempt, at the
// present leaders of its groups, may avoid.
func Misrouted(err error) bool { return remotescan.Misrouted(err) }

// AwaitRelief reports whether err comes from a damaged file whose groups other nodes have taken over.
func (db *DB) AwaitRelief(err error) bool { return db.opts.Host.AwaitRelief(err) }

// site is the remotescan.Node of a DB: the node in its role as the leader of groups.
type site struct{ db *DB }

func (s site) Serving() bool { return s.db.shared() && !s.db.closed.Load() }

func (s site) AwaitViews(ctx context.Context, rev int64) (*cluster.View, error) {
	return s.db.awaitViews(ctx, rev)
}

func (s site) VerifyGroup(ctx context.Context, p read.Point, mark store.Mark, g *replica.Group) error {
	return s.Verify(ctx, p, mark, []*replica.Group{g})
}

// Verify returns nil if what this node has just read of some groups, or has just taken a snapshot
// of, is complete. mark is from before the read barriers.
//
// Rows can be missing for three reasons: the replica was removed, old versions were collected, or
// the table or index was dropped. A leader proposes a drop only after its catalog shows it. Any other
// replica learns of that by taking a timestamp (learnOfDrops). So the catalog, read
// after the rows, tells whether a drop may have come first.
func (s site) Verify(ctx context.Context, p read.Point, mark store.Mark, groups []*replica.Group) error {
	db := s.db
	for _, g := range groups {
		if err := s.learnOfDrops(ctx, p, g); err != nil {
			return err
		}
		switch {
		// The horizon passes a reader that holds only some tables, so for such a reader only its own table counts.
		case p.Present < g.Horizon() && (!p.HoldsTables || g.IsCollected(p.Storage, p.Present)):
			return replica.ErrTooOld
		case p.Past && g.Forgot(p.Storage) > p.At:
			return txnerr.ErrForgotten
		}
	}
	err := mark.Check(func(id schema.GroupID) bool {
		return slices.ContainsFunc(groups, func(g *replica.Group) bool { return g.ID() == id })
	})
	switch {
	case err != nil:
		return err
	case db.opts.Peers.Registry.View().Dead(live.Coordinator{Node: p.Txn.Node(), Epoch: p.Txn.Epoch()}):
		// Its snapshots hold nothing back any more.
		return fmt.Errorf("%w: node %d has been declared dead", ErrLost, p.Txn.Node())
	case p.Present < db.Safepoint():
		return replica.ErrTooOld
	case p.Locked || len(groups) == 0:
		return nil
	}
	switch t := db.opts.Table(p.Storage); {
	// The table or the index has been dropped, so the rows that were read may be incomplete.
	case t == nil && !db.Shards.IsFormerAt(p.Storage, p.At, p.Past), t != nil && p.Index != 0 && t.Index(p.Index) == nil && !t.HasRebuilt(p.Index):
		return ErrTableGone
	}
	return nil
}

// learnOfDrops takes a timestamp if a replica may have applied a drop that another node has proposed, and that this
// node's catalog does not show yet. It fails if the replica is neither the leader nor complete for the point.
func (s site) learnOfDrops(ctx context.Context, p read.Point, g *replica.Group) (err error) {
	db := s.db
	if term := g.Serving(); term != 0 {
		if fresh, _ := db.peers.freshTerms.Load(g.ID()); fresh != term {
			if _, _, err = db.stamp(ctx, 1); err == nil {
				db.peers.freshTerms.Store(g.ID(), term)
			}
		}
		return err
	}
	if !g.IsComplete(p.Present, p.Placement) {
		return txnerr.FromGroup(replica.ErrNotLeader)
	}
	if drops := db.opts.Host.Drops(); drops != db.peers.knownDrops.Load() {
		if _, _, err = db.stamp(ctx, 1); err == nil {
			db.peers.knownDrops.Store(drops)
		}
	}
	return err
}
