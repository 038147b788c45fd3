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

// ReadBarrier returns when every version of this group with a commit timestamp at
// or below ts is applied: a snapshot of the data store taken afterwards shows all
// of them. ts must come from the oracle.
//
// What is neither deciding nor prepared here when it looks commits above ts (the
// proof is in kv/txn/doc_barrier.go). It never waits for a transaction that nobody has
// decided.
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

// KeyBarrier is ReadBarrier for the versions of one key, which key names as a write of it
// would. It does not wait for transactions that write others.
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
	// The PREPs of what was just decided are here too.
	g.m.mu.Lock()
	var preps []*prep
	for txn, p := range g.m.preps {
		// The oracle had given out the timestamp of the attempt before it gave out that of the commit.
		if p.attemptTS < ts && matters(txn, l.prepared[txn]) {
			preps = append(preps, p)
		}
	}
	g.m.mu.Unlock()
	if len(preps) == 0 {
		return nil
	}
	// All at once: each may wait for an entry of the log, and those share its syncs.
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

// sharedPush lets the readers of a group share their questions about one PREP. In a crowd, each of n readers would
// otherwise call the anchors of n writers. The group's mutex guards it.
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
		if s = new(sharedPush); l.prepared[p.txn] != nil { // or nothing would remove it
			l.sharedPushes[p.txn] = s
		}
	}
	s.wanted = max(s.wanted, ts)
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

// pushes bounds how many transactions a barrier asks for at once.
const pushes = 64

// awaitDecided waits until none of the deciding can still commit at or below ts. One
// without a timestamp may have been given one below ts that it has not noted yet.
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
		if !alive { // what was deciding has ended with the term, and the next leader may commit it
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

// confirm returns when it is sure that no other leader had begun before the call. A
// replica that alone has a vote is sure at once; others ask their followers.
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

// refuse returns the refusal of a request, nil for none, if this replica still led when it
// refused: else an earlier attempt of the same transaction, whose answer was lost, may have
// succeeded at the new leader.
func (l *leader) refuse(ctx context.Context, err error) error {
	if err == nil {
		return nil
	}
	if e := l.confirm(ctx); e != nil {
		return e
	}
	return err
}

// confirmed hears raft's answer to confirm.
func (d *driver) confirmed(r raft.ReadState) {
	if len(r.RequestCtx) == 8 {
		if ch, ok := d.reads.LoadAndDelete(binary.LittleEndian.Uint64(r.RequestCtx)); ok {
			close(ch.(chan struct{}))
		}
	}
}
