package replica

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/storage/rowlock"
	"github.com/dejaq/fasti/kv/storage/rowstore"
	"github.com/dejaq/fasti/meta/schema"
)

// admitted is a request that holds its locks and has passed its checks.
type admitted struct {
	o         *rowlock.Owner
	positions int // see writes
	// extra is what the request had to reserve beyond what Reserve gave it.
	extra []*shard
	rows  []int64
	// releaseBudget ends admitBulk. The caller of admit calls it when it has the outcome.
	releaseBudget func()
}

// admit returns when a request may be proposed. On an error nothing is held.
func (l *leader) admit(ctx context.Context, r *Write) (*admitted, error) {
	// The locks come first. A request that waited for them with a part of the budget could block their holder.
	a, err := l.lockAndValidate(ctx, r)
	if err != nil {
		return nil, err
	}
	if a.releaseBudget, err = l.g.committer.admitBulk(ctx, len(r.WriteSet)); err != nil {
		l.g.m.mu.Lock()
		defer l.g.m.mu.Unlock()
		l.giveBack(a)
		return nil, err
	}
	return a, nil
}

// lockAndValidate locks the keys of a request, validates them under the locks and makes sure
// of room in the shards. On an error nothing is held.
func (l *leader) lockAndValidate(ctx context.Context, r *Write) (*admitted, error) {
	if r.LockTerm != 0 && r.LockTerm != l.term {
		return nil, ErrLocksLost
	}
	if err := l.endEarlierBookings(ctx); err != nil {
		return nil, err
	}
	var w writes
	add := func(ws []byte) error {
		err := w.add(l, ws)
		if limit := l.g.h.opts.CommitLocksMax; err == nil && limit > 0 && len(w.hashes) > limit {
			return ErrTooManyLocks
		}
		return err
	}
	if err := l.eachWrite(r, add); err != nil {
		return nil, err
	}
	w.sum()
	for i := range w.shards {
		if err := l.awaitWritable(ctx, w.shards[i].id); err != nil {
			return nil, err
		}
	}
	a := &admitted{positions: w.positions, o: &rowlock.Owner{Txn: r.Txn, Session: r.Session.Or(r.Txn), Strength: w.strength, Hashes: w.hashes, Blind: w.blind()}}
	if err := l.lock(ctx, a.o, r); err != nil {
		return nil, err
	}
	err := l.validate(r, &w)
	err = cmp.Or(err, l.reportLocks(r, &w)) // also after a failure, because the rows were locked all the same
	l.g.m.mu.Lock()
	defer l.g.m.mu.Unlock()
	if err == nil {
		err = l.passFence(ctx, w.shards)
	}
	if err == nil { // after passFence, because the Repack that it waits for raises the horizon
		err = l.refuseLateParts(w.shards)
	}
	if err == nil {
		err = l.room(a, &w, cmp.Or(r.Client, r.Txn.Node()))
	}
	if err != nil {
		l.giveBack(a)
		return nil, err
	}
	l.writing[r.Txn] = w.shards
	l.countJointCommit(r.Tables)
	return a, nil
}

// giveBack undoes admit, unless that has ended with the term; mu is held.
func (l *leader) giveBack(a *admitted) {
	if !l.alive() {
		return
	}
	l.locks.Release(a.o)
	for i, s := range a.extra {
		s.reserved -= a.rows[i]
		if r := l.reserved[a.o.Txn]; r != nil {
			r[s] -= a.rows[i]
		}
	}
	a.extra = nil
}

// eachWrite calls f with the write sets of a request: its chunks and its own.
func (l *leader) eachWrite(r *Write, f func(ws []byte) error) error {
	if r.Staged > 0 {
		n := uint32(0)
		err := l.g.m.eachChunk(r.Txn, 0, maxChunks, func(ws []byte) error { n++; return f(ws) })
		if err != nil {
			return err
		}
		if n != r.Staged {
			return ErrTxnUnknown
		}
	}
	return f(r.WriteSet)
}

// validate checks, under the locks, that the newest committed versions of the keys
// are what the writes expect.
func (l *leader) validate(r *Write, w *writes) error {
	if len(w.hashes) == 0 {
		return nil
	}
	// A shard whose newest commit a transaction has seen needs no look at its keys.
	l.g.m.mu.Lock()
	for i := range w.shards {
		if s := l.g.m.shards.use(w.shards[i].id); s != nil {
			w.shards[i].changes = l.g.m.rows.ChangesOf(&s.stored, s.lastTS)
		}
	}
	l.g.m.mu.Unlock()
	if !slices.ContainsFunc(w.shards, func(u shardUse) bool { return u.changes.HasAnyAfter(w.oldestCheck) }) {
		return nil // this saves reading the staged chunks again
	}
	access := rowstore.Some
	if r.Staged > 0 {
		access = rowstore.Bulk
	}
	k := l.g.h.rows.NewLookup(access)
	return cmp.Or(l.eachWrite(r, func(ws []byte) error { return l.validateSet(k, w, ws) }), k.Close())
}

func (l *leader) validateSet(k *rowstore.Lookup, of *writes, ws []byte) error {
	if len(ws) == 0 {
		return nil
	}
	it := mvcc.ReadWrites(ws)
	var shard schema.ShardID
	var u *shardUse
	for it.Next() {
		w := &it.Write
		if w.Check == mvcc.None {
			continue
		}
		if u == nil || w.Shard != shard {
			shard = w.Shard
			u = of.use(shard)
		}
		if !u.changes.MayInclude(w) {
			continue
		}
		v, err := k.GetWritten(l.g.id, it)
		switch {
		case err != nil:
			return err
		case w.Check == mvcc.Absent && len(v.Value) > 0:
			return &DuplicateKeyError{shard, append([]byte(nil), w.Key...), w.Index}
		case w.Check == mvcc.Absent && w.CheckTS == 0:
		case !v.Found:
			if l.g.IsCollected(shard.Table, w.CheckTS) {
				// Its tombstone may have been collected.
				return &ConflictError{shard, append([]byte(nil), w.Key...), w.Index}
			}
		case v.TS > w.CheckTS:
			return &ConflictError{shard, append([]byte(nil), w.Key...), w.Index}
		}
	}
	return it.Err()
}

// room checks that the shards of a request take writes, and reserves the rows that it inserts beyond
// its earlier reservations; mu is held.
func (l *leader) room(a *admitted, w *writes, client schema.NodeID) error {
	for _, u := range w.shards {
		id := u.id
		s := l.g.m.shards.use(id)
		if s == nil {
			return fmt.Errorf("%w: %v", ErrShardNotOpen, id)
		}
		if l.g.Moves().readOnly(id) {
			return ErrMoving
		}
		s.countWrites(1+u.inserts/rowsPerWrite, client)
		s.rowWrites += u.ids.writes + u.ids.parts*(PartWrites-1)
		if s.maxRows == 0 {
			continue
		}
		need := u.inserts - l.reserved[a.o.Txn][s]
		if need <= 0 {
			continue
		}
		if need > s.room() {
			return fmt.Errorf("%w: %v", ErrShardFull, id)
		}
		l.promise(a.o.Txn, s, need)
		a.extra, a.rows = append(a.extra, s), append(a.rows, need)
	}
	return nil
}
