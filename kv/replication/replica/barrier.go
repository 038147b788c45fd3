package replica

import (
	"context"
	"encoding/binary"

	"go.etcd.io/raft/v3"
	"golang.org/x/sync/errgroup"

	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/storage/rowlock"
	"github.com/dejaq/fasti/meta/schema"
)

// ReadBarrier waits until this group has applied every version with a commit timestamp at or below ts.
// A snapshot of the data store that is taken afterwards shows all of them. ts must come from the
// oracle.
//
// The barrier considers only the transactions that are deciding or prepared here when it looks. All
// later ones commit above ts, as kv/txn/doc_barrier.go proves. It never waits for a prepared
// transaction whose decision has not begun.
func (g *Group) ReadBarrier(ctx context.Context, ts schema.Timestamp) error {
	return g.barrier(ctx, ts, &barrierScope{})
}

// TableBarrier is ReadBarrier for the versions of one storage, or of all for 0. It ignores the
// transactions that write only other tables, so it also passes while their anchors are unavailable.
// whole reports that there were none, and that the barrier therefore holds for all tables.
func (g *Group) TableBarrier(ctx context.Context, ts schema.Timestamp, storage schema.TableID) (whole bool, err error) {
	scope := barrierScope{reads: Reads{Table: storage}}
	err = g.barrier(ctx, ts, &scope)
	return !scope.skipped, err
}

// Settled reports whether ReadBarrier would return at once: nothing is being committed, and no follower
// has to be asked whether this replica still leads.
func (g *Group) Settled(ctx context.Context, ts schema.Timestamp) bool {
	g.m.mu.Lock()
	defer g.m.mu.Unlock()
	l := g.leader
	// The conditions are those of ReadBarrier: this replica serves, ts is not collected, no commit is undecided, and the term
	// is confirmed.
	return l != nil && l.ready && g.h.ctx.Err() == nil && g.serving.Load() == l.term &&
		ts >= g.Horizon() && len(l.deciding) == 0 && len(g.m.preps) == 0 &&
		(g.sole.Load() || l.alive() && (l.isVouchedFor(ctx, ts) || l.witnessed(ctx)))
}

// KeyBarrier is ReadBarrier for the versions of one key, which is given in the form of a write. It does
// not wait for transactions that write only other keys.
func (g *Group) KeyBarrier(ctx context.Context, ts schema.Timestamp, key *mvcc.Write) error {
	return g.barrier(ctx, ts, &barrierScope{key: key})
}

// barrierScope selects the transactions that a barrier waits for. The zero value selects all.
type barrierScope struct {
	// key selects the writers of one key, and reads those of a table.
	key   *mvcc.Write
	reads Reads
	// validating is set for a ValidationBarrier.
	validating bool
	// skipped is set by the barrier if reads has left a transaction out.
	skipped bool
}

// barrier waits for the transactions within a scope that may commit at or below ts.
func (g *Group) barrier(ctx context.Context, ts schema.Timestamp, scope *barrierScope) error {
	if g.Settled(ctx, ts) {
		return nil
	}
	l, err := g.current(ctx)
	if err != nil {
		return err
	}
	storage := scope.reads.Table
	if scope.key != nil {
		storage = scope.key.Shard.Table
	}
	if g.IsCollected(storage, ts) {
		return ErrTooOld
	}
	// A deposed leader would miss the commits of its successor.
	if !l.isVouchedFor(ctx, ts) {
		if err := l.confirm(ctx); err != nil {
			return err
		}
	}
	matters := func(txn TxnID, o *rowlock.Owner) bool {
		selected := scope.reads.Table == 0 || l.mayWrite(txn, o, &scope.reads)
		scope.skipped = scope.skipped || !selected
		return selected
	}
	if key := scope.key; key != nil {
		h := l.locks.Hash(key)
		matters = func(_ TxnID, o *rowlock.Owner) bool { return o == nil || o.Writes(key.Shard, h) }
	}
	g.m.mu.Lock()
	if !l.alive() {
		g.m.mu.Unlock()
		return g.h.closedOr(ErrNotLeader)
	}
	// The set is collected once, so that a stream of new commits cannot starve the reader. A commit that
	// is still queued, or that arrives later, asks the oracle after ts was issued, and so commits above
	// ts.
	var wait []*deciding
	for d := range l.deciding {
		if !d.queued && matters(d.txn, d.locks) {
			wait = append(wait, d)
		}
	}
	g.m.mu.Unlock()
	if err := l.awaitDecided(ctx, wait, ts); err != nil {
		return err
	}
	// The prepare records are read only after that wait. A two-phase commit that has just been decided
	// keeps its record until it is resolved, so it is found here.
	g.m.mu.Lock()
	var preps []*prep
	for txn, p := range g.m.preps {
		// A commit timestamp is above the attempt timestamp, so an attempt at or after ts cannot commit at
		// or below ts.
		if p.attemptTS < ts && matters(txn, l.prepared[txn]) {
			preps = append(preps, p)
		}
	}
	g.m.mu.Unlock()
	if len(preps) == 0 {
		return nil
	}
	// The pushes run concurrently. Each may wait for a log entry, and those entries can share a sync.
	all, ctx := errgroup.WithContext(ctx)
	all.SetLimit(pushes)
	validating := scope.validating // a copy, so that scope stays on the stack
	for _, p := range preps {
		all.Go(func() error {
			if validating || p.isScheduled || ts == mvcc.MaxTimestamp {
				return l.push(ctx, p, ts, validating)
			}
			return l.pushShared(ctx, p, ts)
		})
	}
	return all.Wait()
}

// sharedPush lets the readers of a group share their pushes of one prepared transaction. Otherwise each
// of n readers would call the anchors of n writers. The group's mutex guards it.
type sharedPush struct {
	// wanted is the highest timestamp of a reader so far, and done the highest for which a push has succeeded.
	wanted, done schema.Timestamp
	// ended is closed when the push that is on its way ends. It is nil if there is none.
	ended chan struct{}
}

// pushShared is push for a timestamp from the oracle. One push serves all readers that have arrived before it
// begins, because the oracle had given their timestamps by then.
func (l *leader) pushShared(ctx context.Context, p *prep, ts schema.Timestamp) (err error) {
	mu := &l.g.m.mu
	mu.Lock()
	defer mu.Unlock()
	s := l.sharedPushes[p.txn]
	if s == nil {
		if s = new(sharedPush); l.prepared[p.txn] != nil { // otherwise nothing would remove the entry
			l.sharedPushes[p.txn] = s
		}
	}
	s.wanted = max(s.wanted, ts)
	// A running push may have asked the anchor before ts was issued. Its answer does not cover this
	// reader then, because the transaction may have committed below ts since. So the loop checks s.done
	// again.
	for err == nil && s.done < ts {
		if ended := s.ended; ended != nil {
			mu.Unlock()
			err = l.waitFor(ctx, ended)
			mu.Lock()
			continue
		}
		upTo := s.wanted
		s.ended = make(chan struct{})
		mu.Unlock()
		err = l.push(ctx, p, upTo, false)
		mu.Lock()
		if close(s.ended); err == nil {
			s.done = upTo
		}
		s.ended = nil
	}
	return err
}

// pushes bounds the number of prepared transactions that a barrier pushes concurrently.
const pushes = 64

// awaitDecided waits until none of the transactions in wait can still commit at or below ts. It may
// also wait for one whose timestamp is not recorded yet, because the oracle may already have issued a
// timestamp below ts to it.
func (l *leader) awaitDecided(ctx context.Context, wait []*deciding, ts schema.Timestamp) error {
	for len(wait) > 0 {
		l.g.m.mu.Lock()
		left := wait[:0]
		for _, d := range wait {
			// A commit without a timestamp will get one above d.above, which may still be at or below ts.
			if _, ok := l.deciding[d]; ok && (d.ts == 0 && d.above < ts || d.ts != 0 && d.ts <= ts) {
				left = append(left, d)
			}
		}
		changed, alive := l.nextChange(), l.alive()
		l.g.m.mu.Unlock()
		if !alive { // the wait has ended with the term, but the next leader may still commit those entries
			return l.g.h.closedOr(ErrNotLeader)
		}
		if wait = left; len(wait) == 0 {
			return nil
		}
		if err := l.waitFor(ctx, changed); err != nil {
			return err
		}
	}
	return nil
}

// confirm returns nil once it is certain that no later leader had taken over before the call. A sole
// voter knows that at once. Any other leader needs an answer from its followers.
func (l *leader) confirm(ctx context.Context) error {
	g := l.g
	// The cheap ways come first. Raft's ReadIndex below always works, but wakes all followers.
	if g.sole.Load() && g.serving.Load() == l.term || l.witnessed(ctx) || l.askWitness(ctx) {
		return nil
	}
	id := g.h.proposals.Add(1)
	ch := make(chan struct{})
	g.driver.reads.Store(id, ch)
	defer g.driver.reads.Delete(id)
	g.driver.post(func(in *letters) { in.reads = append(in.reads, id) })
	if err := l.waitFor(ctx, ch); err != nil {
		return err
	}
	select {
	case <-l.lost: // raft has answered for a later term, or for another leader
		return g.h.closedOr(ErrNotLeader)
	default:
		return nil
	}
}

// refuse returns err, the refusal of a request, after confirming that this replica still leads. If it
// cannot confirm that, it returns that failure instead. A deposed leader must not refuse, because an
// earlier attempt of the transaction, whose answer was lost, may have succeeded at the new leader.
// refuse returns nil at once if err is nil.
func (l *leader) refuse(ctx context.Context, err error) error {
	if err == nil {
		return nil
	}
	if e := l.confirm(ctx); e != nil {
		return e
	}
	return err
}

// confirmed passes Raft's answer to a ReadIndex request to the call of confirm that waits for it.
func (d *driver) confirmed(r raft.ReadState) {
	if len(r.RequestCtx) == 8 {
		if ch, ok := d.reads.LoadAndDelete(binary.LittleEndian.Uint64(r.RequestCtx)); ok {
			close(ch.(chan struct{}))
		}
	}
}
