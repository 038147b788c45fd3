package txn

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime/debug"
	"slices"

	"github.com/dejaq/fasti/kv/invariants"
	"github.com/dejaq/fasti/kv/manager"
	"github.com/dejaq/fasti/kv/replica"
	"github.com/dejaq/fasti/kv/route"
	"github.com/dejaq/fasti/kv/store"
	"github.com/dejaq/fasti/kv/tablelock"
	"github.com/dejaq/fasti/kv/wire"
	"github.com/dejaq/fasti/meta/live"
	"github.com/dejaq/fasti/meta/schema"
)

// A site is a node in its role as the leader of groups: it reads their rows for the coordinators
// of all nodes. This file has what all such reads share.

// errForgotten is a *PastError on its way from a site, which may not have the table's descriptor.
var errForgotten = errors.New("txn: old versions have been collected")

// Errors returns the errors of this package and those below it that keep their identity between nodes.
func Errors() wire.Errors {
	return manager.MetadataErrors().With(wire.Errors{
		Sentinels: []error{ErrConflict, ErrNoGroup, ErrLost, ErrTableGone, ErrIndexNewer, ErrClosed, errForgotten, ErrBusy, errNoSiteIndex},
		Details: []wire.Detail{
			wire.DetailOf(
				func(w *wire.Writer, e *PastError) {
					route.WriteTable(w, e.Table)
					w.Bool(e.Newer)
				},
				func(r *wire.Reader) *PastError { return &PastError{route.ReadTable(r), r.Bool()} },
			),
			wire.DetailOf(
				func(w *wire.Writer, e *DamagedError) {
					route.WriteTable(w, e.Table)
					route.WriteShardID(w, e.First)
					route.WriteShardID(w, e.Last)
					w.String(e.Err.Error())
				},
				func(r *wire.Reader) *DamagedError {
					return &DamagedError{route.ReadTable(r), route.ReadShardID(r), route.ReadShardID(r), errors.New(r.String())}
				},
			),
		},
	})
}

// Misrouted reports whether a read failed because the site could not be reached or does not lead
// the groups, so that it may succeed at their new leaders. A site that lacks the transaction's writes
// counts too, because the next attempt sends them.
func Misrouted(err error) bool {
	return route.Misrouted(err) || errors.Is(err, wire.ErrBroken) || errors.Is(err, ErrClosed) || errors.Is(err, errNoSiteIndex)
}

func siteRead(name string) route.Method {
	m := route.Reading(name)
	m.Errors = Errors
	return m
}

// survivePanic is deferred by a site's reads. A bug in one of them then fails one statement, as it
// does on the coordinator's own node, and does not end the process.
func (db *DB) survivePanic(err *error) {
	if invariants.Enabled {
		return // tests must see the panic
	}
	if p := recover(); p != nil {
		db.opts.Logger.Error("failed to read for another node", slog.Any("panic", p), slog.String("stack", string(debug.Stack())))
		*err = errors.New("txn: internal error in a read for another node")
	}
}

// readPoint says as of when, and for whom, a site reads a table.
type readPoint struct {
	txn replica.TxnID
	// at selects the versions, and present is the timestamp of the read barrier.
	at, present schema.Timestamp
	// rev is the revision of the metadata that the site must have reached.
	rev int64
	// index is the index that is read, 0 for none.
	storage, index schema.TableID
	// locked means that the transaction has a lock on the table, or is the only one to know it. Then
	// the table cannot be dropped, and need not be in the catalog.
	locked bool
	// past means that the transaction reads AS OF SYSTEM TIME.
	past bool
}

// readPoint returns the point at which the current statement reads a table.
func (t *Txn) readPoint(storage schema.TableID) readPoint {
	if t.visit != nil {
		return t.visit.point
	}
	rev := t.db.neededRev()
	if t.isolation != ReadCommitted && t.tables[storage] != nil && t.view != nil {
		// The transaction may have written to a shard that another node created after its only
		// timestamp. A site that does not know that shard yet would leave those rows out.
		rev = max(rev, t.view.Rev())
	}
	return readPoint{
		txn: t.id, at: t.readTS, present: t.present, rev: rev, storage: storage,
		locked: t.guarded || t.locks.Has(storage, tablelock.AccessShare), past: t.past,
	}
}

func (p *readPoint) write(w *wire.Writer) {
	w.Raw(p.txn[:])
	w.Uint(uint64(p.at))
	w.Uint(uint64(p.present))
	w.Int(p.rev)
	w.Uint(uint64(p.storage))
	w.Uint(uint64(p.index))
	w.Bool(p.locked)
	w.Bool(p.past)
}

func readReadPoint(r *wire.Reader) readPoint {
	return readPoint{
		route.ReadTxnID(r), route.ReadTimestamp(r), route.ReadTimestamp(r), r.Int(),
		route.ReadTableID(r), route.ReadTableID(r), r.Bool(), r.Bool(),
	}
}

// verify returns nil if what this node has just read of some groups, or has just taken a snapshot
// of, is complete. mark is from before the read barriers.
//
// Rows can be missing for three reasons: the replica was removed, old versions were collected, or
// the table or index was dropped. A leader proposes a drop only after its catalog shows it. A new
// leader learns of its predecessors' drops by taking a timestamp of its own. So the catalog, read
// after the rows, tells whether a drop may have come first.
func (db *DB) verify(ctx context.Context, p *readPoint, mark store.Mark, groups ...*replica.Group) error {
	for _, g := range groups {
		term := g.Serving()
		if term == 0 {
			return groupError(replica.ErrNotLeader)
		}
		if fresh, _ := db.peers.freshTerms.Load(g.ID()); fresh != term {
			if _, _, err := db.stamp(ctx, 1); err != nil {
				return err
			}
			db.peers.freshTerms.Store(g.ID(), term)
		}
		switch {
		case p.present < g.Horizon():
			return replica.ErrTooOld
		case p.past && g.Forgot(p.storage) > p.at:
			return errForgotten
		}
	}
	err := mark.Check(func(id schema.GroupID) bool {
		return slices.ContainsFunc(groups, func(g *replica.Group) bool { return g.ID() == id })
	})
	switch {
	case err != nil:
		return err
	case db.opts.Peers.Registry.View().Dead(live.Coordinator{Node: p.txn.Node(), Epoch: p.txn.Epoch()}):
		// Its snapshots hold nothing back any more.
		return fmt.Errorf("%w: node %d has been declared dead", ErrLost, p.txn.Node())
	case p.present < schema.Timestamp(db.peers.safepoint.Load()):
		return replica.ErrTooOld
	case p.locked || len(groups) == 0:
		return nil
	}
	if t := db.opts.Table(p.storage); t == nil || p.index != 0 && t.Index(p.index) == nil {
		return ErrTableGone
	}
	return nil
}

// atLeader runs a read of one group here if this node leads it, and otherwise at its leader.
func (db *DB) atLeader(ctx context.Context, id schema.GroupID, method string, here func(*replica.Group) error, write func(*wire.Writer), read func(*wire.Reader)) error {
	g := db.leader(id)
	if local := g.Local(); local != nil {
		if err := here(local); !g.Moved(err) {
			return groupError(err)
		}
	}
	return groupError(g.Call(ctx, siteRead(method), write, read))
}
