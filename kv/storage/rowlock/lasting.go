package rowlock

import (
	"cmp"
	"iter"
	"maps"
	"slices"

	"github.com/dejaq/fasti/kv/storage/txnid"
)

// This file has the locks that a transaction takes one by one and keeps between statements.

// Kept returns the number of lasting locks.
func (t *Table) Kept() int { return t.taken }

// KeptBy returns the number of lasting locks that a transaction has taken and not unlocked.
func (t *Table) KeptBy(txn txnid.ID) (n int) {
	for _, o := range t.lasting[txn] {
		n += len(o.Hashes)
	}
	return n
}

// StillKeeps reports whether a transaction has a lasting lock that no request has taken over. Brief
// locks always count, because others wait for their end.
func (t *Table) StillKeeps(txn txnid.ID) bool {
	for _, o := range t.lasting[txn] {
		isOwner := func(x *Owner) bool { return x == o }
		if o.Brief != nil || slices.ContainsFunc(o.Hashes, func(h uint64) bool { return t.Any(h, isOwner) }) {
			return true
		}
	}
	return false
}

// smallShare is the fraction of the limit on locks up to which a transaction counts as small.
const smallShare = 64

// HasRoom reports whether a transaction may take another lasting lock. Once the table has limit
// locks, as many again are reserved for small transactions. Otherwise one large UPDATE would make
// every other statement that needs a lock fail.
func (t *Table) HasRoom(txn txnid.ID, limit int) bool {
	if t.taken < limit {
		return true
	}
	// Counting the owners first spares a long loop with an exception handler the sum over all its rounds.
	small := limit / smallShare
	return t.taken < 2*limit && len(t.lasting[txn]) < small && t.KeptBy(txn) < small
}

// Transactions iterates over the transactions that have taken lasting locks.
func (t *Table) Transactions() iter.Seq[txnid.ID] { return maps.Keys(t.lasting) }

// Reuse reports whether o's transaction has locked a key at least as strongly and as long
// as o wants it, or, apart, exactly so. No other request can give that lock back afterwards.
func (t *Table) Reuse(o *Owner, h uint64, apart bool) bool {
	x := t.Find(h, func(x *Owner) bool {
		if apart {
			return o.passes(x) && x.Strength == o.Strength && x.Level == o.Level
		}
		return o.passes(x) && x.Strength >= o.Strength && x.Purpose >= o.Purpose && x.Level <= o.Level
	})
	if x != nil && x.taker != o {
		x.taker = nil
	}
	return x != nil
}

// firstAtLevel returns the position of the first of a transaction's owners whose level is at least
// level. They are ordered by level, because a loop with an exception handler has one for each round.
func firstAtLevel(owners []*Owner, level uint32) int {
	i, _ := slices.BinarySearchFunc(owners, level, func(o *Owner, level uint32) int { return cmp.Compare(o.Level, level) })
	return i
}

// Keep gives a free key to a transaction until unlock; o says how.
func (t *Table) Keep(o *Owner, h uint64) {
	all := t.lasting[o.Txn]
	i := firstAtLevel(all, o.Level)
	for i < len(all) && all[i].Level == o.Level && (all[i].Strength != o.Strength || all[i].Purpose != o.Purpose) {
		i++
	}
	if i == len(all) || all[i].Level != o.Level {
		all = slices.Insert(all, i, &Owner{Txn: o.Txn, Session: o.Session, Strength: o.Strength, Purpose: o.Purpose, Hashes: o.Hashes, Lasting: o.Lasting, Level: o.Level, Brief: o.Brief})
		t.lasting[o.Txn] = all
	}
	if all[i].taker != o {
		all[i].taker, all[i].takenFrom = o, len(all[i].Hashes)
	}
	all[i].Hashes = append(all[i].Hashes, h)
	t.taken++
	t.hold(all[i], h)
}

// Unlock releases the lasting locks of a transaction whose level is at least from.
func (t *Table) Unlock(txn txnid.ID, from uint32) {
	all := t.lasting[txn]
	first := firstAtLevel(all, from)
	for _, o := range all[first:] {
		t.taken -= len(o.Hashes)
		t.Release(o)
		if o.Brief != nil {
			close(o.Brief)
		}
	}
	left := slices.Delete(all, first, len(all))
	if len(left) == 0 {
		delete(t.lasting, txn)
	} else {
		t.lasting[txn] = left
	}
}

// UnlockKey releases one lasting lock with the transaction, strength and level of o.
func (t *Table) UnlockKey(o *Owner, h uint64) {
	if x := t.keeperOf(o); x != nil {
		x.taker = nil
		t.unlockFrom(x, 0, h)
	}
}

// GiveBack releases a lock that Keep has given to the same o. It does nothing if the transaction had the lock
// before, or if another of its requests may rely on it. That happens when a repeated request arrives late.
func (t *Table) GiveBack(o *Owner, h uint64) {
	if x := t.keeperOf(o); x != nil && x.taker == o {
		t.unlockFrom(x, x.takenFrom, h)
	}
}

// keeperOf returns the owner of the lasting locks with the transaction, strength, purpose and level of o, or nil.
func (t *Table) keeperOf(o *Owner) *Owner {
	all := t.lasting[o.Txn]
	for _, x := range all[firstAtLevel(all, o.Level):] {
		if x.Strength == o.Strength && x.Purpose == o.Purpose && x.Level == o.Level {
			return x
		}
	}
	return nil
}

// unlockFrom releases a lock if x has it at or after a position.
func (t *Table) unlockFrom(x *Owner, from int, h uint64) {
	if i := slices.Index(x.Hashes[from:], h); i >= 0 {
		x.Hashes = slices.Delete(x.Hashes, from+i, from+i+1)
		t.taken--
		t.drop(x, h)
		t.wake(h)
	}
}
