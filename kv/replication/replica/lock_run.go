package replica

import (
	"context"
	"errors"
	"slices"

	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/storage/rowlock"
	"github.com/dejaq/fasti/kv/storage/rowstore"
	"github.com/dejaq/fasti/meta/schema"
)

// lockRun executes a LockRequest in rounds. Each round locks keys, and then looks at their newest
// versions. Only a request with a Limit needs several rounds. A consumer with an old snapshot has to
// pass all the rows that others have taken since, and should not need a request for each.
type lockRun struct {
	l        *leader
	r        *LockRequest
	o        *rowlock.Owner
	reporter lockReporter
	pushed   []TxnID // see lockKey
	// unlocked is before the next key to lock, and unchecked before the first key of the round.
	unlocked, unchecked mvcc.Writes
	got                 []Locked
	// held counts the outcomes that are Held.
	held int

	// versions is nil before the first look. It shows at least what was applied when that look began.
	versions *rowstore.Lookup
	// changes are those of shard, if knowsChanges is set.
	shard        schema.ShardID
	changes      rowstore.Changes
	knowsChanges bool
}

func (x *lockRun) lockAll(ctx context.Context) (err error) {
	defer func() { err = errors.Join(err, x.closeVersions()) }()
	for {
		from := len(x.got)
		isLast, err := x.lockRound(ctx)
		if err == nil {
			err = x.checkRound(x.got[from:])
		}
		if err != nil {
			return err
		}
		if isLast || x.held == x.r.Limit {
			return x.peek()
		}
	}
}

// peek appends the outcomes of the request's Peek. It follows checkRound, whose view it uses.
func (x *lockRun) peek() error {
	if len(x.r.Peek) == 0 {
		return nil
	}
	it := mvcc.ReadWrites(x.r.Peek)
	for it.Next() {
		outcome := Skipped
		if !x.l.g.Locks().LockedByOther(x.r.Txn, x.r.Strength, it.Write.Shard, it.Write.Key) {
			var err error
			if outcome, err = x.outcomeOf(it); err != nil {
				return err
			}
		}
		if outcome == Held {
			outcome = Free
		}
		x.got = append(x.got, outcome)
	}
	return it.Err()
}

// lockRound locks keys until the limit is reached, and reports whether none is left.
func (x *lockRun) lockRound(ctx context.Context) (isLast bool, err error) {
	l, it := x.l, &x.unlocked
	for x.r.Limit == 0 || x.held < x.r.Limit {
		if !it.Next() {
			return true, it.Err()
		}
		// A switch can still arrive after its move has given up the table's lock.
		if err := l.awaitWritable(ctx, it.Write.Shard); err != nil {
			return false, err
		}
		// A row that has changed stays so. The view of the last round can therefore rule it out without a lock.
		if x.versions != nil {
			outcome, err := x.outcomeOf(it)
			if err != nil {
				return false, err
			}
			if outcome != Held {
				x.got = append(x.got, outcome)
				continue
			}
		}
		ok, err := l.lockKey(ctx, x.o, l.locks.Hash(&it.Write), x.r, &x.pushed)
		switch {
		case errors.Is(err, errBusy):
			return false, &LockedError{it.Write.Shard, slices.Clone(it.Write.Key)}
		case err != nil:
			return false, err
		case ok:
			x.got, x.held = append(x.got, Held), x.held+1
			if x.r.Purpose != rowlock.ToWatch {
				x.reporter.report(&it.Write)
			}
		default:
			x.got = append(x.got, Skipped)
		}
	}
	return false, nil
}

// checkRound finds out which of the rows that a round has locked are newer than the request knows.
func (x *lockRun) checkRound(got []Locked) (err error) {
	// Only a view from after the locks were taken has everything.
	if err := x.closeVersions(); err != nil {
		return err
	}
	x.versions, x.knowsChanges = x.l.g.h.rows.NewLookup(rowstore.Some), false
	it := &x.unchecked
	for i := 0; i < len(got) && it.Next(); i++ {
		if got[i] != Held {
			continue
		}
		outcome, err := x.outcomeOf(it)
		if err != nil {
			return err
		}
		if got[i] = outcome; outcome != Held && x.r.Wait == SkipLocked {
			x.held--
			x.l.giveBackKey(x.o, x.l.locks.Hash(&it.Write))
		}
	}
	return it.Err()
}

// outcomeOf returns Held, Changed or Gone for the current write of it.
func (x *lockRun) outcomeOf(it *mvcc.Writes) (Locked, error) {
	g, w := x.l.g, &it.Write
	if w.Kind != mvcc.Lock {
		return Held, nil
	}
	if !x.knowsChanges || x.shard != w.Shard {
		g.m.mu.Lock()
		x.shard, x.changes, x.knowsChanges = w.Shard, g.m.changesOf(w.Shard), true
		g.m.mu.Unlock()
	}
	if !x.changes.MayInclude(w) {
		return Held, nil
	}
	switch v, err := x.versions.GetWritten(g.id, it); {
	case err != nil || v.TS <= w.CheckTS:
		return Held, err
	case len(v.Value) == 0:
		return Gone, nil
	}
	return Changed, nil
}

func (x *lockRun) closeVersions() error {
	if x.versions == nil {
		return nil
	}
	defer func() { x.versions = nil }()
	return x.versions.Close()
}
