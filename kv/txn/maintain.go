package txn

import (
	"context"
	"errors"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/dejaq/fasti/kv/internal/remotescan"
	"github.com/dejaq/fasti/kv/internal/txnerr"
	"github.com/dejaq/fasti/kv/internal/upkeep"
	"github.com/dejaq/fasti/kv/keys"
	"github.com/dejaq/fasti/kv/replica"
	"github.com/dejaq/fasti/kv/route"
	"github.com/dejaq/fasti/kv/seal"
	"github.com/dejaq/fasti/kv/wire"
	"github.com/dejaq/fasti/meta/schema"
)

// This file has the work that a coordinator orders and the leader of each group does: drops,
// sealing and garbage collection.

const (
	methodMaintain = "site.maintain"
	methodCompact  = "node.compact"
	methodBeatNow  = "node.beat"
)

type taskKind uint8

const (
	taskDropTable taskKind = iota
	taskDropShards
	taskDropIndex
	taskClearSegments
	taskSeal
	taskCollect
	taskPack
)

// task is an order to the leader of a group.
type task struct {
	kind taskKind
	// rev is a revision of the metadata that shows why the task is due.
	rev            int64
	storage, index schema.TableID
	shards         []schema.ShardID
}

func (t *task) write(w *wire.Writer) {
	w.Uint(uint64(t.kind))
	w.Int(t.rev)
	w.Uint(uint64(t.storage))
	w.Uint(uint64(t.index))
	route.WriteShardIDs(w, t.shards)
}

func readTask(r *wire.Reader) task {
	return task{taskKind(r.UintMax(uint64(taskPack))), r.Int(), route.ReadTableID(r), route.ReadTableID(r), route.ReadShardIDs(r)}
}

func maintenance() route.Method {
	return route.Method{Name: methodMaintain, Repeatable: true, Errors: Errors}
}

// maintain has the leaders of the groups do a task, and returns the sum of their counts. One group
// that fails does not keep the others from it.
func (db *DB) maintain(ctx context.Context, groups []*route.Group, t task) (count int, err error) {
	// With a later revision, a recreated shard could be mistaken for the one being dropped.
	if t.kind != taskDropShards {
		t.rev = max(t.rev, db.neededRev())
	}
	counts, errs := make([]int, len(groups)), make([]error, len(groups))
	var all errgroup.Group
	all.SetLimit(remotescan.GroupCalls)
	for i, g := range groups {
		all.Go(func() error {
			if local := g.Local(); local != nil {
				if counts[i], errs[i] = db.runTask(ctx, local, &t); !g.Moved(errs[i]) {
					return nil
				}
			}
			errs[i] = g.Call(ctx, maintenance(), t.write, func(r *wire.Reader) { counts[i] = int(r.Int()) })
			return nil
		})
	}
	_ = all.Wait() // the errors are in errs
	for _, n := range counts {
		count += n
	}
	return count, txnerr.FromGroup(errors.Join(errs...))
}

func (db *DB) serveMaintenance() []func() {
	mux := db.router.Mux()
	return append(upkeep.Serve(db.router),
		db.router.Handle(maintenance(), func(ctx context.Context, g *replica.Group, in *wire.Reader, out *wire.Writer) error {
			t := readTask(in)
			if err := in.Done(); err != nil {
				return err
			}
			count, err := db.runTask(ctx, g, &t)
			out.Int(int64(count))
			return err
		}),
		db.router.Handle(remotescan.Method(methodStoredIndexes), db.serveStoredIndexes),
		db.router.Handle(remotescan.Method(methodForgotten), serveForgotten),
		db.router.Handle(remotescan.Method(methodHashKeys), db.serveHashKeys),
		db.router.Handle(remotescan.Method(methodPackDraft), db.servePackDraft),
		mux.Handle(methodCompactDraft, db.serveCompactDraft),
		mux.Handle(methodCompact, func(ctx context.Context, request []byte) ([]byte, error) {
			r := wire.NewReader(request)
			storage := route.ReadTableID(r)
			if err := r.Done(); err != nil {
				return nil, err
			}
			return nil, Errors().Encode(db.compactHere(ctx, storage))
		}),
		mux.Handle(methodBeatNow, func(ctx context.Context, _ []byte) ([]byte, error) {
			if !db.shared() {
				return nil, nil
			}
			return nil, Errors().Encode(db.beat(ctx, db.peers.heartbeat.Send))
		}),
	)
}

func (db *DB) runTask(ctx context.Context, g *replica.Group, t *task) (count int, err error) {
	// Readers on this node must be able to see why rows are gone before any row goes; see verify.
	if _, err := db.awaitViews(ctx, t.rev); err != nil {
		return 0, err
	}
	// A shard that was opened after the order was given is a new one of the same name.
	reopened := func(s replica.ShardStat) bool { return s.OpenRev > t.rev }
	switch t.kind {
	case taskDropTable:
		if slices.ContainsFunc(g.Shards(t.storage), reopened) {
			return 0, nil
		}
		if db.opts.Table(t.storage) == nil && db.shared() {
			db.gone.note(t.storage)
		}
		db.emptied.Record(t.storage)
		return 0, g.DropTable(ctx, t.storage)
	case taskDropShards:
		return 0, g.DropShards(ctx, slices.DeleteFunc(slices.Clone(t.shards), func(id schema.ShardID) bool {
			s, _ := g.Shard(id)
			return reopened(s)
		}))
	case taskDropIndex:
		return 0, g.DropIndex(ctx, t.storage, t.index)
	case taskClearSegments:
		return 0, db.sealer.RemoveOrphans(ctx, g, t.storage)
	case taskSeal:
		return 0, db.sealNow(ctx, g, t.storage, -1)
	case taskPack:
		return 0, db.sealNow(ctx, g, t.storage, seal.Everything)
	default: // taskCollect
		return g.Collect(ctx, db.horizons())
	}
}

// allGroups returns every group that can have shards.
func (db *DB) allGroups() (groups []*route.Group) {
	for _, g := range db.opts.Cluster.View().Groups() {
		if g.ID != schema.SystemGroup {
			groups = append(groups, db.leader(g.ID))
		}
	}
	return groups
}

// groupsOf returns the groups that have shards of a storage.
func (db *DB) groupsOf(storage schema.TableID) []*route.Group {
	return db.sites.GroupsWith(nil, db.opts.Cluster.View().AllShards(storage))
}

// AdvanceSafepoint does at once what the heartbeats would do within some tenths of a second: the
// first round lifts the horizons of idle nodes, the second reports them, and the third brings every
// node the result.
func (db *DB) AdvanceSafepoint(ctx context.Context) (err error) {
	for round := 0; round < 3 && db.shared() && err == nil; round++ {
		ctx, cancel := context.WithTimeout(ctx, route.RetryFor)
		if err = db.eachNode(ctx, methodBeatNow, nil); errors.Is(err, context.DeadlineExceeded) {
			round, err = 3, nil // a frozen node only keeps more versions alive
		}
		cancel()
	}
	return err
}

// Seal writes segments of everything in a table that has changed, without waiting for it to become
// idle. Shards that are being written stay as they are. 0 stands for every table.
func (db *DB) Seal(ctx context.Context, storage schema.TableID) error {
	return db.orderSeal(ctx, taskSeal, storage)
}

// Pack is Seal that also writes segments of slice groups with few rows.
func (db *DB) Pack(ctx context.Context, storage schema.TableID) error {
	return db.orderSeal(ctx, taskPack, storage)
}

func (db *DB) orderSeal(ctx context.Context, kind taskKind, storage schema.TableID) error {
	if db.closed.Load() {
		return ErrClosed
	}
	if err := db.CatchUp(ctx); err != nil { // a load that was just acknowledged
		return err
	}
	if err := db.AdvanceSafepoint(ctx); err != nil {
		return err
	}
	_, err := db.maintain(ctx, db.allGroups(), task{kind: kind, storage: storage})
	return err
}

// Compact makes the store of every node rewrite all that it has of a table, without what was
// removed. 0 stands for every table.
func (db *DB) Compact(ctx context.Context, storage schema.TableID) error {
	if !db.shared() {
		return db.compactHere(ctx, storage)
	}
	var w wire.Writer
	w.Uint(uint64(storage))
	return db.eachNode(ctx, methodCompact, w.B)
}

func (db *DB) compactHere(ctx context.Context, storage schema.TableID) error {
	for _, g := range db.opts.Host.Groups() {
		if err := g.Settle(ctx, storage); err != nil {
			return err
		}
	}
	return db.compact(ctx, storage, keys.KindRow, keys.KindIndex, keys.KindPage, keys.KindBody, keys.KindPart, keys.KindSegment, keys.KindColumn, keys.KindSummary, keys.KindFilter)
}
