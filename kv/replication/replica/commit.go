package replica

import (
	"context"
	"encoding/binary"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/meta/schema"
)

const (
	// commitsPerEntry and MaxInline bound the transactions of one entry.
	commitsPerEntry = 256
	// commitEntries bounds the commit entries of a group that are not applied yet:
	// behind a slow disk the more transactions share an entry.
	commitEntries = 4
	// gatherSet is the longest write set that waits for others to share an entry with: some hundred rows. Their
	// versions go into the store in the order of all their keys, which spares most of the search for each.
	gatherSet = 32 << 10
)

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
	// held is the time.Duration for which commitDelay has kept the request behind a backlog.
	held atomic.Int64
}

// Commit commits a transaction whose writes are all in this group and returns its
// commit timestamp. Repeating it returns the same timestamp. After an error other
// than one that wraps ErrUnknown or ErrExpired the transaction is not committed, and
// staged chunks wait for Resolve(abort).
//
// It takes the steps of docs/commit-protocol.md: lock, validate, become visible as
// deciding, and only then a timestamp and an entry of the log. The last two are the
// committer's, for all transactions that wait.
func (g *Group) Commit(ctx context.Context, r CommitRequest) (schema.Timestamp, error) {
	if len(r.WriteSet) > MaxInline || len(r.References) > MaxReferences {
		return 0, ErrTooLarge
	}
	l, err := g.current(ctx)
	if err != nil {
		return 0, err
	}
	leave, err := l.enter(ctx, r.Txn)
	if err != nil {
		return 0, err
	}
	o, err, known := g.fate(r.Txn, r.AttemptTS, false)
	if known {
		g.leave(leave)
		return o.TS, err
	}
	g.h.preloadReferences(r.References)
	a, err := l.admit(ctx, &r.Write)
	if err != nil {
		g.leave(leave)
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
	if !l.alive() {
		leave()
		g.m.mu.Unlock()
		return 0, g.h.closedOr(ErrNotLeader)
	}
	l.deciding[c.d] = struct{}{}
	g.commits = append(g.commits, c)
	due, alone := g.commitsDue(), g.sole.Load() && len(l.deciding) == 1 && r.isSmall()
	g.m.mu.Unlock()
	if due {
		g.driveCommits(ctx, alone)
	}
	if len(c.done) > 0 { // a known outcome counts, even if ctx has ended during the sync
		res := <-c.done
		return res.ts, res.err
	}
	select {
	case res := <-c.done:
		return res.ts, res.err
	case <-ctx.Done():
		return 0, fmt.Errorf("%w: %w", ErrUnknown, ctx.Err())
	}
}

// fate asks the replicated state for a record of a transaction.
func (g *Group) fate(txn TxnID, attempt schema.Timestamp, two bool) (Outcome, error, bool) {
	g.m.mu.Lock()
	defer g.m.mu.Unlock()
	floor := g.m.floorOne
	if two {
		floor = g.m.floorTwo
	}
	return g.m.fate(txn, attempt, floor)
}

func (g *Group) leave(leave func()) {
	g.m.mu.Lock()
	defer g.m.mu.Unlock()
	leave()
}

// commitsDue reports whether commits wait that may have an entry now; mu is held. Many small ones wait for the
// entry before them. They would wait for its sync anyway, and one entry for all costs less than one for each.
func (g *Group) commitsDue() bool {
	n := len(g.commits)
	if n == 0 || g.inflight == commitEntries {
		return false
	}
	last := g.commits[n-1]
	if g.delay.holds(n) && len(last.w.WriteSet) <= gatherSet && last.w.Staged == 0 {
		return false
	}
	gather := len(last.l.deciding) >= commitEntries && len(last.w.WriteSet) <= gatherSet
	return g.inflight == 0 || !gather || n >= commitsPerEntry || n*len(last.w.WriteSet) >= MaxInline
}

// landed frees a place in flight; mu is held.
func (g *Group) landed() {
	switch g.inflight--; {
	case g.inflight > 0:
	case g.sole.Load():
		lockWaits := g.h.rowWaits.begun.Load() + g.h.advisoryWaits.begun.Load()
		g.delay.beginBehindBacklog(len(g.commits), g.h.opts.Admission, lockWaits, g.wakeCommitter)
	default:
		g.delay.begin(len(g.commits), g.wakeCommitter)
	}
	if g.commitsDue() {
		g.wakeCommitter()
	}
}

func (g *Group) wakeCommitter() {
	select {
	case g.commitWake <- struct{}{}:
	default:
	}
}

// driveCommits does the committer's work if that is idle and the log has room for an entry. Otherwise
// it wakes the committer.
//
// On a sole voter, the caller of a small commit that is alone also syncs the log and applies the entry, so that no
// other goroutine has to wake up. It cannot be cancelled during that one sync.
func (g *Group) driveCommits(ctx context.Context, alone bool) {
	if !g.budget.TryAcquire(cost(MaxInline)) {
		g.wakeCommitter()
		return
	}
	g.budget.Release(cost(MaxInline))
	select {
	case g.committing <- struct{}{}:
	default:
		g.wakeCommitter()
		return
	}
	claimed := false
	defer func() {
		<-g.committing // later commits need not wait for the sync
		if claimed {
			g.w.syncer.serveAsCaller()
		}
	}()
	if p := g.nextCommitEntry(ctx); p != nil {
		claimed = alone && g.w.syncer.claim()
		g.driveProposal(p)
	}
}

// runCommitter is the goroutine that turns waiting commits into entries.
func (g *Group) runCommitter() {
	for {
		select {
		case <-g.commitWake:
		case <-g.ctx.Done():
			return
		}
		g.committing <- struct{}{}
		if p := g.nextCommitEntry(g.ctx); p != nil {
			g.driveProposal(p)
		}
		<-g.committing
	}
}

// nextCommitEntry returns a proposal with the commits that are due, or nil. The caller holds
// g.committing until it has driven the proposal, so that entries have their timestamps in order.
// When ctx ends first, the commits wait again.
func (g *Group) nextCommitEntry(ctx context.Context) *proposal {
	batch := g.takeCommits()
	if len(batch) == 0 {
		return nil
	}
	p := g.commitBatch(ctx, batch)
	if p == nil {
		g.m.mu.Lock()
		defer g.m.mu.Unlock()
		g.landed()
	}
	return p
}

// takeCommits returns the commits that are due and fit into one entry, which has a place in flight then. One with
// staged chunks, which takes long to apply, gets an entry of its own.
func (g *Group) takeCommits() (batch []*commitRequest) {
	g.m.mu.Lock()
	defer g.m.mu.Unlock()
	if !g.commitsDue() {
		return nil
	}
	n, size, positions := 0, 0, 0
	for n < len(g.commits) && n < commitsPerEntry {
		c := g.commits[n]
		size += commitItemSize + binary.MaxVarintLen32 + len(c.w.WriteSet)
		if positions += c.a.positions; n > 0 && (size > MaxInline || positions > mvcc.MaxChanges || c.w.Staged > 0 || c.l != g.commits[0].l) {
			break
		}
		if n++; c.w.Staged > 0 {
			break
		}
	}
	batch = append([]*commitRequest(nil), g.commits[:n]...)
	for _, c := range batch {
		c.d.queued, c.d.above = false, schema.Timestamp(g.h.commits.stamped.Load())
		c.held.Store(int64(g.delay.heldBehindBacklog(c.began)))
	}
	rest := copy(g.commits, g.commits[n:])
	clear(g.commits[rest:])
	g.commits = g.commits[:rest]
	g.delay.noteEntry(n)
	if g.inflight++; g.commitsDue() {
		g.wakeCommitter()
	}
	return batch
}

// commitBatch takes timestamps for a batch and returns its proposal, or nil if there is nothing to
// propose. Applying the proposal frees the place in flight.
func (g *Group) commitBatch(ctx context.Context, batch []*commitRequest) *proposal {
	l, count := batch[0].l, len(batch)
	for _, c := range batch {
		count += c.a.positions
	}
	first, rev, err := g.h.now(ctx, count)
	switch {
	case err == nil:
		ctx = g.h.ctx
	case ctx.Err() != nil && g.h.ctx.Err() == nil: // the caller gives up, the others do not
		g.m.mu.Lock()
		g.commits = append(batch, g.commits...)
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
	l.notify()
	g.m.mu.Unlock()
	raise(&g.h.commits.stamped, first+schema.Timestamp(len(batch)-1))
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
		g.landed()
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

// finishCommits releases what commits hold and answers them; mu is held.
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
