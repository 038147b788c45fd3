package replica

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/dejaq/fasti/kv/base/background"
	"github.com/dejaq/fasti/meta/schema"
)

// Sweep starts a sweep without waiting for the interval. It is for when a coordinator has died.
func (h *Host) Sweep() { background.Signal(h.sweepNow) }

// sweepTimeout bounds one sweep, so that an unavailable group cannot stop the sweeper.
const sweepTimeout = 30 * time.Second

// sweep is the job that cleans up after coordinators. It aborts the transactions that dead ones have left
// prepared or staged, passes decisions on to the participants that have missed them, and drops the records
// that nobody can ask for. It sweeps all groups concurrently, because each may have to wait for other nodes.
func (h *Host) sweep(ctx context.Context) error {
	select {
	case <-h.oracleSet:
	case <-ctx.Done():
		return ctx.Err()
	}
	ctx, cancel := context.WithTimeout(ctx, sweepTimeout)
	defer cancel()
	var all errgroup.Group
	for _, g := range h.list() {
		if g.Serving() == 0 {
			continue
		}
		all.Go(func() error {
			if err := g.committer.sweep(ctx); err != nil && !errors.Is(err, ErrNotLeader) {
				return fmt.Errorf("group %d: %w", g.id, err)
			}
			return nil
		})
	}
	return all.Wait()
}

// findings is what a sweep has to deal with.
type findings struct {
	// dead lists the transactions of dead coordinators that hold something in the group, and old
	// the other transactions that already did at the last sweep.
	dead, old []TxnID
	preps     map[TxnID]*prep
	// commits are the two-phase commits that some participant may not have resolved yet.
	commits map[TxnID]*decision
}

func (cm *Committer) sweep(ctx context.Context) error {
	l, f := cm.find()
	if l == nil {
		return nil
	}
	abandoned := f.dead
	// A live node is asked only about transactions that have lasted from one sweep to the next.
	if len(f.old) > 0 {
		abandoned = append(abandoned, cm.g.h.opts.Ended(ctx, f.old)...)
	}
	// All locks go first, because finishing a transaction may wait for other nodes.
	for _, txn := range abandoned {
		cm.g.Locks().Unlock(txn, 0)
	}
	var errs []error
	for _, txn := range abandoned {
		errs = append(errs, cm.finishAbandoned(ctx, txn))
	}
	for _, txn := range f.old {
		if p := f.preps[txn]; p != nil && cm.isPrepared(txn) { // it may have been decided
			errs = append(errs, l.push(ctx, p, 1<<64-1, false))
		}
	}
	for txn, d := range f.commits {
		errs = append(errs, cm.finishCommit(ctx, txn, d))
	}
	return errors.Join(append(errs, l.dropOld(ctx))...)
}

// finishAbandoned ends a transaction for which no coordinator will ever ask again.
func (cm *Committer) finishAbandoned(ctx context.Context, txn TxnID) error {
	g := cm.g
	g.m.mu.Lock()
	p := g.m.preps[txn]
	busy := g.leader == nil || g.leader.active[txn] != nil
	g.m.mu.Unlock()
	switch {
	case p == nil && busy:
		return nil // a delayed request is running; the next sweep sees what it leaves
	case p == nil:
		// The transaction cannot commit afterwards, because its chunks will be missing.
		return cm.Resolve(ctx, txn, Outcome{})
	}
	anchor := g.h.participant(p.anchor)
	if anchor == nil {
		return nil
	}
	commit, err := g.h.opts.Committed(ctx, txn)
	if err != nil {
		return err
	}
	// The first decision stands (I3), so the outcome may differ from what is asked for.
	o, err := anchor.Decide(ctx, txn, p.attemptTS, commit)
	if err != nil {
		return err
	}
	return cm.Resolve(ctx, txn, o)
}

func (cm *Committer) find() (*leader, *findings) {
	g := cm.g
	g.m.mu.Lock()
	defer g.m.mu.Unlock()
	l := g.leader
	if l == nil || !l.ready {
		return nil, nil
	}
	f := &findings{preps: maps.Clone(g.m.preps), commits: map[TxnID]*decision{}}
	seen := map[TxnID]struct{}{}
	holders := []iter.Seq[TxnID]{maps.Keys(g.m.preps), maps.Keys(g.m.staged), l.locks.Transactions(), maps.Keys(l.reserved)}
	for _, txns := range holders {
		for txn := range txns {
			_, twice := seen[txn]
			switch _, before := l.seen[txn]; {
			case twice:
			case g.h.opts.Gone(txn.Node(), txn.Epoch()):
				f.dead = append(f.dead, txn)
			case before:
				f.old = append(f.old, txn)
			}
			seen[txn] = struct{}{}
		}
	}
	for txn, d := range g.m.two {
		if _, ok := l.resolved[txn]; !ok && d.isAwaited() && g.m.preps[txn] == nil { // this group resolves first
			if _, before := l.seen[txn]; before {
				f.commits[txn] = d
			}
			seen[txn] = struct{}{}
		}
	}
	l.seen = seen
	return l, f
}

// finishCommit makes sure that all participants have resolved a commit.
func (cm *Committer) finishCommit(ctx context.Context, txn TxnID, d *decision) error {
	for _, id := range d.participants {
		p := cm.g.h.participant(id)
		if p == nil {
			return nil // on another node: later
		}
		if err := p.Resolve(ctx, txn, d.Outcome); err != nil {
			return err
		}
	}
	// Only now may the record be dropped, because a participant that finds none takes the transaction for
	// aborted.
	cm.Forget(txn)
	return nil
}

// dropOld proposes cmdDropRecords if there is something to drop.
func (l *leader) dropOld(ctx context.Context) error {
	g := l.g
	g.m.mu.Lock()
	now := l.estimate()
	d := dropRecords{one: before(now, g.h.opts.RecordAge), two: before(now, g.h.opts.RecordAgeTwo)}
	// There are too many records to keep for the usual time, so the older half is dropped.
	left := len(g.m.one)
	for i := 0; i < len(g.m.packs) && len(g.m.one) > g.h.opts.RecordsMax && left > g.h.opts.RecordsMax/2; i++ {
		left -= len(g.m.packs[i].txns)
		d.one = max(d.one, g.m.packs[i].newest+1)
	}
	if len(g.m.two) > g.h.opts.RecordsMax {
		d.two = max(d.two, min(g.m.medianTwo()+1, before(now, g.h.opts.RecordAge)))
	}
	drop := len(g.m.packs) > 0 && g.m.packs[0].newest < d.one
	var forget []TxnID
	for txn, r := range g.m.two {
		if r.decided >= d.two {
			continue
		}
		if _, ok := l.resolved[txn]; ok && len(d.resolved) < MaxInline/len(txn) {
			d.resolved = append(d.resolved, txn)
			forget = append(forget, txn)
		}
		drop = drop || !r.isAwaited() || len(forget) > 0
	}
	g.m.mu.Unlock()
	if !drop {
		return nil
	}
	_, err := l.submit(ctx, cmdDropRecords, 32+len(TxnID{})*len(d.resolved), func(b []byte) []byte {
		return appendDropRecords(b, &d)
	})
	if err != nil {
		return err
	}
	g.m.mu.Lock()
	defer g.m.mu.Unlock()
	for _, txn := range forget {
		delete(l.resolved, txn)
	}
	return nil
}

// medianTwo returns the timestamp below which half of the two-phase records lie.
func (m *machine) medianTwo() schema.Timestamp {
	all := make([]schema.Timestamp, 0, len(m.two))
	for _, d := range m.two {
		all = append(all, d.decided)
	}
	slices.Sort(all)
	return all[len(all)/2]
}

// estimate returns roughly the present timestamp; mu is held. It adds the time since the newest
// timestamp in the records appeared. Asking the oracle would make an idle node write. The estimate only
// sets floors, and any floor is safe.
func (l *leader) estimate() schema.Timestamp {
	if n := l.g.m.newest; n != l.newest {
		l.newest, l.noticed = n, time.Now()
	}
	return l.newest + schema.Timestamp(time.Since(l.noticed).Milliseconds())<<schema.LogicalBits
}

// before returns the timestamp some time before ts.
func before(ts schema.Timestamp, d time.Duration) schema.Timestamp {
	ms := uint64(d.Milliseconds()) << schema.LogicalBits
	if uint64(ts) < ms {
		return 0
	}
	return ts - schema.Timestamp(ms)
}
