package txn

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/dejaq/fasti/kv/base/admission"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/replication/route"
	"github.com/dejaq/fasti/kv/storage/layout"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/storage/rowlock"
	"github.com/dejaq/fasti/kv/txn/internal/remotescan"
	"github.com/dejaq/fasti/kv/txn/internal/txnerr"
	"github.com/dejaq/fasti/kv/txn/internal/writebuf"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
)

// Locking configures how a transaction takes locks. The caller may change it between statements.
type Locking struct {
	// Session is the session that waits for the locks and holds them. It is 0 for a transaction without
	// one.
	Session replica.SessionID
	// Early makes each write lock its keys at once, and wait for other transactions if necessary. A
	// transaction of several statements needs that. Without Early, the commit request takes the locks.
	// Lock still locks at once then, and so does a write that changes a row's keys in a table with a
	// unique index.
	Early bool
	// CallerRetries means that the caller reruns the transaction, with Early, after a conflict. Commit then
	// reports a locked key as a conflict instead of waiting for it, so the transaction waits only in the retry.
	CallerRetries bool
	// Keys says when the keys of new rows are checked. With Early, Insert always checks them.
	Keys KeyTiming
	// Timeout bounds each wait for a lock. 0 means no limit.
	Timeout time.Duration
	// DeadlockTimeout is how long a wait for a lock lasts before it looks for a deadlock; 0 is the default.
	DeadlockTimeout time.Duration
	// GiveWay is passed on to tablelock.Holder. It must be set before the first table is locked.
	GiveWay func()
	// Advisory has the session's advisory locks, or is nil. Commit fails if they have been lost.
	Advisory *Advisory
	// Reliance, unless nil, lets the statements of a READ COMMITTED transaction defer their confirmations.
	Reliance *Reliance
}

// earlyInserts bounds the number of keys that a transaction locks for its inserts. Further keys stay
// unlocked until Commit. If two transactions insert such a key, the second one fails at its commit.
const earlyInserts = 1 << 14

// RowLocks is the part of a Txn that keeps track of its row locks, which the leaders of the groups store. It owns
// the list of those groups, and the levels by which a savepoint or a statement gives its locks back.
type RowLocks struct {
	txn *Txn
	// groups are those with locks of the transaction.
	groups []lockedGroup
	// level is recorded with each new lock. Savepoints and statements raise it.
	level uint32
	// unlocked means that the transaction has written a key that it could not lock.
	unlocked bool
	// inserted counts the keys that are locked for inserts.
	inserted  int
	statement statementLocks
}

// lockedGroup is a group in which a transaction has locks, and the leader's term in which they are
// valid.
type lockedGroup struct {
	group *route.Group
	// term is 0 until a request has succeeded.
	term uint64
	// unwritten means that some lock protects more than the transaction's writes there do.
	unwritten bool
}

// Lock locks the given rows in their order, and appends those that it has locked to held. locators
// identifies each row. A NULL locator identifies no row, and counts as locked. With replica.SkipLocked,
// Lock skips the rows that another transaction has locked, and those that have changed since the
// statement began.
//
// Otherwise a changed row makes the statement Outdated under ReadCommitted, and causes a *ConflictError
// under RepeatableRead. Other errors are a *LockedError, a *replica.DeadlockError,
// replica.ErrLockTimeout and ErrTooManyLocks.
func (t *Txn) Lock(ctx context.Context, tbl *schema.Table, locators *vector.Vector, rows vector.Rows, s replica.Strength, wait replica.Wait, held []uint16) ([]uint16, error) {
	w, err := t.locksRows(ctx, tbl)
	if err != nil {
		return held, err
	}
	w.lockedRows = true
	sel := rows.Selection()
	if cursor := t.RowLocks.statement.cursor; cursor != nil {
		sel = slices.DeleteFunc(slices.Clone(sel), cursor.skips(locators))
	}
	if wait == replica.SkipLocked {
		held, _, err = w.lockAvailable(ctx, locators, sel, nil, s, held)
		return held, err
	}
	k := locker{w: w, wait: wait, strength: s, only: true}
	var at located
	for _, row := range sel {
		if locators.IsNull(int(row)) {
			continue
		}
		if at, err = w.locateToLock(locators.Bytes(int(row)), &at); err != nil {
			return held, err
		}
		if err := k.add(ctx, at.list, at.shard, mvcc.Lock, false, at.rowKey); err != nil {
			return held, err
		}
	}
	if err := k.flush(ctx); err != nil {
		return held, err
	}
	return append(held, sel...), nil
}

// LockFirst locks the first available rows, at most limit of them, and skips rows as Lock does with
// replica.SkipLocked. It may stop before it has limit rows, and returns how many rows it has tried.
//
// If the rows are in one group, its leader chooses among them. Otherwise workers that have read the
// same candidates would all ask for the same first rows, and all but one would have to ask again.
func (t *Txn) LockFirst(ctx context.Context, tbl *schema.Table, locators *vector.Vector, rows []uint16, s replica.Strength, limit int, held []uint16) (_ []uint16, tried int, err error) {
	w, err := t.locksRows(ctx, tbl)
	if err != nil {
		return held, 0, err
	}
	w.lockedRows = true
	if cursor := t.RowLocks.statement.cursor; cursor != nil {
		// Only the rows before a skipped one are offered, so that tried still counts from the first row.
		switch skipped := slices.IndexFunc(rows, cursor.skips(locators)); {
		case skipped == 0:
			return held, 1, nil
		case skipped > 0:
			rows = rows[:skipped]
		}
	}
	return w.lockFirst(ctx, locators, rows, s, limit, held)
}

func (w *table) lockFirst(ctx context.Context, locators *vector.Vector, rows []uint16, s replica.Strength, limit int, held []uint16) (_ []uint16, tried int, err error) {
	k := locker{w: w, wait: replica.SkipLocked, strength: s, only: true, limit: limit}
	if len(rows) > limit {
		var at located
		for _, row := range rows {
			if locators.IsNull(int(row)) {
				break
			}
			if at, err = w.locateToLock(locators.Bytes(int(row)), &at); err != nil {
				return held, 0, err
			}
			if tried > 0 && !k.fits(at.list, at.rowKey) {
				break
			}
			if err := k.add(ctx, at.list, at.shard, mvcc.Lock, false, at.rowKey); err != nil {
				return held, 0, err
			}
			tried++
		}
	}
	if tried <= limit {
		return w.lockFirstOfGroups(ctx, locators, rows, s, limit, held)
	}
	if err := k.flush(ctx); err != nil {
		return held, 0, err
	}
	for i, got := range k.got {
		if got == replica.Held {
			held = append(held, rows[i])
		}
	}
	return held, len(k.got), nil
}

// maxPeeked bounds the rows that one round of lockFirstOfGroups asks about without locking them.
const maxPeeked = 512

// lockFirstOfGroups is LockFirst for rows in several groups. No leader can choose among them, so each round asks
// for just as many rows as are missing. In a cluster it also learns which of the following rows are taken. A worker
// that lacks one row would otherwise need a round trip for each row that the other workers have leased meanwhile.
func (w *table) lockFirstOfGroups(ctx context.Context, locators *vector.Vector, rows []uint16, s replica.Strength, limit int, held []uint16) (_ []uint16, tried int, err error) {
	if len(rows) <= limit || !w.t.db.hasLockedRows() {
		rows = rows[:min(limit, len(rows))]
		held, _, err = w.lockAvailable(ctx, locators, rows, nil, s, held)
		return held, len(rows), err
	}
	left, enough := rows, len(held)+limit
	for len(left) > 0 && len(held) < enough {
		asked := min(enough-len(held), len(left))
		peeked := min(asked+maxPeeked, len(left))
		var free []uint16
		if held, free, err = w.lockAvailable(ctx, locators, left[:asked], left[asked:peeked], s, held); err != nil {
			return held, 0, err
		}
		left = append(free, left[peeked:]...)
	}
	if len(left) == 0 {
		return held, len(rows), nil
	}
	return held, slices.Index(rows, left[0]), nil
}

// lockAvailable is Lock with replica.SkipLocked. It never waits for a row, so the order of the locks
// does not matter: each group gets one request for all its rows, and remote groups are called
// concurrently. It also returns those of the peeked rows that may be available, without locking them.
func (w *table) lockAvailable(ctx context.Context, locators *vector.Vector, rows, peeked []uint16, s replica.Strength, held []uint16) (_, free []uint16, err error) {
	var groups []*locker
	all := append(slices.Clip(rows), peeked...)
	lockerOf := make([]*locker, len(all)) // nil for a row that no leader is asked about
	var at located
	for i, row := range all {
		if locators.IsNull(int(row)) {
			continue
		}
		if at, err = w.locateToLock(locators.Bytes(int(row)), &at); err != nil {
			return held, nil, err
		}
		g := slices.IndexFunc(groups, func(k *locker) bool { return k.list == at.list })
		if g < 0 {
			g, groups = len(groups), append(groups, &locker{w: w, wait: replica.SkipLocked, strength: s, only: true})
			if g == 0 { // usually the only one; each key may need a block of its own
				groups[0].keys.Grow(min(len(rows)*(writebuf.BlockRoom+len(at.rowKey)), replica.MaxInline))
				groups[0].got = make([]replica.Locked, 0, len(rows))
			}
		}
		if i < len(rows) {
			err = groups[g].add(ctx, at.list, at.shard, mvcc.Lock, false, at.rowKey)
		} else if !groups[g].addPeeked(&at) {
			continue
		}
		if err != nil {
			return held, nil, err
		}
		lockerOf[i] = groups[g]
	}
	if err := flushAll(ctx, groups, w.predictRoom(len(rows))); err != nil {
		return held, nil, err
	}
	for i, k := range lockerOf {
		switch {
		// The rows to lock come first in all, and the peeked ones after them. A row without a locker needs no request.
		case i < len(rows) && (k == nil || k.got[0] == replica.Held):
			held = append(held, all[i])
		case k == nil || k.got[0] == replica.Free:
			free = append(free, all[i])
		}
		if k != nil {
			k.got = k.got[1:]
		}
	}
	return held, free, nil
}

// flushAll flushes lockers of different groups. It returns when all requests have ended, even after
// an error, so that no request can arrive after the transaction's unlock. room, unless nil, travels
// with the requests for other nodes.
func flushAll(ctx context.Context, groups []*locker, room *roomAhead) (err error) {
	var local, remote []*locker
	var remoteGroups []*route.Group
	for _, k := range groups {
		if g := k.list.Group; g.Local() != nil {
			local = append(local, k)
		} else {
			k.w.t.RowLocks.lockedIn(g)
			remote, remoteGroups = append(remote, k), append(remoteGroups, g)
		}
	}
	// The local groups are noted last, so that one of them becomes the anchor, which then costs no call.
	for _, k := range local {
		if err := k.flush(ctx); err != nil {
			return err
		}
	}
	if len(remote) == 0 {
		return nil
	}
	if room != nil {
		remoteGroups = append(remoteGroups, room.list.Group)
	}
	answers := make([]lockAnswer, len(remote))
	_ = route.ForEach(ctx, remoteGroups, func(ctx context.Context, i int) error {
		if i < len(remote) {
			answers[i] = remote[i].send(ctx)
		} else {
			room.reserve(ctx, remote[0].w.t)
		}
		return nil
	})
	for i, k := range remote {
		err = cmp.Or(err, k.record(answers[i]))
	}
	return err
}

// locker locks keys of a table in the order in which they are added. Consecutive keys of one group
// share a request.
type locker struct {
	w        *table
	strength replica.Strength
	purpose  rowlock.Purpose
	wait     replica.Wait
	only     bool // the rows are locked but not written, so a deleted row is reported as a changed one
	brief    bool // see replica.LockRequest.Brief
	limit    int  // see replica.LockRequest.Limit
	list     *writebuf.Buffer
	keys     mvcc.WriteSet
	peeked   mvcc.WriteSet // see replica.LockRequest.Peek
	got      []replica.Locked
	// gathered has the keys that precede keys, unless isContended says that a wait is likely; see lock_gather.go.
	gathered      []lockRun
	gatheredBytes int
	isContended   bool
	// beforeWait, unless nil, is called once if a key is locked, and before the locker waits for it.
	beforeWait func() error
}

// fits reports whether a key can join the request that is being collected.
func (k *locker) fits(l *writebuf.Buffer, key []byte) bool {
	return k.list == l && k.hasRoom(key)
}

func (k *locker) hasRoom(key []byte) bool {
	return k.gatheredBytes+k.keys.Len()+writebuf.BlockRoom+len(key) <= replica.MaxInline
}

// add locks a key, now or with the next flush. kind is mvcc.Lock if the leader must also report whether
// the row has changed, and mvcc.Retract if it only has to lock the key.
func (k *locker) add(ctx context.Context, l *writebuf.Buffer, shard schema.ShardID, kind mvcc.WriteKind, index bool, key []byte) error {
	if len(k.w.route.merged) > 0 {
		if err := k.w.awaitTrim(ctx, shard.Start); err != nil {
			return err
		}
	}
	if !k.fits(l, key) {
		if !k.gather(key) {
			if err := k.flush(ctx); err != nil {
				return err
			}
		}
		k.list = l
	}
	k.keys.Begin(shard, k.w.t.Snapshot.readTS)
	if index {
		k.keys.AddEntry(kind, mvcc.None, key, nil)
	} else {
		k.keys.Add(kind, mvcc.None, key, nil)
	}
	return nil
}

// addPeeked adds a row that the next flush only asks about, unless the request is full. It follows all calls of add.
func (k *locker) addPeeked(row *located) bool {
	if k.list = row.list; k.peeked.Len()+writebuf.BlockRoom+len(row.rowKey) > replica.MaxInline {
		return false
	}
	k.peeked.Begin(row.shard, k.w.t.Snapshot.readTS)
	k.peeked.Add(mvcc.Lock, mvcc.None, row.rowKey, nil)
	return true
}

// flush requests the locks of the added keys, and waits for the answer.
func (k *locker) flush(ctx context.Context) error {
	if k.keys.Len() == 0 && k.peeked.Len() == 0 {
		return nil
	}
	if len(k.gathered) > 0 {
		return k.flushGathered(ctx)
	}
	if k.purpose == rowlock.ToWatch {
		return k.endRequest(k.send(ctx))
	}
	k.w.t.RowLocks.lockedIn(k.list.Group) // before the request, because even a failed one may leave locks
	if beforeWait := k.beforeWait; beforeWait != nil {
		k.wait = replica.NoWait
		err := k.record(k.send(ctx))
		k.wait = replica.WaitForLock
		if _, isLocked := errors.AsType[*LockedError](err); !isLocked {
			return err
		}
		k.beforeWait = nil
		if err := beforeWait(); err != nil {
			return err
		}
	}
	return k.record(k.send(ctx))
}

// stepAsideFor gives up the statement's admission slot for leases before a lock request that may wait
// on another node. A remote leader does not report when the request begins to wait. If the statement
// kept its slot, the consumers of one blocked queue would starve all others.
func stepAsideFor(ctx context.Context, g *route.Group, wait replica.Wait) {
	if wait == replica.WaitForLock && g.Local() == nil {
		admission.StepAside(ctx)
	}
}

// knowsLockPurposes reports whether all leaders understand the Purpose and the DeadlockTimeout of a request.
func (db *DB) knowsLockPurposes() bool {
	return !db.shared() || db.opts.Cluster.View().Level() >= cluster.LevelLockPurposes
}

// hasLockedRows reports whether leaders may be on other nodes, and all understand cluster.LevelLockedRows.
func (db *DB) hasLockedRows() bool {
	return db.shared() && db.opts.Cluster.View().Level() >= cluster.LevelLockedRows
}

// lockAnswer is the outcome of a locker's request. Its results are those of locker.got after from.
type lockAnswer struct {
	from int
	term uint64
	err  error
	// mayRetreat says that the request has had restartPatience as its timeout.
	mayRetreat bool
	// isEmptyHanded says that the request has skipped all keys.
	isEmptyHanded bool
	rows          remotescan.LockedRows
}

// send requests the locks of the added keys. It changes nothing of the transaction, so several
// lockers may send concurrently.
func (k *locker) send(ctx context.Context) lockAnswer {
	t, a := k.w.t, lockAnswer{from: len(k.got)}
	r := replica.LockRequest{
		Txn: t.id, Session: t.Session, Strength: k.strength, Wait: k.wait, Limit: k.limit, Timeout: t.Timeout, Level: t.RowLocks.level, Brief: k.brief,
		Keys: k.keys.Bytes(), Peek: k.peeked.Bytes(),
	}
	if t.db.knowsLockPurposes() {
		r.Purpose, r.DeadlockTimeout = k.purpose, t.DeadlockTimeout
	}
	if a.mayRetreat = k.wait == replica.WaitForLock && t.RowLocks.mayRetreat(); a.mayRetreat {
		r.Timeout = restartPatience
	}
	stepAsideFor(ctx, k.list.Group, k.wait)
	// A remote leader can return the locked rows with its answer, which saves the round trip that would fetch them.
	if g := k.list.Group; k.only && t.RowLocks.statement.prefetch.Wants(k.w.tbl) && g.Local() == nil {
		k.got, a.term, a.rows, a.err = t.statement().remote().LockAndFetch(ctx, g, &r, k.got)
	} else {
		k.got, a.term, a.err = g.Lock(ctx, &r, k.got)
	}
	a.isEmptyHanded = a.err == nil && k.wait == replica.SkipLocked && !slices.Contains(k.got[a.from:], replica.Held)
	return a
}

// endRequest returns the error of a request, and prepares for the next.
func (k *locker) endRequest(a lockAnswer) error {
	if a.mayRetreat && errors.Is(a.err, replica.ErrLockTimeout) {
		return k.w.t.RowLocks.retreat()
	}
	if a.err != nil {
		return k.w.lockError(a.err)
	}
	k.keys.Reset()
	return nil
}

// record notes in the transaction what a request has locked.
func (k *locker) record(a lockAnswer) error {
	t, from, term := k.w.t, a.from, a.term
	at := t.RowLocks.lockedIn(k.list.Group)
	// A consumer that has found all rows taken has nothing to lose when the leader changes.
	hasNoLock := at.term == 0 && a.isEmptyHanded
	if at.term == 0 && !hasNoLock {
		at.term = term
	}
	// A change of a key that other rows refer to takes a stronger lock than its write would.
	at.unwritten = at.unwritten || k.only || k.brief || k.w.tbl != nil && k.w.tbl.MayBeReferenced()
	// Locks exist only in their leader's memory, so those of an earlier term are gone.
	if a.err == nil && at.term != term && !hasNoLock {
		a.err = replica.ErrLocksLost
	}
	if err := k.endRequest(a); err != nil {
		return err
	}
	t.RowLocks.statement.prefetch.Keep(a.rows)
	t.RowLocks.statement.spent += len(k.got) - from - k.peeked.Count()
	if k.wait == replica.SkipLocked {
		return nil
	}
	for i, got := range k.got[from:] {
		if got == replica.Held {
			continue
		}
		if t.isolation == RepeatableRead {
			return &ConflictError{Table: k.w.tbl, Gone: !k.only && k.got[from+i] == replica.Gone}
		}
		t.outdated = true
	}
	return nil
}

// lockedIn returns the transaction's record of its locks in a group, and adds the record if it is
// missing.
func (rl *RowLocks) lockedIn(g *route.Group) *lockedGroup {
	for i := range rl.groups {
		if rl.groups[i].group == g {
			return &rl.groups[i]
		}
	}
	// A leader asks this node whether the holder of a lock is still open.
	rl.txn.register()
	rl.groups = append(rl.groups, lockedGroup{group: g})
	return &rl.groups[len(rl.groups)-1]
}

// lockError translates the error of a lock request into an error of this package.
func (w *table) lockError(err error) error {
	switch {
	case errors.Is(err, replica.ErrLocked):
		return &LockedError{Table: w.tbl}
	case errors.Is(err, replica.ErrLocksLost):
		return errors.Join(ErrLost, err)
	}
	return txnerr.FromGroup(err)
}

// optional drops ErrTooManyLocks, and returns any other error. A write can go on without its lock,
// because Commit locks and validates every written key.
func (rl *RowLocks) optional(err error) error {
	if errors.Is(err, replica.ErrTooManyLocks) {
		rl.unlocked = true
		return nil
	}
	return err
}

// Unlocked reports whether the transaction has written a key that it tried to lock early but could not.
func (rl *RowLocks) Unlocked() bool { return rl.unlocked }

// lockWritten locks rows that are about to be changed, and reports whether the caller may write them.
// It reports false once the statement is outdated, for example because another transaction has changed
// one of the rows. The statement will restart then, so it only collects the locks.
func (w *table) lockWritten(ctx context.Context, locators *vector.Vector, rows []uint16, s replica.Strength) (ok bool, err error) {
	k := locker{w: w, strength: s, purpose: rowlock.ToWrite}
	var at located
	for i := 0; i < len(rows) && err == nil; i++ {
		if at, err = w.locate(locators.Bytes(int(rows[i])), &at); err == nil {
			err = k.add(ctx, at.list, at.shard, mvcc.Lock, false, at.rowKey)
		}
	}
	if err == nil {
		err = k.flush(ctx)
	}
	return !w.t.outdated, w.t.RowLocks.optional(err)
}

// lockKey locks a key that the transaction removes, because another transaction may want to insert it.
// It does nothing unless the transaction locks early. The keys of a batch share their requests, so the
// lock is certain only after awaitRemovedKeys.
func (w *table) lockKey(ctx context.Context, l *writebuf.Buffer, shard schema.ShardID, index bool, key []byte) error {
	if !w.t.Early {
		return nil
	}
	if w.removedKeys == nil {
		// The purpose makes ON CONFLICT wait until it is known whether the key is free.
		w.removedKeys = &locker{w: w, strength: replica.Update, purpose: rowlock.ToWrite}
	}
	err := w.removedKeys.add(ctx, l, shard, mvcc.Retract, index, key)
	if err != nil {
		w.removedKeys = nil
	}
	return w.t.RowLocks.optional(err)
}

// awaitRemovedKeys takes the locks that lockKey has put off.
func (w *table) awaitRemovedKeys(ctx context.Context) error {
	k := w.removedKeys
	if w.removedKeys = nil; k == nil {
		return nil
	}
	return w.t.RowLocks.optional(k.flush(ctx))
}

// lockInserted locks the primary keys of rows to be inserted, if the transaction locks early. It
// thereby waits for the outcome of other transactions that write those keys. It leaves out the keys
// that this transaction has written before, because that write has locked them.
func (w *table) lockInserted(ctx context.Context, own *keySet, runs []run) error {
	k := locker{w: w, strength: replica.Update}
	// Here the lock of a key is that of its row, which readers may hold for long. A duplicate need not wait for them.
	if w.route.KeyCheck == layout.InRowPlace && w.t.db.knowsLockPurposes() {
		k.beforeWait = func() error { return w.refuseTakenKeys(ctx, own, runs) }
	}
	for _, u := range runs {
		if !w.t.RowLocks.insertsLocked(len(u.rows)) {
			break
		}
		shard, l := u.to.keyShard, u.to.keyList
		for _, row := range u.rows {
			key := w.enc.Key(int(row))
			if own.has(key) {
				continue
			}
			if w.route.KeyCheck == layout.InKeyShard {
				h, err := w.homeOf(ctx, u.to.Place, key)
				if err != nil {
					return err
				}
				shard, l = h.shard.ID, h.list
			}
			if err := k.add(ctx, l, shard, mvcc.Retract, false, key); err != nil {
				return w.t.RowLocks.optional(err)
			}
		}
	}
	return w.t.RowLocks.optional(k.flush(ctx))
}

// refuseTakenKeys waits for the transactions that write the primary keys of some loaded rows. It then returns the
// error for the first of those keys that a committed row has.
func (w *table) refuseTakenKeys(ctx context.Context, own *keySet, runs []run) (err error) {
	var wanted []orderedKey
	for _, u := range runs {
		for _, row := range u.rows {
			if key := w.enc.Key(int(row)); !own.has(key) {
				wanted = append(wanted, orderedKey{located: located{u.to.keyList, u.to.keyShard, key}})
			}
		}
	}
	if _, err := w.watch(ctx, wanted); err != nil {
		return err
	}
	seek, err := w.newKeyProber(ctx)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, seek.Close()) }()
	if seek.Remote() {
		if err := w.probeKeys(ctx, own, &seek, runs); err != nil {
			return err
		}
	}
	for _, u := range runs {
		for _, row := range u.rows {
			key := w.enc.Key(int(row))
			if own.has(key) {
				continue
			}
			if isTaken, err := w.committed(ctx, &seek, u.to, key); err != nil {
				return err
			} else if isTaken {
				return w.taken(int(row))
			}
		}
	}
	return nil
}

// lockEntries is lockInserted for the index entries of a batch that must be checked for uniqueness.
func (w *table) lockEntries(ctx context.Context, runs []run) error {
	k := locker{w: w, strength: replica.Update}
	for i := range w.entries.list {
		e := &w.entries.state[i]
		for _, u := range runs {
			if !w.t.RowLocks.insertsLocked(len(u.rows)) {
				break
			}
			for _, r := range u.rows {
				if !e.todo[r] || !e.judged[r] {
					continue
				}
				h := e.home[r]
				if err := k.add(ctx, h.home, h.first(), mvcc.Retract, true, w.entryKey(i, r)); err != nil {
					return w.t.RowLocks.optional(err)
				}
			}
		}
	}
	return w.t.RowLocks.optional(k.flush(ctx))
}

// insertsLocked reports whether the keys of n more inserts are to be locked early.
func (rl *RowLocks) insertsLocked(n int) bool {
	if !rl.txn.Early || rl.inserted >= earlyInserts {
		return false
	}
	rl.inserted += n
	return true
}

// overtaken handles a conflict with a write that another transaction has committed since the statement
// began, and returns e. Under ReadCommitted with early locks it marks the statement as outdated, so
// that the statement restarts and sees that write.
func (rl *RowLocks) overtaken(e *ConflictError) error {
	t := rl.txn
	t.outdated = t.outdated || t.Early && t.isolation == ReadCommitted
	// ON CONFLICT DO NOTHING is going to skip the key, and must not keep the lock that it has waited for.
	if s := &rl.statement; t.outdated && s.skipsConflicts && rl.mayGiveLocksBack() {
		s.mustRetreat = true
	}
	return e
}

// Outdated reports whether the statement has met a change that was committed after it began. The caller
// must then discard the statement's results, call Restart, and run the statement again.
func (t *Txn) Outdated() bool { return t.outdated }

// Outdate makes the statement Outdated, because it has relied on a deposed leader.
func (t *Txn) Outdate() { t.outdated = true }

// Restart undoes what the current statement has written. Its locks stay, so that it finds
// the same rows unchanged when it runs again; lock_order.go has the exception. Scans must be closed.
func (t *Txn) Restart() error {
	if t.done {
		return ErrDone
	}
	t.broken, t.outdated = nil, false
	t.provisional = nil // nothing is left that it would have to confirm
	t.RowLocks.forgetOwnRows()
	for _, l := range t.buffered.Buffers {
		if err := l.Cut(l.Seen); err != nil && t.broken == nil {
			t.broken = err
		}
	}
	t.recount()
	t.nesting.cut(t.nesting.firstChange)
	t.RowLocks.restart()
	return t.broken
}

// unlockTimeout bounds a request to unlock when the transaction ends. If it is lost, the leader
// finds out within seconds that the transaction is over.
const unlockTimeout = time.Second

// unlock releases the advisory locks and the row locks that were taken from a savepoint's levels on.
func (t *Txn) unlock(level, lockLevel uint32) {
	t.RowLocks.unlockRows(lockLevel)
	if t.advisory != nil {
		t.advisory.release(level)
	}
}

// unlockRows releases the row locks whose level is at least from.
func (rl *RowLocks) unlockRows(from uint32) {
	// Those rows may be among the ones that lose their locks.
	rl.forgetOwnRows()
	var remote []*route.Group
	for _, l := range rl.groups {
		if local := l.group.Local(); local != nil {
			local.Locks().Unlock(rl.txn.id, from)
		} else {
			remote = append(remote, l.group)
		}
	}
	if len(remote) > 0 {
		rl.unlockRemote(remote, from)
	}
}

func (rl *RowLocks) unlockRemote(groups []*route.Group, from uint32) {
	t := rl.txn
	limit := route.RetryFor
	if t.done {
		limit = unlockTimeout
	}
	ctx, cancel := context.WithTimeout(t.db.halted, limit)
	defer cancel()
	errs := route.ForAll(ctx, groups, func(ctx context.Context, i int) error { return groups[i].Unlock(ctx, t.id, from) })
	if err := errors.Join(errs...); err != nil {
		// The request may still arrive, and would then release locks that were taken since.
		t.doomed = fmt.Errorf("%w: failed to release locks: %s", ErrLost, err.Error())
	}
}

// held returns the locks that no commit record will protect. Their leaders have to confirm them after
// the commit has its timestamp. Groups whose only voter is on this node are left out, because their
// term ends only with this process. Advisory locks are included only if the transaction writes rows or,
// withDDL, changes the catalog.
func (rl *RowLocks) held(withDDL bool) (held []replica.HeldLocks, err error) {
	add := func(g *route.Group, term uint64, confirm bool) {
		switch local := g.Local(); {
		case term == 0:
		case local != nil && !local.Holds(term):
			err = errors.Join(ErrLost, replica.ErrLocksLost)
		case confirm && (local == nil || !local.Sole()):
			held = append(held, replica.HeldLocks{Group: g.ID(), Term: term})
		}
	}
	for _, l := range rl.groups {
		add(l.group, l.term, l.unwritten)
	}
	if a := rl.txn.Advisory; a != nil && a.term.Load() != 0 && (withDDL || len(rl.txn.buffered.Buffers) > 0) {
		add(a.group(), a.term.Load(), true)
	}
	return held, err
}
