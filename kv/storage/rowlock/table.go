package rowlock

import (
	"hash/maphash"
	"slices"
	"sync/atomic"

	"github.com/dejaq/fasti/kv/base/hashtable"
	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/storage/txnid"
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

// Excludes reports whether two transactions cannot have these locks on one key.
func (s Strength) Excludes(o Strength) bool { return s+o >= 3 }

// Purpose says why a transaction asks for a key.
type Purpose uint8

// The purposes. ToWatch takes no lock: it waits until no other transaction is changing the key, and delays nobody.
const (
	ToHold Purpose = iota
	ToWrite
	ToWatch
)

// Table has the row locks of one group. The caller serializes all methods but Hash.
type Table struct {
	seed maphash.Seed
	// holders has who holds a key, the first if there are several; the others are in
	// sharers.
	holders hashtable.Table[*Owner]
	sharers map[uint64][]*Owner
	queues  map[uint64][]*Waiter // waiting for a key, first come first
	// large are the requests whose locks are in neither holders nor sharers; see large.go.
	large []*Owner
	// lasting has the locks that transactions took by Lock, and taken counts them.
	lasting map[txnid.ID][]*Owner
	taken   int
}

// Owner holds locks of one strength. Those of a request are released by the request,
// or by the removal of the PREP that it made, and by nothing else (I8): never by the
// id of the transaction, of which a later request may be on its way.
type Owner struct {
	Txn      txnid.ID
	Session  txnid.Session
	Strength Strength
	Purpose  Purpose
	// KeepsOrder makes the owner queue behind all waiters that it excludes, even if no holder is in its way.
	KeepsOrder bool
	Hashes     []uint64 // distinct; those of a request are sorted
	// Blind are the shards, rising, in which a request writes keys that it need not lock.
	Blind []schema.ShardID
	// Prepared: the locks now belong to the transaction's PREP. Searches for deadlocks ask
	// without the group's mutex.
	Prepared atomic.Bool
	// Lasting: the locks were taken by Lock, at this level.
	Lasting bool
	Level   uint32
	// Brief is closed when the locks of LockRequest.Brief are given back; nil for others.
	Brief chan struct{}

	// taker is the request that has added the lasting locks from Hashes[takenFrom] on. It is nil once another
	// request relies on one of them.
	taker     *Owner
	takenFrom int
}

// yieldsTo reports whether o has to wait for x, which belongs to another transaction.
func (o *Owner) yieldsTo(x *Owner) bool {
	if o.Purpose == ToWatch {
		return x.Purpose == ToWrite || !x.Lasting && x.Strength >= NoKeyUpdate
	}
	return x.Purpose != ToWatch && x.Strength.Excludes(o.Strength)
}

// Outlasts reports whether o can wait for x, who is brief, whatever it does about others.
func (o *Owner) Outlasts(x *Owner) bool { return o.Brief == nil && x.Brief != nil }

// Writes reports whether a request may write the key of a shard with a hash.
func (o *Owner) Writes(shard schema.ShardID, h uint64) bool {
	_, locked := slices.BinarySearch(o.Hashes, h)
	if locked || len(o.Blind) == 0 {
		return locked
	}
	_, blind := slices.BinarySearchFunc(o.Blind, shard, schema.ShardID.Compare)
	return blind
}

// Waiter is an owner in line for one key.
type Waiter struct {
	Owner *Owner
	Hash  uint64
	Ready chan struct{} // closed when its turn has come
	Woken bool
	// IsBrief says that the wait ends so soon by itself that searches for deadlocks ignore it.
	IsBrief bool
}

// NewTable returns a table without locks.
func NewTable() *Table {
	return &Table{
		seed: maphash.MakeSeed(), sharers: map[uint64][]*Owner{},
		queues: map[uint64][]*Waiter{}, lasting: map[txnid.ID][]*Owner{},
	}
}

// Held returns the number of keys that are locked. A key that a large request shares counts twice.
func (t *Table) Held() int {
	n := t.holders.Len()
	for _, o := range t.large {
		n += len(o.Hashes)
	}
	return n
}

// Idle reports whether no trace of any lock or waiter is left.
func (t *Table) Idle() bool {
	return t.Held()+len(t.sharers)+len(t.queues)+len(t.lasting)+t.taken == 0
}

// Hash returns what stands for the key of a write.
func (t *Table) Hash(w *mvcc.Write) uint64 {
	var b [keys.ShardLen + 1 + 47]byte // most keys fit
	return maphash.Bytes(t.seed, append(append(keys.AppendShard(b[:0], w.Shard), byte(w.StoreKind())), w.Key...))
}

// Take gives a request all its locks, or returns the hash of one that it must wait
// for. w is o's place in a line, nil if it has none.
func (t *Table) Take(o *Owner, w *Waiter) (blocked uint64, ok bool) {
	if len(o.Hashes) >= largeLocks && len(t.large) < maxLarge {
		return t.takeLarge(o, w)
	}
	held := false
	for _, h := range o.Hashes {
		if len(t.queues)+len(t.large) == 0 && t.holders.Get(h) == nil {
			continue
		}
		if !t.Free(o, h, w) {
			return h, false
		}
		held = held || t.holders.Get(h) != nil
	}
	for _, h := range o.Hashes {
		if !held {
			t.holders.Put(h, o)
		} else {
			t.hold(o, h)
		}
	}
	return 0, true
}

// passes reports whether x does not stand in o's way because it is a lock of o's own
// transaction.
func (o *Owner) passes(x *Owner) bool { return x.Lasting && x.Txn == o.Txn }

// Any reports whether f holds for one of those who hold a key.
func (t *Table) Any(h uint64, f func(*Owner) bool) bool { return t.Find(h, f) != nil }

// Find returns the first of those who hold a key for whom f holds, nil for none.
func (t *Table) Find(h uint64, f func(*Owner) bool) *Owner {
	if o := t.findLarge(h, f); o != nil {
		return o
	}
	if first := t.holders.Get(h); first == nil || f(first) {
		return first
	}
	if i := slices.IndexFunc(t.sharers[h], f); i >= 0 {
		return t.sharers[h][i]
	}
	return nil
}

// Free reports whether o may have a key now; w is its place in the line.
func (t *Table) Free(o *Owner, h uint64, w *Waiter) bool {
	if !t.Any(h, func(*Owner) bool { return true }) {
		return t.turn(o, h, w)
	}
	// A transaction has waited for what its writes need when it locked the key.
	if !o.Lasting && t.Any(h, func(x *Owner) bool { return o.passes(x) && x.Strength >= NoKeyUpdate }) {
		return true
	}
	if t.Any(h, func(x *Owner) bool { return !o.passes(x) && o.yieldsTo(x) }) {
		return false
	}
	// An owner that upgrades its lock skips the queue. Otherwise it would wait behind transactions
	// that are waiting for it.
	return t.Any(h, o.passes) || t.turn(o, h, w)
}

// turn reports whether nobody who came earlier wants the key in a way that excludes o.
//
// As in PostgreSQL, a new request passes the waiters that are blocked anyway. Otherwise a program that
// shares a row between two transactions would wait for itself whenever somebody has queued in between.
func (t *Table) turn(o *Owner, h uint64, w *Waiter) bool {
	if len(t.queues) == 0 || o.Purpose == ToWatch {
		return true
	}
	for _, q := range t.queues[h] {
		if q == w {
			return true
		}
		if o.yieldsTo(q.Owner) && (w != nil || q.Woken || o.KeepsOrder) {
			return false
		}
	}
	return true
}

// hold gives a free key to o. A request takes the place of its transaction.
func (t *Table) hold(o *Owner, h uint64) {
	if !o.Lasting {
		t.takeOver(o, h)
	}
	if t.holders.Get(h) == nil {
		t.holders.Put(h, o)
	} else {
		t.sharers[h] = append(t.sharers[h], o)
	}
}

// takeOver drops the lasting locks that a request's transaction has on a key.
func (t *Table) takeOver(o *Owner, h uint64) {
	for x := t.Find(h, o.passes); x != nil; x = t.Find(h, o.passes) {
		t.drop(x, h)
	}
}

// drop takes a key from o, if it has it.
func (t *Table) drop(o *Owner, h uint64) {
	rest := t.sharers[h]
	if t.holders.Get(h) == o {
		if len(rest) == 0 {
			t.holders.Remove(h)
			return
		}
		t.holders.Put(h, rest[0])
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

// Release frees all locks of o.
func (t *Table) Release(o *Owner) {
	if i := slices.Index(t.large, o); i >= 0 {
		t.large = slices.Delete(t.large, i, i+1)
		for h := range t.queues {
			t.wake(h)
		}
		return
	}
	if n := len(o.Hashes); n >= manyLocks && n >= t.holders.Len()/4*3 {
		t.releaseMost(o)
		return
	}
	for _, h := range o.Hashes {
		t.drop(o, h)
	}
	if len(t.queues) > 0 {
		for _, h := range o.Hashes {
			t.wake(h)
		}
	}
}

// releaseMost is release for who has most of the locks. All of the group waits for it, and a walk through a
// large table takes much less time than a look at each key. The table gives back its memory too.
func (t *Table) releaseMost(o *Owner) {
	for h := range t.sharers {
		t.drop(o, h)
	}
	t.holders.RemoveAll(o)
	for h := range t.queues {
		t.wake(h)
	}
}

// Adopt gives a PREP that was there before the term its locks; they cannot be
// taken, because no two PREPs share a key (I7).
func (t *Table) Adopt(o *Owner) {
	if len(o.Hashes) >= largeLocks && len(t.large) < maxLarge {
		t.large = append(t.large, o)
		return
	}
	for _, h := range o.Hashes {
		t.holders.Put(h, o)
	}
}

// Enqueue puts o in line for a key: at its end, or at its head if o's transaction
// holds the key already.
func (t *Table) Enqueue(o *Owner, hash uint64) *Waiter {
	w := &Waiter{Owner: o, Hash: hash, Ready: make(chan struct{})}
	at := len(t.queues[hash])
	if t.Any(hash, o.passes) {
		at = 0
	}
	t.queues[hash] = slices.Insert(t.queues[hash], at, w)
	return w
}

// Leave takes w out of its line and lets others have their turn.
func (t *Table) Leave(w *Waiter) {
	q := t.queues[w.Hash]
	i := slices.Index(q, w)
	if i < 0 {
		return
	}
	if q = slices.Delete(q, i, i+1); len(q) == 0 {
		delete(t.queues, w.Hash)
		return
	}
	t.queues[w.Hash] = q
	t.wake(w.Hash)
}

// wake tells those in line for a key that may have it now.
func (t *Table) wake(hash uint64) {
	queue := t.queues[hash]
	if len(queue) == 0 {
		return
	}
	// A queue can have thousands of waiters, and each of them gets here. So Free is asked only about
	// those that nobody ahead excludes, and those that skip the queue because they hold the key.
	holders, ahead := t.Holders(hash), KeyShare
	for i, w := range queue {
		mayBeFree := i == 0 || w.Owner.Purpose == ToWatch || !ahead.Excludes(w.Owner.Strength) || slices.ContainsFunc(holders, w.Owner.passes)
		if mayBeFree && !w.Woken && t.Free(w.Owner, hash, w) {
			w.Woken = true
			close(w.Ready)
		}
		ahead = max(ahead, w.Owner.Strength)
	}
}
