package txn

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/manager"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/txn/tablelock"
	"github.com/dejaq/fasti/meta/live"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/tick"
)

// This file makes table locks work across nodes. Modes up to RowExclusive do not conflict with each
// other, so they stay in each node's memory and cost a writer nothing. For a stronger mode a
// transaction stores a claim in etcd. Every coordinator takes the lock in its own table on behalf
// of each claim, in the order of their revisions. The transaction has the lock once all have.

const (
	methodAwaitClaim = "table.await-claim"
	// claimsEvery is how often, at most, a node applies changed claims when no statement has done so.
	// Without any change it looks after its claims every claimsRetry.
	claimsEvery, claimsRetry = 20 * time.Millisecond, 500 * time.Millisecond
	// claimPoll is the longest that one call waits for a claim to be granted.
	claimPoll = 250 * time.Millisecond
	// claimSilence is how long a living coordinator may fail to answer before the lock fails. It is
	// longer than a lease, so a node that has died is waited out.
	claimSilence = live.LeaseTTL + 5*time.Second
	// claimPatience bounds how long one call waits for a node that does not answer.
	claimPatience = 5 * time.Second
	// claimDeletions bounds the claims that a transaction deletes concurrently.
	claimDeletions = 16
	// claimYield is how long a claim is withdrawn to let a transaction pass that it would deadlock with.
	claimYield = 100 * time.Millisecond
)

// claims is a DB's record of the cluster-wide table locks that its own transactions want.
type claims struct {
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
	// limit bounds the wait for other transactions. 0 means no limit, and a negative value means no wait.
	limit time.Duration
	// expired is returned when the limit has passed.
	expired error
}

// lockEverywhere takes the lock of a storage against the transactions of all nodes.
func (db *DB) lockEverywhere(ctx context.Context, o *tablelock.Holder, storage schema.TableID, m tablelock.Mode, level uint32, wait lockWait) error {
	// Other nodes need not hear of a weak lock, of one that they have granted already, or of a table that they cannot see.
	if m <= tablelock.RowExclusive || o.Has(storage, m) || !db.isPublic(storage) {
		return db.lockHere(ctx, o, storage, m, level, wait)
	}
	return db.lockByClaim(ctx, o, storage, m, level, wait)
}

// lockByClaim is lockEverywhere for a lock that other nodes have to grant.
func (db *DB) lockByClaim(ctx context.Context, o *tablelock.Holder, storage schema.TableID, m tablelock.Mode, level uint32, wait lockWait) error {
	for {
		var err error
		number := db.claims.begin(&db.peers.shared)
		if number != 0 {
			err = db.awaitClaim(ctx, live.Lock{
				LockID: live.LockID{Coordinator: db.self(), Number: number}, Storage: storage, Mode: uint8(m),
				Session: uint64(o.Session), Txn: o.Txn,
			}, wait, cmp.Or(o.DeadlockTimeout, tablelock.DeadlockAfter))
			wait := lockWait{-1, wait.expired} // the granted claim keeps everybody else away
			if err == nil {
				err = db.lockHere(ctx, o, storage, m, level, wait)
			}
		} else {
			err = db.lockHere(ctx, o, storage, m, level, wait)
		}
		if err == nil {
			o.SetClusterWide(number)
			return nil
		}
		db.endClaim(number)
		if !errors.Is(err, errYield) {
			return err
		}
		if err := tick.Sleep(ctx, claimYield); err != nil {
			return err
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
func (db *DB) lockHere(ctx context.Context, o *tablelock.Holder, storage schema.TableID, m tablelock.Mode, level uint32, wait lockWait) error {
	if wait.limit > 0 {
		if db.tables.LockIfFree(o, storage, m, level) { // the timer costs more than the lock
			return nil
		}
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, wait.limit, wait.expired)
		defer cancel()
	}
	return db.tables.Lock(ctx, o, storage, m, level, wait.limit >= 0)
}

// unlockTables releases the table locks of o that wanted selects.
func (db *DB) unlockTables(o *tablelock.Holder, wanted func(tablelock.Held) bool) {
	if !o.HasAny() {
		return
	}
	var claims []uint64
	db.tables.ReleaseIf(o, func(h tablelock.Held) bool {
		is := wanted(h)
		if is && h.ClusterWide {
			claims = append(claims, h.Claim)
		}
		return is
	})
	if len(claims) == 0 {
		return
	}
	// Hundreds of deletions at once would time out together, and make etcd seem unreachable.
	var all errgroup.Group
	all.SetLimit(claimDeletions)
	began := time.Now()
	for _, number := range claims {
		if time.Since(began) > claimSilence {
			db.claims.end(number) // tendClaims deletes it later
			continue
		}
		all.Go(func() error { db.endClaim(number); return nil })
	}
	_ = all.Wait()
}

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
// that starts later applies the claim before it takes clients. The first search for a deadlock comes
// when the claim has been blocked for searchAt.
func (db *DB) awaitClaim(ctx context.Context, l live.Lock, wait lockWait, searchAt time.Duration) error {
	p := db.opts.Peers
	rev, err := p.Registry.PutLock(ctx, l)
	if err == nil {
		_, err = db.awaitViews(ctx, rev)
	}
	if err != nil {
		return err
	}
	pending := slices.Clone(p.Registry.View().Coordinators())
	var blockedFor time.Duration
	var waitBegan time.Time
	defer func() { db.opts.TableWaits.End(waitBegan) }()
	for answered := time.Now(); ; {
		poll := min(claimPoll, searchAt-blockedFor)
		if wait.limit != 0 {
			poll = max(0, min(poll, wait.limit-blockedFor))
		}
		var blocked bool
		var silent schema.NodeID
		// An overloaded node may need longer than a second for every answer.
		patience := min(time.Second+time.Since(answered)/2, claimPatience)
		pending, blocked, silent = db.pollClaim(ctx, pending, l.LockID, rev, poll, patience)
		if silent == 0 {
			answered = time.Now()
		}
		if blocked {
			blockedFor += poll
			if waitBegan.IsZero() && poll > 0 {
				waitBegan = db.opts.TableWaits.Begin().Add(-poll) // the poll was the start of the wait
			}
		}
		switch {
		case len(pending) == 0:
			return nil
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case time.Since(answered) > claimSilence:
			return fmt.Errorf("%w: node %d does not answer, so the table cannot be locked", ErrNoGroup, silent)
		// Only the time behind another transaction counts toward lock_timeout, and not the time that nodes take to answer.
		case blocked && wait.limit != 0 && blockedFor >= wait.limit:
			return wait.expired
		case blockedFor >= searchAt:
			searchAt = blockedFor + tablelock.DeadlockAfter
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
func (db *DB) pollClaim(ctx context.Context, asked []live.Coordinator, id live.LockID, rev int64, poll, patience time.Duration) (pending []live.Coordinator, blocked bool, silent schema.NodeID) {
	ctx, cancel := context.WithTimeout(ctx, poll+patience)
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
	c := db.tables.Claim(id)
	if c == nil {
		return nil, errors.New("txn: the table lock is not known on this node")
	}
	select {
	case <-c.Granted():
	case <-time.After(poll):
	case <-ctx.Done():
	}
	var w wire.Writer
	select {
	case <-c.Granted():
		// The holder may remove shards, so no state of theirs may still be on its way from here.
		if c.Mode().AllowsChange() {
			db.states.forget(c.Storage())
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
	db.tables.ApplyClaims(v, func(storage schema.TableID) {
		if db.opts.Table(storage) == nil {
			db.Leaders.Gone.Add(storage)
		}
	})
}

// waitEdges returns all waits on this node, for rows and for tables.
func (db *DB) waitEdges() (edges []manager.Edge) {
	for _, e := range db.opts.Host.WaitEdges() {
		edges = append(edges, manager.Edge{WaitEdge: e})
	}
	for _, w := range db.tables.Waits() {
		edges = append(edges, manager.Edge{
			WaitEdge: replica.WaitEdge{Waiter: w.Waiter, Blocker: w.Blocker}, For: w.WaiterRev, Behind: w.BlockerRev,
		})
	}
	return edges
}

// clusterDeadlock returns a *replica.DeadlockError if the manager finds that a session is part of a
// cycle of waits and has to give up.
func (db *DB) clusterDeadlock(ctx context.Context, s replica.SessionID) error {
	_, err := db.opts.Peers.Manager.Deadlock(ctx, s)
	return err
}

// Blockers returns, for each session that waits, the sessions that hold its lock or are ahead of it in the queue.
// They are in no order, and may repeat.
func (db *DB) Blockers(ctx context.Context) map[replica.SessionID][]replica.SessionID {
	if !db.shared() {
		return db.tables.Blockers()
	}
	all := map[replica.SessionID][]replica.SessionID{}
	for _, e := range db.opts.Peers.Manager.Waits(ctx) {
		all[e.Waiter] = append(all[e.Waiter], e.Blocker)
	}
	return all
}
