package txn

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/storage/indexkey"
	"github.com/dejaq/fasti/kv/storage/layout"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/txn/internal/remotescan"
	"github.com/dejaq/fasti/meta/schema"
)

// Programs avoid deadlocks by locking rows in one order, as with ORDER BY id FOR UPDATE or a sorted upsert.
// That works only if a statement never waits for a row while it holds a later one. Two things would break the rule:
//
//   - A restarted statement keeps its locks, but its new snapshot may select an earlier row. So it waits
//     only briefly. After that it gives back all that it has locked, and begins again in order.
//   - An upsert inserts its new rows before it updates the others. So it first locks all their keys in order.

const (
	// restartPatience is that brief wait. Searches for deadlocks ignore it; see replica.BriefWait.
	restartPatience = 10 * time.Millisecond
	// Giving locks back loses the guarantee that a statement makes progress. It therefore stops doing so
	// when it has asked for retreatBudget keys in all its attempts. Each retreat counts as retreatCost keys.
	retreatBudget, retreatCost = 1 << 16, 1 << 10
	// maxLockLevels bounds the levels that statements begin, because each costs the leaders some memory.
	// Later statements of the transaction keep their locks.
	maxLockLevels = 1 << 10
)

// statementLocks describes the row locks of the current statement, over all its attempts.
type statementLocks struct {
	// Its locks are those with a level of at least from, unless isMixed says that earlier ones are among them.
	from    uint32
	isMixed bool
	// spent is the used part of retreatBudget.
	spent int
	// isRestarting is set between Restart and the next Statement. isOutOfOrder says that the current
	// attempt may hold locks out of order, and mustRetreat that it has waited for another in vain.
	isRestarting, isOutOfOrder, mustRetreat bool
	hasRetreated                            bool
	// skipsConflicts says that the statement has ON CONFLICT DO NOTHING.
	skipsConflicts bool
	// prefetch is set by ExpectFetch.
	prefetch *remotescan.Prefetch
	// room is set by predictRoom.
	room *roomAhead
	// cursor is set by Cursor.Enter.
	cursor *Cursor
}

// beginStatement starts a new lock level, which separates the locks of a new statement from earlier
// ones.
func (rl *RowLocks) beginStatement() {
	// A restart is the same statement, and keeps its level and what it has spent.
	if s := &rl.statement; s.isRestarting {
		s.isRestarting = false
		return
	}
	from, ok := rl.nextLevel()
	rl.statement = statementLocks{from: from, isMixed: !ok}
}

// nextLevel returns a level that only locks from now on have.
func (rl *RowLocks) nextLevel() (level uint32, ok bool) {
	// Without any lock so far, the present level is still unused.
	if len(rl.groups) > 0 {
		if rl.level >= maxLockLevels {
			return 0, false
		}
		rl.level++
	}
	return rl.level, true
}

// restart is the part of Restart that concerns row locks.
func (rl *RowLocks) restart() {
	s := &rl.statement
	s.isRestarting, s.isOutOfOrder = true, s.spent > 0 && !s.mustRetreat
	if s.mustRetreat {
		s.mustRetreat, s.hasRetreated, s.spent = false, true, s.spent+retreatCost
		rl.unlockRows(s.from)
	}
}

// MayLockOutOfOrder reports whether the statement may take its next locks in any order, where that is
// faster. If the statement then has to wait, it releases its locks and restarts. After that restart,
// MayLockOutOfOrder returns false.
func (t *Txn) MayLockOutOfOrder() bool {
	s := &t.RowLocks.statement
	s.isOutOfOrder = s.isOutOfOrder || t.Early && !s.hasRetreated
	return !s.hasRetreated
}

// mayRetreat reports whether the statement should give back its locks instead of waiting for long.
func (rl *RowLocks) mayRetreat() bool {
	// With a shorter lock_timeout, the wait ends with an error before the statement would give up.
	return rl.statement.isOutOfOrder && rl.mayGiveLocksBack() && (rl.txn.Timeout == 0 || rl.txn.Timeout > restartPatience)
}

// mayGiveLocksBack reports whether the statement can restart without its locks. A cursor rules that out,
// because a function of the statement may have fetched rows that have to stay locked.
func (rl *RowLocks) mayGiveLocksBack() bool {
	s := &rl.statement
	return !s.isMixed && s.spent < retreatBudget && rl.txn.nesting.cursors == 0
}

// retreat returns the error that restarts the statement without its locks.
func (rl *RowLocks) retreat() error {
	rl.txn.outdated, rl.statement.mustRetreat = true, true
	return ErrConflict
}

// orderedKey is a key that an upsert is going to lock.
type orderedKey struct {
	located
	// home is the target that checks a new key, and nil for an existing row.
	home    *target
	isIndex bool
}

// upsertKeys returns what the loaded rows of an upsert lock: the conflicting row if there is one, or else
// the new key in an index. found has the results of Conflicts, from first on. It is nil if all keys are wanted.
func (w *table) upsertKeys(ctx context.Context, index schema.TableID, rows []uint16, found *vector.Vector, first int) (wanted []orderedKey, err error) {
	at := slices.IndexFunc(w.entries.list, func(x indexkey.Index) bool { return x.ID == index })
	var row located
	unresolved := map[*target]bool{}
	var unknown []*target
	for i, r := range rows {
		if found != nil && !found.IsNull(first+i) {
			if locator := found.Bytes(first + i); len(locator) > 0 {
				if row, err = w.locateToLock(locator, &row); err != nil {
					return nil, err
				}
				wanted = append(wanted, orderedKey{located: row})
			}
			continue
		}
		k, place := orderedKey{isIndex: at >= 0}, w.route.placeOf(w.enc.Columns(), int(r), layout.Place{}, 0)
		switch {
		case at < 0:
			k.rowKey = w.enc.Key(int(r))
			k.home = w.route.target(w.route.KeyPlace(place, k.rowKey))
		case w.entries.state[at].todo[r] && w.entries.state[at].judged[r]:
			k.rowKey = w.entryKey(at, r)
			k.home = w.route.target(w.entries.list[at].Place(&w.route.Layout, place, k.rowKey))
		default:
			continue // the key has a NULL, or the index leaves the row out
		}
		if !k.home.resolved && !unresolved[k.home] {
			unresolved[k.home], unknown = true, append(unknown, k.home)
		}
		wanted = append(wanted, k)
	}
	if len(unknown) > 0 {
		if err := w.resolve(ctx, unknown); err != nil {
			return nil, err
		}
	}
	for i := range wanted {
		switch k := &wanted[i]; {
		case k.home == nil:
		case k.isIndex:
			k.list, k.shard = k.home.home, k.home.first()
		case w.route.KeyCheck == layout.InKeyShard:
			k.list, k.shard = k.home.list, k.home.shard.ID
		default:
			k.list, k.shard = k.home.keyList, k.home.keyShard
		}
	}
	return wanted, nil
}

// lockInOrder locks the keys of an upsert, and its existing rows with a strength.
func (w *table) lockInOrder(ctx context.Context, wanted []orderedKey, s replica.Strength) error {
	t := w.t
	// Updates keep the order of their rows, and so do inserts within one shard.
	if !slices.ContainsFunc(wanted, func(k orderedKey) bool { return k.home != wanted[0].home }) {
		return nil
	}
	if !slices.ContainsFunc(wanted, func(k orderedKey) bool { return k.home == nil }) {
		s = replica.Update // which the inserts need anyway
	}
	// Keys that alternate between groups would need a request each. Usually none is locked, and then any order will do.
	if slices.ContainsFunc(wanted, func(k orderedKey) bool { return k.list != wanted[0].list }) {
		if from, ok := t.RowLocks.nextLevel(); ok {
			byGroup := slices.Clone(wanted)
			sortByGroup(byGroup)
			err := w.lockKeys(ctx, byGroup, s, replica.NoWait)
			if _, isLocked := errors.AsType[*LockedError](err); !isLocked {
				return err
			}
			t.RowLocks.unlockRows(from)
		}
	}
	return w.lockKeys(ctx, wanted, s, replica.WaitForLock)
}

func sortByGroup(keys []orderedKey) {
	slices.SortStableFunc(keys, func(a, b orderedKey) int { return int(a.list.Group.ID()) - int(b.list.Group.ID()) })
}

func (w *table) lockKeys(ctx context.Context, wanted []orderedKey, s replica.Strength, wait replica.Wait) error {
	k := locker{w: w, strength: s, wait: wait, isContended: true}
	for _, key := range wanted {
		kind := mvcc.Lock
		if key.home != nil {
			kind = mvcc.Retract
		}
		if err := k.add(ctx, key.list, key.shard, kind, key.isIndex, key.rowKey); err != nil {
			return w.t.RowLocks.optional(err)
		}
	}
	return w.t.RowLocks.optional(k.flush(ctx))
}
