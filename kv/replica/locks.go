package replica

import (
	"hash/maphash"
	"slices"
	"sync/atomic"

	"github.com/dejaq/fasti/kv/keys"
	"github.com/dejaq/fasti/kv/mvcc"
	"github.com/dejaq/fasti/meta/schema"
)

// Strength is how a key is locked. The names, and what excludes what, are
// PostgreSQL's for rows.
type Strength uint8

// The strengths. A row under KeyShare may be updated, but neither removed nor given
// another key; under Share it stays as it is. NoKeyUpdate is what such an update needs,
// Update what every other change does.
const (
	KeyShare Strength = iota
	Share
	NoKeyUpdate
	Update
)

// excludes reports whether two transactions cannot have these locks on one key.
func (s Strength) excludes(o Strength) bool { return s+o >= 3 }

// lockTable is the row locks of a group in the memory of its leader, lost with the
// term. A key is locked by its 64-bit hash: two keys with one hash exclude each
// other without need, once in 10⁷ transactions of 3 million rows, and nothing else.
// A lock costs 30 to 50 bytes.
//
// There are two kinds of owners. A request, Commit or Prepare, takes all its locks at
// once or none: while it waits for one it holds no other. A transaction takes locks one
// by one by Group.Lock and keeps them until Group.Unlock; its requests pass them and
// take them over. Circles of waits are found by Host.deadlock.
// Methods are called with the machine's mu held.
type lockTable struct {
	seed maphash.Seed
	// holders has who holds a key, the first if there are several; the others are in
	// sharers.
	holders hashed[*owner]
	sharers map[uint64][]*owner
	queues  map[uint64][]*waiter // waiting for a key, first come first
	// lasting has the locks that transactions took by Lock, and taken counts them.
	lasting map[TxnID][]*owner
	taken   int
}

// owner holds locks of one strength. Those of a request are released by the request,
// or by the removal of the PREP that it made, and by nothing else (I8): never by the
// id of the transaction, of which a later request may be on its way.
type owner struct {
	txn      TxnID
	session  SessionID
	strength Strength
	hashes   []uint64 // distinct; those of a request are sorted
	// blind are the shards, rising, in which a request writes keys that it need not lock.
	blind []schema.ShardID
	// prepared: the locks now belong to the transaction's PREP. Searches for deadlocks ask
	// without the group's mutex.
	prepared atomic.Bool
	// lasting: the locks were taken by Lock, at this level.
	lasting bool
	level   uint32
	// brief is closed when the locks of LockRequest.Brief are given back; nil for others.
	brief chan struct{}
}

// outlasts reports whether o can wait for x, who is brief, whatever it does about others.
func (o *owner) outlasts(x *owner) bool { return o.brief == nil && x.brief != nil }

// writes reports whether a request may write the key of a shard with a hash.
func (o *owner) writes(shard schema.ShardID, h uint64) bool {
	_, locked := slices.BinarySearch(o.hashes, h)
	if locked || len(o.blind) == 0 {
		return locked
	}
	_, blind := slices.BinarySearchFunc(o.blind, shard, schema.ShardID.Compare)
	return blind
}

// waiter is an owner in line for one key.
type waiter struct {
	o     *owner
	hash  uint64
	ready chan struct{} // closed when its turn has come
	woken bool
}

func newLockTable() *lockTable {
	return &lockTable{
		seed: maphash.MakeSeed(), sharers: map[uint64][]*owner{},
		queues: map[uint64][]*waiter{}, lasting: map[TxnID][]*owner{},
	}
}

// hash returns what stands for the key of a write; it needs no mu.
func (t *lockTable) hash(w *mvcc.Write) uint64 {
	var b [keys.ShardLen + 1 + 47]byte // most keys fit
	return maphash.Bytes(t.seed, append(append(keys.AppendShard(b[:0], w.Shard), byte(w.StoreKind())), w.Key...))
}

// take gives a request all its locks, or returns the hash of one that it must wait
// for. w is o's place in a line, nil if it has none.
func (t *lockTable) take(o *owner, w *waiter) (blocked uint64, ok bool) {
	held := false
	for _, h := range o.hashes {
		if len(t.queues) == 0 && t.holders.get(h) == nil {
			continue
		}
		if !t.free(o, h, w) {
			return h, false
		}
		held = held || t.holders.get(h) != nil
	}
	for _, h := range o.hashes {
		if !held {
			t.holders.put(h, o)
		} else {
			t.hold(o, h)
		}
	}
	return 0, true
}

// passes reports whether x does not stand in o's way because it is a lock of o's own
// transaction.
func (o *owner) passes(x *owner) bool { return x.lasting && x.txn == o.txn }

// any reports whether f holds for one of those who hold a key.
func (t *lockTable) any(h uint64, f func(*owner) bool) bool { return t.find(h, f) != nil }

// find returns the first of those who hold a key for whom f holds, nil for none.
func (t *lockTable) find(h uint64, f func(*owner) bool) *owner {
	if first := t.holders.get(h); first == nil || f(first) {
		return first
	}
	if i := slices.IndexFunc(t.sharers[h], f); i >= 0 {
		return t.sharers[h][i]
	}
	return nil
}

// free reports whether o may have a key now; w is its place in the line.
func (t *lockTable) free(o *owner, h uint64, w *waiter) bool {
	if t.holders.get(h) == nil {
		return t.turn(o, h, w)
	}
	// A transaction has waited for what its writes need when it locked the key.
	if !o.lasting && t.any(h, func(x *owner) bool { return o.passes(x) && x.strength >= NoKeyUpdate }) {
		return true
	}
	if t.any(h, func(x *owner) bool { return !o.passes(x) && x.strength.excludes(o.strength) }) {
		return false
	}
	// Who holds the key and wants more of it would wait in line for who waits for it.
	return t.any(h, o.passes) || t.turn(o, h, w)
}

// turn reports whether nobody who came earlier wants the key in a way that excludes o.
func (t *lockTable) turn(o *owner, h uint64, w *waiter) bool {
	if len(t.queues) == 0 {
		return true
	}
	for _, q := range t.queues[h] {
		if q == w {
			return true
		}
		if q.o.strength.excludes(o.strength) {
			return false
		}
	}
	return true
}

// hold gives a free key to o. A request takes the place of its transaction.
func (t *lockTable) hold(o *owner, h uint64) {
	if !o.lasting {
		for x := t.find(h, o.passes); x != nil; x = t.find(h, o.passes) {
			t.drop(x, h)
		}
	}
	if t.holders.get(h) == nil {
		t.holders.put(h, o)
	} else {
		t.sharers[h] = append(t.sharers[h], o)
	}
}

// drop takes a key from o, if it has it.
func (t *lockTable) drop(o *owner, h uint64) {
	rest := t.sharers[h]
	if t.holders.get(h) == o {
		if len(rest) == 0 {
			t.holders.remove(h)
			return
		}
		t.holders.put(h, rest[0])
		rest = rest[1:]
	} else if i := slices.Index(rest, o); i >= 0 {
		rest = slices.Delete(rest, i, i+1)
	}
	if len(rest) > 0 {
		t.sharers[h] = rest
	} else if len(t.sharers) > 0 {
		delete(t.sharers, h)
	}
}

// manyLocks is from how many locks on it may cost less to keep those of others than to remove them.
const manyLocks = 4096

// release frees all locks of o.
func (t *lockTable) release(o *owner) {
	if n := len(o.hashes); n >= manyLocks && n >= t.holders.n/4*3 {
		t.releaseMost(o)
		return
	}
	for _, h := range o.hashes {
		t.drop(o, h)
	}
	if len(t.queues) > 0 {
		for _, h := range o.hashes {
			t.wake(h)
		}
	}
}

// releaseMost is release for who has most of the locks. All of the group waits for it, and a walk through a
// large table takes much less time than a look at each key. The table gives back its memory too.
func (t *lockTable) releaseMost(o *owner) {
	for h := range t.sharers {
		t.drop(o, h)
	}
	t.holders.removeAll(o)
	for h := range t.queues {
		t.wake(h)
	}
}

// adopt gives a PREP that was there before the term its locks; they cannot be
// taken, because no two PREPs share a key (I7).
func (t *lockTable) adopt(o *owner) {
	for _, h := range o.hashes {
		t.holders.put(h, o)
	}
}

// enqueue puts o in line for a key: at its end, or at its head if o's transaction
// holds the key already.
func (t *lockTable) enqueue(o *owner, hash uint64) *waiter {
	w := &waiter{o: o, hash: hash, ready: make(chan struct{})}
	at := len(t.queues[hash])
	if t.any(hash, o.passes) {
		at = 0
	}
	t.queues[hash] = slices.Insert(t.queues[hash], at, w)
	return w
}

// leave takes w out of its line and lets others have their turn.
func (t *lockTable) leave(w *waiter) {
	q := t.queues[w.hash]
	i := slices.Index(q, w)
	if i < 0 {
		return
	}
	if q = slices.Delete(q, i, i+1); len(q) == 0 {
		delete(t.queues, w.hash)
		return
	}
	t.queues[w.hash] = q
	t.wake(w.hash)
}

// wake tells those in line for a key that may have it now.
func (t *lockTable) wake(hash uint64) {
	for _, w := range t.queues[hash] {
		if !w.woken && t.free(w.o, hash, w) {
			w.woken = true
			close(w.ready)
		}
	}
}
