package txn

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dejaq/fasti/kv/manager"
	"github.com/dejaq/fasti/kv/replica"
	"github.com/dejaq/fasti/kv/wire"
	"github.com/dejaq/fasti/meta/live"
	"github.com/dejaq/fasti/meta/schema"
)

// This file makes table locks work across nodes. Modes up to RowExclusive do not conflict with each
// other, so they stay in each node's memory and cost a writer nothing. For a stronger mode a
// transaction stores a claim in etcd. Every coordinator takes the lock in its own table on behalf
// of each claim, in the order of their revisions. The transaction has the lock once all have.

const (
	methodAwaitClaim = "table.await-claim"
	// claimsEvery is how often a node applies changed claims when no statement has done so.
	claimsEvery = 20 * time.Millisecond
	// claimPoll is the longest that one call waits for a claim to be granted.
	claimPoll = 250 * time.Millisecond
	// claimSilence is how long a living coordinator may fail to answer before the lock fails. It is
	// longer than a lease, so a node that has died is waited out.
	claimSilence = live.LeaseTTL + 5*time.Second
	// claimYield is how long a claim is withdrawn to let a transaction pass that it would deadlock with.
	claimYield = 100 * time.Millisecond
)

// claim is another transaction's, or this node's own, cluster-wide lock in this node's lock table.
type claim struct {
	holder
	id      live.LockID
	storage schema.TableID
	// granted is closed when this node has granted the lock.
	granted   chan struct{}
	isGranted bool
}

// claims is a DB's record of cluster-wide table locks.
type claims struct {
	// applied is the revision of the registry that the lock table reflects.
	applied atomic.Int64
	all     map[live.LockID]*claim // guarded by tableLocks.mu

	mu     sync.Mutex
	last   uint64
	wanted map[uint64]bool // numbers of this coordinator's claims that should exist
	// private counts strong locks that were taken without a claim, while the node was alone.
	private int
}

// begin returns the number of a new claim, or 0 if the lock counts as private instead.
func (c *claims) begin(shared *atomic.Bool) uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !shared.Load() {
		c.private++
		return 0
	}
	if c.wanted == nil {
		c.wanted = map[uint64]bool{}
	}
	c.last++
	c.wanted[c.last] = true
	return c.last
}

func (c *claims) end(number uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if number == 0 {
		c.private--
	}
	delete(c.wanted, number)
}

// stopPrivate sets shared, and reports whether all private locks have been released.
func (c *claims) stopPrivate(shared *atomic.Bool) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	shared.Store(true)
	return c.private == 0
}

func (c *claims) isWanted(number uint64) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.wanted[number]
}

// lockWait says how long a lock is waited for.
type lockWait struct {
	// limit bounds the time behind other transactions: 0 is for ever, and below 0 not at all.
	limit time.Duration
	// expired is returned when the limit has passed.
	expired error
}

// lockEverywhere takes the lock of a storage against the transactions of all nodes.
func (db *DB) lockEverywhere(ctx context.Context, o *holder, storage schema.TableID, m TableMode, level uint32, wait lockWait) error {
	if m <= RowExclusive || o.has(storage, m) || !db.isPublic(storage) {
		return db.lockHere(ctx, o, storage, m, level, wait)
	}
	for {
		var err error
		number := db.claims.begin(&db.peers.shared)
		if number != 0 {
			err = db.awaitClaim(ctx, live.Lock{
				LockID: live.LockID{Coordinator: db.self(), Number: number}, Storage: storage, Mode: uint8(m),
				Session: uint64(o.session), Txn: o.txn,
			}, wait)
			wait := lockWait{-1, wait.expired} // the granted claim keeps everybody else away
			if err == nil {
				err = db.lockHere(ctx, o, storage, m, level, wait)
			}
		} else {
			err = db.lockHere(ctx, o, storage, m, level, wait)
		}
		if err == nil {
			held := &o.held[len(o.held)-1]
			held.strong, held.claim = true, number
			return nil
		}
		db.endClaim(number)
		if !errors.Is(err, errYield) {
			return err
		}
		select {
		case <-time.After(claimYield):
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// isPublic reports whether other nodes can use a storage. They cannot use a temporary table, or one
// that has not been committed.
func (db *DB) isPublic(storage schema.TableID) bool {
	t := db.opts.Table(storage)
	return t != nil && t.Temporary == 0
}

// lockHere takes the lock of a storage against the transactions of this node, and against claims.
func (db *DB) lockHere(ctx context.Context, o *holder, storage schema.TableID, m TableMode, level uint32, wait lockWait) error {
	if wait.limit > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, wait.limit, wait.expired)
		defer cancel()
	}
	return db.tables.lock(ctx, o, storage, m, level, wait.limit >= 0)
}

// unlockTables releases the table locks of o that wanted selects.
func (db *DB) unlockTables(o *holder, wanted func(heldTable) bool) {
	if len(o.held) == 0 {
		return
	}
	var claims []uint64
	db.tables.releaseIf(o, func(h heldTable) bool {
		is := wanted(h)
		if is && h.strong {
			claims = append(claims, h.claim)
		}
		return is
	})
	var all sync.WaitGroup
	for _, number := range claims {
		all.Go(func() { db.endClaim(number) })
	}
	all.Wait()
}

func anyTable(heldTable) bool { return true }

// endClaim deletes a claim. If that fails, tendClaims tries again.
func (db *DB) endClaim(number uint64) {
	if db.claims.end(number); number == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(db.halted, time.Second)
	defer cancel()
	if rev, err := db.opts.Peers.Registry.DeleteLock(ctx, live.LockID{Coordinator: db.self(), Number: number}); err == nil {
		_ = db.announce(ctx, rev) // so that the client's next statement finds the table free on any node
	}
}

var errYield = errors.New("txn: the claim must let another transaction pass")

// awaitClaim stores a claim and waits until every living coordinator has granted it. A coordinator
// that starts later applies the claim before it takes clients.
func (db *DB) awaitClaim(ctx context.Context, l live.Lock, wait lockWait) error {
	p := db.opts.Peers
	rev, err := p.Registry.PutLock(ctx, l)
	if err == nil {
		_, err = db.awaitViews(ctx, rev)
	}
	if err != nil {
		return err
	}
	pending := slices.Clone(p.Registry.View().Coordinators())
	var blockedFor, checkedAt time.Duration
	for answered := time.Now(); ; {
		poll := claimPoll
		if wait.limit != 0 {
			poll = max(0, min(poll, wait.limit-blockedFor))
		}
		var blocked bool
		var silent schema.NodeID
		pending, blocked, silent = db.pollClaim(ctx, pending, l.LockID, rev, poll)
		if silent == 0 {
			answered = time.Now()
		}
		if blocked {
			blockedFor += poll
		}
		switch {
		case len(pending) == 0:
			return nil
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case time.Since(answered) > claimSilence:
			return fmt.Errorf("%w: node %d does not answer, so the table cannot be locked", ErrNoGroup, silent)
		case blocked && wait.limit != 0 && blockedFor >= wait.limit:
			return wait.expired
		case blockedFor-checkedAt >= deadlockAfter:
			checkedAt = blockedFor
			if yield, err := p.Manager.Deadlock(ctx, replica.SessionID(l.Session)); yield {
				return errYield
			} else if err != nil {
				return err
			}
		case !blocked:
			time.Sleep(claimsEvery) // an unreachable node answers at once
		}
	}
}

// pollClaim asks coordinators about a claim, and returns those that live and have not granted it.
func (db *DB) pollClaim(ctx context.Context, asked []live.Coordinator, id live.LockID, rev int64, poll time.Duration) (pending []live.Coordinator, blocked bool, silent schema.NodeID) {
	ctx, cancel := context.WithTimeout(ctx, poll+time.Second)
	defer cancel()
	var request wire.Writer
	request.Uint(uint64(id.Node))
	request.Uint(id.Epoch)
	request.Uint(id.Number)
	request.Int(rev)
	request.Int(int64(poll))
	var mu sync.Mutex
	var all sync.WaitGroup
	for _, c := range asked {
		all.Go(func() {
			response, err := db.Network().Call(ctx, c.Node, methodAwaitClaim, request.B)
			granted := wire.NewReader(response).Bool()
			mu.Lock()
			defer mu.Unlock()
			switch {
			case granted, db.opts.Peers.Registry.View().Dead(c):
				return
			case err != nil:
				silent = c.Node
			default:
				blocked = true
			}
			pending = append(pending, c)
		})
	}
	all.Wait()
	// Going on without a dead coordinator is acting on its death, which has to be announced first.
	if len(pending) == 0 && db.announce(ctx, db.opts.Peers.Registry.View().ChangedRev()) != nil {
		return asked, false, asked[0].Node
	}
	return pending, blocked, silent
}

func (db *DB) serveAwaitClaim(ctx context.Context, request []byte) ([]byte, error) {
	r := wire.NewReader(request)
	id := live.LockID{Coordinator: live.Coordinator{Node: schema.NodeID(r.UintMax(math.MaxUint16)), Epoch: r.Uint()}, Number: r.Uint()}
	rev, poll := r.Int(), time.Duration(r.Int())
	if err := r.Done(); err != nil {
		return nil, err
	}
	if _, err := db.awaitViews(ctx, rev); err != nil {
		return nil, err
	}
	db.tables.mu.Lock()
	c := db.claims.all[id]
	db.tables.mu.Unlock()
	if c == nil {
		return nil, errors.New("txn: the table lock is not known on this node")
	}
	select {
	case <-c.granted:
	case <-time.After(poll):
	case <-ctx.Done():
	}
	var w wire.Writer
	select {
	case <-c.granted:
		// The holder may remove shards, so no state of theirs may still be on its way from here.
		if c.mode == AccessExclusive {
			db.states.forget(c.storage)
		}
		w.Bool(true)
	default:
		w.Bool(false)
	}
	return w.B, nil
}

// tendClaims applies the registry's claims, and deletes those of this coordinator that outlived
// their transaction because a write to etcd was lost or late.
func (db *DB) tendClaims(ctx context.Context) {
	registry := db.opts.Peers.Registry
	v := registry.View()
	_, _ = db.awaitViews(ctx, v.ChangedRev()) // the next call tries again
	for _, l := range v.Locks() {
		if l.Coordinator == db.self() && !db.claims.isWanted(l.Number) {
			_, _ = registry.DeleteLock(ctx, l.LockID)
		}
	}
}

// applyClaims makes the lock table reflect a view of the registry. The catalog must have reached
// the view's last change.
func (db *DB) applyClaims(v *live.View) {
	l := &db.tables
	l.mu.Lock()
	defer l.mu.Unlock()
	if v.ChangedRev() <= db.claims.applied.Load() {
		return
	}
	current := make(map[live.LockID]*claim, len(v.Locks()))
	for _, lock := range v.Locks() {
		c := db.claims.all[lock.LockID]
		if c == nil {
			c = &claim{id: lock.LockID, storage: lock.Storage, granted: make(chan struct{})}
			c.holder = holder{session: replica.SessionID(lock.Session), txn: lock.Txn, mode: min(TableMode(lock.Mode), AccessExclusive), claimRev: lock.Rev}
			l.addClaim(c)
		}
		current[c.id] = c
	}
	for id, c := range db.claims.all {
		if current[id] != nil {
			continue
		}
		if db.opts.Table(c.storage) == nil {
			db.gone.note(c.storage)
		}
		l.removeClaim(c)
	}
	db.claims.all = current
	db.claims.applied.Store(v.ChangedRev())
}

// addClaim queues a claim behind all earlier ones; mu is held.
func (l *tableLocks) addClaim(c *claim) {
	t := l.lockOf(c.storage)
	t.claims = append(t.claims, c)
	t.waiting[c.mode]++
	t.grantClaims()
}

// removeClaim releases or withdraws a claim; mu is held.
func (l *tableLocks) removeClaim(c *claim) {
	t := l.m[c.storage]
	t.claims = slices.DeleteFunc(t.claims, func(x *claim) bool { return x == c })
	if !c.isGranted {
		t.waiting[c.mode]--
	} else if c.mode == AccessExclusive {
		l.changed.note(c.storage)
	}
	t.holders = slices.DeleteFunc(t.holders, func(h tableHolder) bool { return h.holder == &c.holder })
	l.wake(c.storage, t)
}

// claimBlockers returns what keeps the claim at position i from being granted. Earlier claims count
// even while they wait, so that all nodes grant conflicting claims in the same order.
func (t *tableLock) claimBlockers(i int) []*holder {
	c := t.claims[i]
	list := t.blockers(&c.holder, c.mode)
	for _, earlier := range t.claims[:i] {
		if !earlier.isGranted && earlier.txn != c.txn && c.mode.conflicts(earlier.mode) {
			list = append(list, &earlier.holder)
		}
	}
	return list
}

func (t *tableLock) grantClaims() {
	for i, c := range t.claims {
		if !c.isGranted && len(t.claimBlockers(i)) == 0 {
			t.waiting[c.mode]--
			t.holders = append(t.holders, tableHolder{&c.holder, c.mode})
			c.isGranted = true
			close(c.granted)
		}
	}
}

// waitEdges returns all waits on this node, for rows and for tables.
func (db *DB) waitEdges() (edges []manager.Edge) {
	for _, e := range db.opts.Host.WaitEdges() {
		edges = append(edges, manager.Edge{WaitEdge: e})
	}
	add := func(waiter *holder, blockers []*holder) {
		for _, b := range blockers {
			edges = append(edges, manager.Edge{
				WaitEdge: replica.WaitEdge{Waiter: waiter.session, Blocker: b.session}, For: waiter.claimRev, Behind: b.claimRev,
			})
		}
	}
	l := &db.tables
	l.mu.Lock()
	defer l.mu.Unlock()
	for o := range l.waiters {
		if t := l.m[o.waits]; t != nil {
			add(o, t.blockers(o, o.mode))
		}
	}
	for _, t := range l.m {
		for i, c := range t.claims {
			if !c.isGranted {
				add(&c.holder, t.claimBlockers(i))
			}
		}
	}
	return edges
}

// tableDeadlock returns a *replica.DeadlockError if a waiter for a table is part of a cycle and
// has to give up. The caller holds the lock table's mu, which may be released meanwhile.
func (db *DB) tableDeadlock(ctx context.Context, o *holder) error {
	if !db.shared() {
		return db.tables.localDeadlock(o)
	}
	db.tables.mu.Unlock()
	defer db.tables.mu.Lock()
	_, err := db.opts.Peers.Manager.Deadlock(ctx, o.session)
	return err
}

// Blockers returns the sessions that hold a lock that s waits for, or are ahead of s in the queue
// for it, in ascending order. It returns none if s does not wait.
func (db *DB) Blockers(ctx context.Context, s replica.SessionID) (list []replica.SessionID) {
	if db.shared() {
		for _, e := range db.opts.Peers.Manager.Waits(ctx) {
			if e.Waiter == s {
				list = append(list, e.Blocker)
			}
		}
	} else {
		db.tables.mu.Lock()
		list = db.tables.waits()[s]
		db.tables.mu.Unlock()
	}
	slices.Sort(list)
	return slices.Compact(list)
}
