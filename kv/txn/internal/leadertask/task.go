package leadertask

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/replication/route"
	"github.com/dejaq/fasti/kv/replication/seal"
	"github.com/dejaq/fasti/kv/txn/internal/remotescan"
	"github.com/dejaq/fasti/kv/txn/internal/txnerr"
	"github.com/dejaq/fasti/meta/schema"
)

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
	return route.Method{Name: methodMaintain, Repeatable: true, Errors: remotescan.Errors}
}

// order has the leaders of the groups do a task, and returns the sum of their counts. One group
// that fails does not keep the others from it.
func (l *Leaders) order(ctx context.Context, groups []*route.Group, t task) (count int, err error) {
	// With a later revision, a recreated shard could be mistaken for the one being dropped.
	if t.kind != taskDropShards {
		t.rev = max(t.rev, l.NeededRev())
	}
	counts, errs := make([]int, len(groups)), make([]error, len(groups))
	var all errgroup.Group
	all.SetLimit(remotescan.GroupCalls)
	for i, g := range groups {
		all.Go(func() error {
			if local := g.Local(); local != nil {
				if counts[i], errs[i] = l.runTask(ctx, local, &t); !g.Moved(errs[i]) {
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

func (l *Leaders) serveTask(ctx context.Context, g *replica.Group, in *wire.Reader, out *wire.Writer) error {
	t := readTask(in)
	if err := in.Done(); err != nil {
		return err
	}
	count, err := l.runTask(ctx, g, &t)
	out.Int(int64(count))
	return err
}

func (l *Leaders) runTask(ctx context.Context, g *replica.Group, t *task) (count int, err error) {
	// Readers on this node must be able to see why rows are gone before any row goes; see verify.
	if _, err := l.Sites.Node.AwaitViews(ctx, t.rev); err != nil {
		return 0, err
	}
	// A shard that was opened after the order was given is a new one of the same name.
	reopened := func(s replica.ShardStat) bool { return s.OpenRev > t.rev }
	switch t.kind {
	case taskDropTable:
		if slices.ContainsFunc(g.Shards(t.storage), reopened) {
			return 0, nil
		}
		if l.Sites.Local.Table(t.storage) == nil && l.Sites.Local.Shared() {
			l.Gone.Add(t.storage)
		}
		l.Emptied.Record(t.storage)
		return 0, g.DropTable(ctx, t.storage)
	case taskDropShards:
		return 0, g.DropShards(ctx, slices.DeleteFunc(slices.Clone(t.shards), func(id schema.ShardID) bool {
			s, _ := g.Shard(id)
			return reopened(s)
		}))
	case taskDropIndex:
		return 0, g.DropIndex(ctx, t.storage, t.index)
	case taskClearSegments:
		return 0, l.Sealer.RemoveOrphans(ctx, g, t.storage)
	case taskSeal:
		return 0, l.sealNow(ctx, g, t.storage, -1)
	case taskPack:
		return 0, l.sealNow(ctx, g, t.storage, seal.Everything)
	default: // taskCollect
		return g.Collect(ctx, l.Horizons())
	}
}

// AdvanceSafepoint does at once what the heartbeats would do within some tenths of a second: the
// first round lifts the horizons of idle nodes, the second reports them, and the third brings every
// node the result.
func (l *Leaders) AdvanceSafepoint(ctx context.Context) (err error) {
	for round := 0; round < 3 && l.Sites.Local.Shared() && err == nil; round++ {
		ctx, cancel := context.WithTimeout(ctx, route.RetryFor)
		if err = l.EachNode(ctx, methodBeatNow, nil); errors.Is(err, context.DeadlineExceeded) {
			round, err = 3, nil // a frozen node only keeps more versions alive
		}
		cancel()
	}
	return err
}

func (l *Leaders) serveBeat(ctx context.Context, _ []byte) ([]byte, error) {
	if !l.Sites.Local.Shared() {
		return nil, nil
	}
	return nil, remotescan.Errors().Encode(l.Beat(ctx))
}

// Seal writes segments of everything in a table that has changed, without waiting for it to become
// idle. Shards that are being written stay as they are. 0 stands for every table.
func (l *Leaders) Seal(ctx context.Context, storage schema.TableID) error {
	return l.orderSeal(ctx, taskSeal, storage)
}

// Pack is Seal that also writes segments of slice groups with few rows.
func (l *Leaders) Pack(ctx context.Context, storage schema.TableID) error {
	return l.orderSeal(ctx, taskPack, storage)
}

func (l *Leaders) orderSeal(ctx context.Context, kind taskKind, storage schema.TableID) error {
	if l.IsClosed() {
		return txnerr.ErrClosed
	}
	if err := l.CatchUp(ctx); err != nil { // a load that was just acknowledged
		return err
	}
	if err := l.AdvanceSafepoint(ctx); err != nil {
		return err
	}
	return l.run(ctx, l.AllGroups(), task{kind: kind, storage: storage})
}

// sealNow seals all that has changed in a table of a group; 0 stands for every table. quiet is
// negative; see seal.Sealer.Pass.
func (l *Leaders) sealNow(ctx context.Context, g *replica.Group, storage schema.TableID, quiet time.Duration) error {
	err := l.Sealer.Pass(ctx, g, quiet, storage)
	if errors.Is(err, seal.ErrTableGone) {
		return fmt.Errorf("%w: %w", txnerr.ErrTableGone, err)
	}
	return err
}

// run is order for a task without a count.
func (l *Leaders) run(ctx context.Context, groups []*route.Group, t task) error {
	_, err := l.order(ctx, groups, t)
	return err
}

// DropTable removes all shards of a storage from some groups. Revision rev shows them as being dropped.
func (l *Leaders) DropTable(ctx context.Context, groups []*route.Group, storage schema.TableID, rev int64) error {
	l.Emptied.Record(storage) // before any row goes
	return l.run(ctx, groups, task{kind: taskDropTable, rev: rev, storage: storage})
}

// DropShards removes shards of one storage from a group, except those that were opened after revision rev.
func (l *Leaders) DropShards(ctx context.Context, group schema.GroupID, shards []schema.ShardID, rev int64) error {
	return l.run(ctx, []*route.Group{l.Sites.Router.Group(group)}, task{kind: taskDropShards, rev: rev, storage: shards[0].Table, shards: shards})
}

// DropIndex removes the entries of an index.
func (l *Leaders) DropIndex(ctx context.Context, storage, index schema.TableID) error {
	groups := l.GroupsOf(storage)
	if err := l.AwaitCommits(ctx, groups, 0); err != nil { // a commit may still bring some
		return err
	}
	return l.run(ctx, groups, task{kind: taskDropIndex, storage: storage, index: index})
}

// ClearSegments removes the segments of a storage that have no shard any more.
func (l *Leaders) ClearSegments(ctx context.Context, storage schema.TableID) error {
	return l.run(ctx, l.AllGroups(), task{kind: taskClearSegments, storage: storage})
}

// ClearSegmentsIn is ClearSegments for one group.
func (l *Leaders) ClearSegmentsIn(ctx context.Context, group schema.GroupID, storage schema.TableID) error {
	return l.run(ctx, []*route.Group{l.Sites.Router.Group(group)}, task{kind: taskClearSegments, storage: storage})
}

// Collect has the leader of each group collect its garbage, and returns how many versions they have removed.
func (l *Leaders) Collect(ctx context.Context) (removed int, err error) {
	return l.order(ctx, l.AllGroups(), task{kind: taskCollect})
}
