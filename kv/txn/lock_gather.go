package txn

import (
	"context"
	"errors"
	"slices"

	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/storage/rowlock"
	"github.com/dejaq/fasti/kv/txn/internal/writebuf"
)

// Keys that are locked in order take a round trip for each change of their group. But the order matters only to a
// statement that waits, and usually no key is locked. So a locker in a cluster first asks all nodes at once, without
// waiting. If a key is locked, it gives back what it has got, and asks again in order.

// minGathered is the number of round trips from which that is worth the risk of a wasted attempt.
const minGathered = 4

// lockRun is neighbouring keys of one group.
type lockRun struct {
	list *writebuf.Buffer
	keys mvcc.WriteSet
}

// gather sets the collected keys aside until flush, if the next key may wait with them.
func (k *locker) gather(key []byte) bool {
	// Gathering saves round trips, so it suits only a cluster, and only plain locks that have not met a conflict yet.
	if k.keys.Len() == 0 || k.wait != replica.WaitForLock || k.purpose == rowlock.ToWatch || k.isContended || !k.w.t.db.shared() || !k.hasRoom(key) {
		return false
	}
	k.gathered, k.gatheredBytes = append(k.gathered, lockRun{k.list, k.keys}), k.gatheredBytes+k.keys.Len()
	k.keys = mvcc.WriteSet{}
	return true
}

// flushGathered is flush for a locker that has set keys aside.
func (k *locker) flushGathered(ctx context.Context) error {
	runs := append(k.gathered, lockRun{k.list, k.keys})
	k.gathered, k.gatheredBytes, k.keys = nil, 0, mvcc.WriteSet{}
	if isDone, err := k.lockAtOnce(ctx, runs); isDone {
		return err
	}
	for _, r := range runs {
		k.list, k.keys = r.list, r.keys
		if err := k.flush(ctx); err != nil {
			return err
		}
	}
	return nil
}

// lockAtOnce locks the runs in one round trip, or reports that it holds none of them.
func (k *locker) lockAtOnce(ctx context.Context, runs []lockRun) (isDone bool, err error) {
	locks, remote := &k.w.t.RowLocks, 0
	for _, r := range runs {
		if r.list.Group.Local() == nil {
			remote++
		}
	}
	// Half of the levels are left to statements, which need them in order to avoid deadlocks.
	if remote < minGathered || locks.level >= maxLockLevels/2 {
		return false, nil
	}
	from, _ := locks.nextLevel()
	var groups []*locker
	for _, r := range runs {
		i := slices.IndexFunc(groups, func(g *locker) bool { return g.list == r.list })
		if i < 0 {
			i, groups = len(groups), append(groups, &locker{w: k.w, strength: k.strength, purpose: k.purpose, wait: replica.NoWait, only: k.only, list: r.list})
		}
		groups[i].keys.Append(&r.keys)
	}
	err = flushAll(ctx, groups, nil)
	if _, isLocked := errors.AsType[*LockedError](err); !isLocked {
		return true, err
	}
	k.isContended = true
	locks.unlockRows(from)
	return locks.txn.doomed != nil, locks.txn.doomed
}
