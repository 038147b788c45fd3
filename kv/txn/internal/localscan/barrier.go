package localscan

import (
	"context"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/txn/internal/txnerr"
	"github.com/dejaq/fasti/meta/schema"
)

// Barriers is the set of read barriers that a statement has passed. The zero value is empty.
type Barriers map[barrierKey]struct{}

// barrierKey names a read barrier that a statement has passed. The storage 0 stands for all tables.
type barrierKey struct {
	group   schema.GroupID
	storage schema.TableID
	// placement makes a barrier void once shards have moved. This node may have been deposed since it
	// passed, and then lacks the shards that have come to the group.
	placement int64
}

// hasPassed reports whether the statement has passed a barrier that covers a storage in a group.
func (sn *Snapshot) hasPassed(id schema.GroupID, storage schema.TableID) bool {
	_, ok := (*sn.Barriers)[barrierKey{id, 0, sn.View.PlacementRev()}]
	if !ok {
		_, ok = (*sn.Barriers)[barrierKey{id, storage, sn.View.PlacementRev()}]
	}
	if !ok {
		g := sn.Env.Host.Group(id) // its leader may have passed the barrier for it
		ok = g != nil && g.IsComplete(sn.Present, sn.View.PlacementRev())
	}
	return ok
}

// Barrier makes sure that a snapshot taken afterwards has everything of a storage in a group that
// was committed at the read timestamp. The storage 0 stands for all tables.
func (sn *Snapshot) Barrier(ctx context.Context, id schema.GroupID, storage schema.TableID) error {
	if sn.hasPassed(id, storage) {
		return nil
	}
	g, err := sn.Env.Group(id)
	if err != nil {
		return err
	}
	whole, err := g.TableBarrier(replica.WithVouched(ctx, sn.Vouched), sn.Present, storage)
	if err != nil {
		return txnerr.FromGroup(err)
	}
	sn.passed(id, storage, whole)
	return nil
}

// passed notes that a group has all that the statement sees of a storage, or with whole of all.
func (sn *Snapshot) passed(id schema.GroupID, storage schema.TableID, whole bool) {
	if whole {
		storage = 0
	}
	if *sn.Barriers == nil {
		*sn.Barriers = make(Barriers)
	}
	(*sn.Barriers)[barrierKey{id, storage, sn.View.PlacementRev()}] = struct{}{}
}

// KeyBarrier is Barrier for one key of a shard, which does not wait for transactions that
// write others.
func (sn *Snapshot) KeyBarrier(ctx context.Context, group schema.GroupID, shard schema.ShardID, key []byte) error {
	if sn.hasPassed(group, shard.Table) {
		return nil
	}
	g, err := sn.Env.Group(group)
	if err != nil {
		return err
	}
	return txnerr.FromGroup(g.KeyBarrier(replica.WithVouched(ctx, sn.Vouched), sn.Present, &mvcc.Write{Shard: shard, Key: key}))
}

// catchUp is Barrier for the groups of some shards of one storage, at once.
func (sn *Snapshot) catchUp(ctx context.Context, shards []schema.Shard) error {
	var missing []*replica.Group
	ctx = replica.WithVouched(ctx, sn.Vouched)
	for i := range shards {
		id := shards[i].Group
		if i > 0 && id == shards[i-1].Group {
			continue
		}
		if sn.hasPassed(id, shards[i].ID.Table) || slices.ContainsFunc(missing, func(g *replica.Group) bool { return g.ID() == id }) {
			continue
		}
		g, err := sn.Env.Group(id)
		if err != nil {
			return err
		}
		if g.Settled(ctx, sn.Present) {
			sn.passed(id, 0, true)
			continue
		}
		missing = append(missing, g)
	}
	switch len(missing) {
	case 0:
		return nil
	case 1:
		return sn.Barrier(ctx, missing[0].ID(), shards[0].ID.Table)
	}
	all, waiting := errgroup.WithContext(ctx)
	present := sn.Present // capturing sn would move it to the heap
	storage, whole := shards[0].ID.Table, make([]bool, len(missing))
	for i, g := range missing {
		all.Go(func() (err error) {
			whole[i], err = g.TableBarrier(waiting, present, storage)
			return err
		})
	}
	if err := all.Wait(); err != nil {
		return txnerr.FromGroup(err)
	}
	for i, g := range missing {
		sn.passed(g.ID(), storage, whole[i])
	}
	return nil
}

// readFrom passes the read barriers of the shards' groups, and notes that the scan reads them.
func (sn *Snapshot) readFrom(ctx context.Context, sc *Scan, shards []schema.Shard) error {
	if sn.Env.Shared() {
		for i := range shards {
			if id := shards[i].Group; (i == 0 || id != shards[i-1].Group) && !sc.reads(id) {
				g, err := sn.Env.Group(id)
				if err != nil {
					return err
				}
				sc.groups = append(sc.groups, g)
			}
		}
	}
	return sn.catchUp(ctx, shards)
}
