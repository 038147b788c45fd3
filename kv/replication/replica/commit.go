package replica

import (
	"context"
	"encoding/binary"
	"fmt"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/dejaq/fasti/kv/base/background"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/meta/schema"
)

const (
	// commitsPerEntry and MaxInline bound the transactions of one entry.
	commitsPerEntry = 256
	// commitEntries bounds the commit entries of a group that are not applied yet. The slower the disk
	// is, the more transactions therefore share an entry.
	commitEntries = 4
	// gatherSet is the size of the largest write set that waits to share an entry, a few hundred rows.
	// The versions of an entry are stored in key order, which saves most of the search for each key.
	gatherSet = 32 << 10
)

// Committer commits the transactions of a group, in one phase (this file) or in two (twophase.go), and finishes
// those that their coordinators have abandoned (sweep.go). It also bounds the proposals in flight (propose.go).
// It outlives the terms; what it knows of a transaction in one term is in the type leader.
type Committer struct {
	g *Group
	// budget bounds the proposals in flight, in bytes, and bulkBudget the large ones among them.
	budget, bulkBudget *semaphore.Weighted

	wakeup     chan struct{} // of capacity 1
	committing chan struct{} // holds a token while a goroutine turns commits into an entry

	// The group's mutex guards the remaining fields.
	waiting  []*commitRequest // the commits that have no entry yet
	inflight int              // commit entries not applied yet
	delay    commitDelay
}

// Committer returns the part of the group that commits transactions.
func (g *Group) Committer() *Committer { return &g.committer }

func (cm *Committer) init(g *Group) {
	cm.g = g
	cm.budget, cm.bulkBudget = semaphore.NewWeighted(budgetBytes), semaphore.NewWeighted(bulkBudgetBytes)
	cm.wakeup, cm.committing = make(chan struct{}, 1), make(chan struct{}, 1)
}

// commitRequest is a transaction that waits for the group's committer.
type commitRequest struct {
	l     *leader
	w     *Write
	basis *Basis
	a     *admitted
	d     *deciding
	leave func()
	done  chan commitResult // of capacity 1

	references [][]byte
	oracleTerm uint64

	began time.Time
	// held is the time.Duration for which commitDelay has kept the request of a sole voter.
	held atomic.Int64
}

// Commit commits a transaction whose writes are all in this group, and returns its commit timestamp. A
// repeated request returns the same timestamp. After an error that wraps ErrUnknown or ErrExpired, the
// transaction may have committed. After any other error it has not, and its staged chunks stay until
// Resolve aborts it.
//
// Commit follows the steps of docs/commit-protocol.md. It locks the keys, validates the writes, and
// marks the transaction as deciding. Only then does the committer take a timestamp and propose a log
// entry, for all waiting transactions together.
func (cm *Committer) Commit(ctx context.Context, r CommitRequest) (schema.Timestamp, error) {
	g := cm.g
	if len(r.WriteSet) > MaxInline || len(r.References) > MaxReferences {
		return 0, ErrTooLarge
	}
	l, err := g.current(ctx)
	if err != nil {
		return 0, err
	}
	// A repeated request waits for the first one, and then finds its outcome.
	leave, err := l.enter(ctx, r.Txn)
	if err != nil {
		return 0, err
	}
	o, err, known := cm.fate(r.Txn, r.AttemptTS, false)
	if known {
		cm.leave(leave)
		return o.TS, err
	}
	g.h.preloadReferences(r.References)
	a, err := l.admit(ctx, &r.Write)
	if err != nil {
		cm.leave(leave)
		// A deposed leader must not refuse: an earlier attempt may have succeeded at its successor.
		return 0, l.refuse(ctx, err)
	}
	defer a.releaseBudget()
	c := &commitRequest{
		l: l, w: &r.Write, basis: r.Basis, references: r.References, oracleTerm: r.OracleTerm, a: a, began: time.Now(),
		d: &deciding{txn: r.Txn, locks: a.o, queued: true}, leave: leave, done: make(chan commitResult, 1),
	}
	if r.isSmall() {
		// A wait behind short statements is no sign that long work should give way.
		defer func() { g.noteSmallCommit(c.began.Add(time.Duration(c.held.Load()))) }()
	}
	g.m.mu.Lock()
	// The term may have ended during the wait for the locks, and they are lost with it.
	if !l.alive() {
		leave()
		g.m.mu.Unlock()
		return 0, g.h.closedOr(ErrNotLeader)
	}
	// Readers must be able to find the transaction before it has a timestamp. Otherwise one with a
	// later timestamp could pass the barrier and miss the commit.
	l.deciding[c.d] = struct{}{}
	cm.waiting = append(cm.waiting, c)
	due, alone := cm.commitsDue(), g.sole.Load() && len(l.deciding) == 1 && r.isSmall()
	g.m.mu.Unlock()
	if due {
		cm.driveCommits(ctx, alone)
	}
	if len(c.done) > 0 { // a known outcome counts, even if ctx has ended during the sync
		res := <-c.done
		return res.ts, res.err
	}
	select {
	case res := <-c.done:
		return res.ts, res.err
		// The request stays queued or in the log, so it may still commit.
	case <-ctx.Done():
		return 0, fmt.Errorf("%w: %w", ErrUnknown, ctx.Err())
	}
}

// fate looks up a transaction's outcome in the replicated state. two selects the floor of two-phase
// records. The last result is true if the outcome or the error is the answer to the request.
func (cm *Committer) fate(txn TxnID, attempt schema.Timestamp, two bool) (Outcome, error, bool) {
	g := cm.g
	g.m.mu.Lock()
	defer g.m.mu.Unlock()
	floor := g.m.floorOne
	if two {
		floor = g.m.floorTwo
	}
	return g.m.fate(txn, attempt, floor)
}

// leave calls a function that ends a request, under the group's mutex.
func (cm *Committer) leave(leave func()) {
	cm.g.m.mu.Lock()
	defer cm.g.m.mu.Unlock()
	leave()
}

// commitsDue reports whether an entry should be proposed now for the waiting commits; mu is held. When
// there are many small commits, they wait for the entry in flight. They would wait for its sync anyway,
// and one entry for all costs less than one for each.
func (cm *Committer) commitsDue() bool {
	n := len(cm.waiting)
	if n == 0 || cm.inflight == commitEntries {
		return false
	}
	last := cm.waiting[n-1]
	// A large write set gains nothing from sharing an entry, so it ends the delay.
	if cm.delay.holds(n) && len(last.w.WriteSet) <= gatherSet && last.w.Staged == 0 {
		return false
	}
	gather := len(last.l.deciding) >= commitEntries && len(last.w.WriteSet) <= gatherSet
	// Small commits wait for the entry in flight, unless they fill one of their own.
	return cm.inflight == 0 || !gather || n >= commitsPerEntry || n*len(last.w.WriteSet) >= MaxInline
}

// landed notes that a commit entry is no longer in flight, and wakes the committer if the next is due;
// mu is held.
func (cm *Committer) landed() {
	g := cm.g
	switch cm.inflight--; {
	// A delay begins only when the last entry has landed.
	case cm.inflight > 0:
	case g.sole.Load():
		lockWaits := g.h.rowWaits.begun.Load() + g.h.advisoryWaits.begun.Load()
		queued, isSaturated := g.h.opts.Admission.Saturation()
		cm.delay.beginAsSoleVoter(len(cm.waiting), queued, isSaturated, lockWaits, cm.wake)
	default:
		cm.delay.begin(len(cm.waiting), cm.wake)
	}
	if cm.commitsDue() {
		cm.wake()
	}
}

func (cm *Committer) wake() { background.Signal(cm.wakeup) }

// driveCommits proposes the next commit entry on the caller's goroutine, if the committer is idle and
// the budget has space for an entry. Otherwise it wakes the committer.
//
// On a sole voter, the caller of a small commit that is alone also syncs the log and applies the entry, so that no
// other goroutine has to wake up. It cannot be cancelled during that one sync.
func (cm *Committer) driveCommits(ctx context.Context, alone bool) {
	// This only tests whether the budget has space. The caller should not wait on behalf of other
	// commits.
	if !cm.budget.TryAcquire(cost(MaxInline)) {
		cm.wake()
		return
	}
	cm.budget.Release(cost(MaxInline))
	select {
	case cm.committing <- struct{}{}:
	default:
		cm.wake()
		return
	}
	claimed := false
	defer func() {
		<-cm.committing // later commits need not wait for the sync
		if claimed {
			cm.g.driver.w.syncer.serveAsCaller()
		}
	}()
	if p := cm.nextCommitEntry(ctx); p != nil {
		// The claim comes after the timestamps, because the oracle may need the syncer.
		claimed = alone && cm.g.driver.w.syncer.claim()
		cm.driveProposal(p)
	}
}

// run is the goroutine that turns waiting commits into entries.
func (cm *Committer) run() {
	for {
		select {
		case <-cm.wakeup:
		case <-cm.g.ctx.Done():
			return
		}
		cm.committing <- struct{}{}
		if p := cm.nextCommitEntry(cm.g.ctx); p != nil {
			cm.driveProposal(p)
		}
		<-cm.committing
	}
}

// nextCommitEntry returns a proposal with the commits that are due, or nil. The caller holds
// cm.committing until it has driven the proposal, so that the entries are in the order of their
// timestamps. If ctx ends before the oracle answers, the commits return to the queue.
func (cm *Committer) nextCommitEntry(ctx context.Context) *proposal {
	batch := cm.takeCommits()
	if len(batch) == 0 {
		return nil
	}
	p := cm.commitBatch(ctx, batch)
	// No entry will land, so its place in flight is freed here.
	if p == nil {
		cm.g.m.mu.Lock()
		defer cm.g.m.mu.Unlock()
		cm.landed()
	}
	return p
}

// takeCommits removes from the queue the commits that are due and fit into one entry, and counts that
// entry as in flight. A commit with staged chunks takes long to apply, so it gets an entry of its own.
func (cm *Committer) takeCommits() (batch []*commitRequest) {
	cm.g.m.mu.Lock()
	defer cm.g.m.mu.Unlock()
	if !cm.commitsDue() {
		return nil
	}
	n, size, positions := 0, 0, 0
	for n < len(cm.waiting) && n < commitsPerEntry {
		c := cm.waiting[n]
		size += commitItemSize + binary.MaxVarintLen32 + len(c.w.WriteSet)
		// The first commit is always taken. An entry belongs to one term (I4).
		if positions += c.a.positions; n > 0 && (size > MaxInline || positions > mvcc.MaxChanges || c.w.Staged > 0 || c.l != cm.waiting[0].l) {
			break
		}
		if n++; c.w.Staged > 0 {
			break
		}
	}
	batch = append([]*commitRequest(nil), cm.waiting[:n]...)
	for _, c := range batch {
		// The oracle is asked next. From now on only readers up to c.d.above may pass without waiting.
		c.d.queued, c.d.above = false, schema.Timestamp(cm.g.h.commits.stamped.Load())
		if cm.g.sole.Load() {
			c.held.Store(int64(cm.delay.held(c.began)))
		}
	}
	rest := copy(cm.waiting, cm.waiting[n:])
	clear(cm.waiting[rest:])
	cm.waiting = cm.waiting[:rest]
	cm.delay.noteEntry(n)
	// What did not fit may have an entry of its own at once.
	if cm.inflight++; cm.commitsDue() {
		cm.wake()
	}
	return batch
}

// commitBatch takes timestamps for a batch and returns its proposal, or nil if there is nothing to
// propose. Applying the proposal frees the place in flight.
func (cm *Committer) commitBatch(ctx context.Context, batch []*commitRequest) *proposal {
	g := cm.g
	l, count := batch[0].l, len(batch)
	for _, c := range batch {
		// In addition to its own timestamp, a commit reserves those that number its change records.
		count += c.a.positions
	}
	first, rev, err := g.h.now(ctx, count)
	switch {
	case err == nil:
		// The batch has its timestamps, so one caller must no longer cancel it for all.
		ctx = g.h.ctx
	case ctx.Err() != nil && g.h.ctx.Err() == nil: // only this caller has given up, so the batch is queued again
		g.m.mu.Lock()
		cm.waiting = append(batch, cm.waiting...)
		g.m.mu.Unlock()
		return nil
	default:
		l.endCommits(batch, func(int) commitResult { return commitResult{err: err} })
		return nil
	}
	g.m.mu.Lock()
	for i, c := range batch {
		first += schema.Timestamp(c.a.positions)
		c.d.ts = first + schema.Timestamp(i)
	}
	// Readers below these timestamps can stop waiting.
	l.notify()
	g.m.mu.Unlock()
	raise(&g.h.commits.stamped, first+schema.Timestamp(len(batch)-1))
	// These checks must hold at the commit timestamp, so they cannot come earlier.
	batch = l.checkReferences(ctx, l.checkGuard(ctx, rev, batch))
	if len(batch) == 0 {
		return nil
	}
	size := binary.MaxVarintLen32
	for _, c := range batch {
		size += commitItemSize + binary.MaxVarintLen32 + len(c.w.WriteSet)
	}
	p, err := l.newProposal(ctx, cmdCommit, size, func(b []byte) []byte {
		b = binary.AppendUvarint(b, uint64(len(batch)))
		for _, c := range batch {
			b = appendCommitItem(b, &commitItem{c.w.Txn, c.d.ts, c.w.Staged, c.w.WriteSet})
		}
		return b
	}, func(r *result) {
		cm.landed()
		l.finishCommits(batch, func(i int) commitResult {
			if r.err != nil {
				return commitResult{err: r.err}
			}
			return r.commits[i]
		})
	})
	if err != nil {
		l.endCommits(batch, func(int) commitResult { return commitResult{err: err} })
		return nil
	}
	return p
}

// refuseWaiting fails the commits that are still in the queue; mu is held.
func (cm *Committer) refuseWaiting(refusal error) {
	waiting := cm.waiting
	cm.waiting = nil
	for _, c := range waiting { // one by one, because they may be of different terms
		c.l.finishCommits([]*commitRequest{c}, func(int) commitResult { return commitResult{err: refusal} })
	}
}

// checkGuard ends the commits that the Guard refuses and returns the others.
func (l *leader) checkGuard(ctx context.Context, rev int64, batch []*commitRequest) []*commitRequest {
	guard := l.g.h.guard.Load()
	if guard == nil {
		return batch
	}
	ok := batch[:0]
	for _, c := range batch {
		err := (*guard).Check(ctx, rev, c.w.Txn, c.w.Tables, nil)
		if err == nil && c.basis != nil {
			err = (*guard).CheckBasis(ctx, rev, c.basis)
		}
		if err == nil && c.oracleTerm != 0 {
			if system := l.g.h.Group(schema.SystemGroup); system == nil || !system.HasIssued(c.oracleTerm, c.d.ts) {
				err = ErrLocksLost
			}
		}
		if err != nil {
			l.endCommits([]*commitRequest{c}, func(int) commitResult { return commitResult{err: err} })
			continue
		}
		ok = append(ok, c)
	}
	return ok
}

func (l *leader) endCommits(batch []*commitRequest, result func(int) commitResult) {
	l.g.m.mu.Lock()
	defer l.g.m.mu.Unlock()
	l.finishCommits(batch, result)
}

// finishCommits releases the locks and reservations of commits, and answers their callers; mu is held.
// A commit stops being deciding in the same critical section in which it loses its locks.
func (l *leader) finishCommits(batch []*commitRequest, result func(int) commitResult) {
	for i, c := range batch {
		res := result(i)
		delete(l.deciding, c.d)
		if res.err != nil {
			l.giveBack(c.a)
		} else {
			l.locks.Release(c.a.o)
			l.unreserve(c.w.Txn)
		}
		c.leave()
		c.done <- res
	}
	l.notify()
}
