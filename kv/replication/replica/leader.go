package replica

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/dejaq/fasti/kv/base/batch"
	"github.com/dejaq/fasti/kv/base/invariants"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/storage/rowlock"
	"github.com/dejaq/fasti/kv/storage/rowstore"
	"github.com/dejaq/fasti/meta/schema"
)

// leader is the state of a group's leader that is not replicated, such as its locks, the transactions
// being decided, and the reservations of rows. It exists for one term and is lost with it. The
// machine's mu guards its fields, unless their comments say otherwise.
type leader struct {
	g    *Group
	term uint64
	// ready means that the entries of all earlier terms are applied, and that their locks are recovered.
	ready bool
	// up is closed when ready becomes true or the term ends, lost when it ends.
	up, lost chan struct{}

	// inquiries has the callers of askWitness. witness is the position among the voters of the follower to ask first.
	// It belongs to the caller who makes the inquiry, of which there is one at a time.
	inquiries batch.Queue[inquiry]
	witness   int

	locks *rowlock.Table
	// lockGate is nil unless Locks.HoldBack is in force, whose end closes it.
	lockGate chan struct{}
	// active holds the requests that commit, prepare or decide a transaction, one
	// at a time each; the channel is closed when the request ends.
	active map[TxnID]chan struct{}
	// deciding holds the transactions that may commit at a timestamp that is not applied yet (I3).
	// changed is closed when one of them gets its timestamp or ends. It is nil until nextChange is
	// called.
	deciding map[*deciding]struct{}
	changed  chan struct{}
	// prepared holds the locks of the PREPs (I8, I12).
	prepared map[TxnID]*rowlock.Owner
	// writing holds the shards of the transactions whose writes are admitted but not yet applied or
	// dropped. That includes all prepared transactions.
	writing map[TxnID][]shardUse
	// positions has writes.positions for the PREPs.
	positions map[TxnID]int
	// scheduled has the commit timestamps of scheduled PREPs, as far as their anchors have told them.
	scheduled map[TxnID]schema.Timestamp
	// jointCommits is what Group.JointCommits returns.
	jointCommits map[TablePair]int64
	// hasEndedBookings is set by endEarlierBookings. It needs no lock.
	hasEndedBookings atomic.Bool
	// fence guards the rows that are being repacked; nil if there are none.
	fence *Fence
	// repacked is the horizon that the rewrites of idle shards will have set once they are applied.
	repacked schema.Timestamp
	// reserved has the rows that each transaction has reserved in shards with a row limit. The key is a
	// pointer, because a shard's ID can be used again after a drop.
	reserved map[TxnID]map[*shard]int64
	// proposals holds the entries that have been proposed and are not applied yet.
	proposals map[uint64]*proposal
	// resolving holds the transactions that a caller is resolving.
	resolving map[TxnID]*resolution
	// sharedPushes has at most one entry for each of prepared.
	sharedPushes map[TxnID]*sharedPush
	// resolved holds the committed transactions that need their record no more.
	resolved map[TxnID]struct{}
	// seen holds the transactions that the last sweep saw.
	seen map[TxnID]struct{}
	// newest is the newest timestamp that the last sweeps saw, first at noticed.
	newest  schema.Timestamp
	noticed time.Time
}

// deciding is one transaction between the moment it becomes visible here and the
// moment its commit is applied or given up. ts is 0 until the oracle has answered.
type deciding struct {
	txn   TxnID
	ts    schema.Timestamp
	locks *rowlock.Owner // nil if they are not known
	// positions is writes.positions, for a decision.
	positions int
	// queued means that nobody has asked the oracle yet, so ts will be above every present reader's.
	queued bool
	// above is a timestamp that had been handed out before the oracle was asked, or 0. ts will be higher.
	above schema.Timestamp
}

// proposal is an entry on its way through the log.
type proposal struct {
	l            *leader
	term, number uint64
	data         []byte
	// done is called once, with the machine's mu held, when the entry is applied or refused. If the term
	// ends first, it is called with ErrUnknown. It must not block.
	done func(*result)
}

// elected begins a term as leader.
func (d *driver) elected(term uint64) {
	g := d.g
	l := &leader{
		g: g, term: term, up: make(chan struct{}), lost: make(chan struct{}),
		locks: rowlock.NewTable(), active: map[TxnID]chan struct{}{}, deciding: map[*deciding]struct{}{},
		prepared: map[TxnID]*rowlock.Owner{}, reserved: map[TxnID]map[*shard]int64{}, proposals: map[uint64]*proposal{},
		resolving: map[TxnID]*resolution{}, resolved: map[TxnID]struct{}{}, seen: map[TxnID]struct{}{},
		sharedPushes: map[TxnID]*sharedPush{},
		writing:      map[TxnID][]shardUse{}, positions: map[TxnID]int{}, scheduled: map[TxnID]schema.Timestamp{},
	}
	d.leaderTerm = term
	g.m.mu.Lock()
	defer g.m.mu.Unlock()
	for _, s := range g.m.shards.inUse {
		s.reserved = 0
	}
	g.leader = l
}

// deposed ends this replica's term as the leader, if it has one, and wakes all requests that wait in
// it.
func (d *driver) deposed() {
	g := d.g
	d.leaderTerm = 0
	g.m.mu.Lock()
	defer g.m.mu.Unlock()
	g.endTerm(ErrUnknown)
	g.m.told() // what it has told others to collect it may not have collected itself
}

func (g *Group) endTerm(err error) {
	l := g.leader
	if l == nil {
		return
	}
	g.leader = nil
	g.serving.Store(0)
	close(l.lost)
	if !l.ready {
		close(l.up)
	}
	for _, p := range l.proposals {
		g.committer.finish(p, &result{err: err})
	}
}

// newLeader returns the leader of a term if this replica is it and does not serve
// yet.
func (g *Group) newLeader(term uint64) *leader {
	g.m.mu.Lock()
	defer g.m.mu.Unlock()
	if l := g.leader; l != nil && l.term == term && !l.ready {
		return l
	}
	return nil
}

// recover takes the locks of all prepared transactions, and reserves the rows that they insert. Only
// the applier calls it, so the state cannot change meanwhile.
func (l *leader) recover() error {
	for txn, p := range l.g.m.preps {
		w := writes{}
		if err := l.g.eachWriteSet(p, func(ws []byte) error { return w.add(l, ws) }); err != nil {
			return fmt.Errorf("transaction %s: %w", txn, err)
		}
		w.sum()
		o := &rowlock.Owner{Txn: txn, Session: SessionID(0).Or(txn), Strength: w.strength, Hashes: w.hashes, Blind: w.blind()}
		o.Prepared.Store(true)
		l.g.m.mu.Lock()
		l.locks.Adopt(o)
		l.prepared[txn], l.writing[txn], l.positions[txn] = o, w.shards, w.positions
		for _, u := range w.shards {
			if s := l.g.m.shards.use(u.id); s != nil && s.maxRows > 0 {
				l.promise(txn, s, u.inserts)
			}
		}
		l.g.m.mu.Unlock()
	}
	return nil
}

// eachWriteSet calls f with all writes of a prepared transaction.
func (g *Group) eachWriteSet(p *prep, f func(ws []byte) error) error {
	if p.staged > 0 {
		if err := g.m.eachChunk(p.txn, 0, p.staged, f); err != nil {
			return err
		}
	}
	ws, closer, err := g.m.prepWrites(p)
	if err != nil {
		return err
	}
	err = f(ws)
	if e := closer(); err == nil {
		err = e
	}
	return err
}

// serve makes the leader ready.
func (l *leader) serve() {
	if l.g.leader != l {
		return
	}
	l.ready = true
	l.g.serving.Store(l.term)
	close(l.up)
	l.g.committer.wake()
}

// current returns the group's leader if it is this replica, once it serves.
func (g *Group) current(ctx context.Context) (*leader, error) {
	for {
		g.m.mu.Lock()
		l := g.leader
		ready := l != nil && l.ready
		g.m.mu.Unlock()
		switch {
		case g.h.ctx.Err() != nil:
			return nil, ErrClosed
		case l == nil:
			return nil, ErrNotLeader
		case ready:
			return l, nil
		}
		select {
		case <-l.up:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// alive reports whether the term goes on; mu is held.
func (l *leader) alive() bool { return l.g.leader == l }

// notify wakes the goroutines that wait for a change of l.deciding.
func (l *leader) notify() {
	if l.changed != nil {
		close(l.changed)
		l.changed = nil
	}
}

// nextChange returns a channel that the next notify closes. The caller holds mu.
func (l *leader) nextChange() <-chan struct{} {
	if l.changed == nil {
		l.changed = make(chan struct{})
	}
	return l.changed
}

// enter makes a request the only one that works on its transaction, waiting for
// the end of another. It returns the function that ends it.
func (l *leader) enter(ctx context.Context, txn TxnID) (leave func(), err error) {
	mu := &l.g.m.mu
	for {
		mu.Lock()
		if !l.alive() {
			mu.Unlock()
			return nil, ErrNotLeader
		}
		other := l.active[txn]
		if other == nil {
			ch := make(chan struct{})
			l.active[txn] = ch
			mu.Unlock()
			return func() { // with mu held
				delete(l.active, txn)
				if l.prepared[txn] == nil {
					delete(l.writing, txn)
				}
				close(ch)
			}, nil
		}
		mu.Unlock()
		select {
		case <-other:
		case <-l.lost:
			return nil, ErrNotLeader
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// promise reserves n rows of a shard for a transaction.
func (l *leader) promise(txn TxnID, s *shard, n int64) {
	r := l.reserved[txn]
	if r == nil {
		r = map[*shard]int64{}
		l.reserved[txn] = r
	}
	r[s] += n
	s.reserved += n
}

// unreserve releases the reserved rows that a transaction has not used. It does nothing after the term
// has ended, because the reservations have ended with it.
func (l *leader) unreserve(txn TxnID) {
	if !l.alive() {
		return
	}
	for s, n := range l.reserved[txn] {
		s.reserved -= n
	}
	delete(l.reserved, txn)
}

// prepGone releases a transaction's locks and reservations after its prepare record has been removed.
func (g *Group) prepGone(txn TxnID) {
	l := g.leader
	if l == nil {
		return
	}
	if o := l.prepared[txn]; o != nil {
		delete(l.prepared, txn)
		delete(l.sharedPushes, txn)
		delete(l.positions, txn)
		delete(l.scheduled, txn)
		delete(l.writing, txn)
		l.locks.Release(o)
	}
	l.unreserve(txn)
}

// writes is what a leader needs to know of the writes of a transaction.
type writes struct {
	hashes []uint64 // of the keys to be locked
	// positions is how many timestamps the commit needs below its own, as positions in change feeds.
	positions int
	// oldestCheck is the lowest check timestamp of those keys.
	oldestCheck schema.Timestamp
	// strength is the greatest that one of the keys needs: NoKeyUpdate or Update.
	strength Strength
	shards   []shardUse // sorted and distinct after sum
}

// shardUse is what a transaction does to a shard.
type shardUse struct {
	id      schema.ShardID
	inserts int64
	blind   bool // it writes keys there that need not be locked
	ids     idSpan
	// changes is taken when the writes are validated.
	changes rowstore.Changes
}

// add adds a write set to w. An error means that the write set is corrupt.
func (w *writes) add(l *leader, ws []byte) error {
	if len(ws) == 0 {
		return nil
	}
	var u *shardUse
	w.strength = max(w.strength, NoKeyUpdate)
	it := mvcc.ReadWrites(ws)
	for it.Next() {
		if it.Write.Kind == mvcc.Record {
			w.positions = int(min(recordKey(it.Write.Key).LastChange(), mvcc.MaxChanges)) + FeedFrame
			continue
		}
		if u == nil || it.Write.Shard != u.id {
			u = w.recentUse(it.Write.Shard)
		}
		u.inserts += max(0, it.Write.Delta())
		u.ids.add(&it.Write)
		if it.Write.Check == mvcc.None && it.Write.Kind != mvcc.Lock {
			u.blind = true
		} else {
			if len(w.hashes) == 0 || it.Write.CheckTS < w.oldestCheck {
				w.oldestCheck = it.Write.CheckTS
			}
			if len(w.hashes) == cap(w.hashes) {
				w.hashes = slices.Grow(w.hashes, len(w.hashes)) // append would copy a long list five times over
			}
			w.hashes = append(w.hashes, l.locks.Hash(&it.Write))
			if it.Write.Kind != mvcc.Replace {
				w.strength = Update
			}
		}
	}
	return it.Err()
}

// recentUse returns a record for a shard. Writes often alternate between a table's partitions, so it
// looks among the last few records before it adds one. sum merges the duplicates that remain.
func (w *writes) recentUse(id schema.ShardID) *shardUse {
	const searched = 32
	for i := len(w.shards) - 1; i >= max(0, len(w.shards)-searched); i-- {
		if w.shards[i].id == id {
			return &w.shards[i]
		}
	}
	w.shards = append(w.shards, shardUse{id: id})
	return &w.shards[len(w.shards)-1]
}

// sum brings hashes and shards in order, each once.
func (w *writes) sum() {
	w.hashes = rowlock.SortHashes(w.hashes)
	if len(w.shards) < 2 {
		return
	}
	slices.SortStableFunc(w.shards, func(a, b shardUse) int { return a.id.Compare(b.id) })
	out := w.shards[:1]
	for _, u := range w.shards[1:] {
		if last := &out[len(out)-1]; last.id == u.id {
			last.inserts += u.inserts
			last.ids.merge(u.ids)
			last.blind = last.blind || u.blind
		} else {
			out = append(out, u)
		}
	}
	w.shards = out
}

// blind returns the shards with keys that need not be locked, after sum.
func (w *writes) blind() (shards []schema.ShardID) {
	for _, u := range w.shards {
		if u.blind {
			shards = append(shards, u.id)
		}
	}
	return shards
}

// use returns the transaction's use of a shard, which must be among its writes.
func (w *writes) use(id schema.ShardID) *shardUse {
	i, ok := w.search(id)
	invariants.Check(ok, "replica: shard %v is not among the writes", id)
	return &w.shards[i]
}

// has reports whether a shard is written.
func (w *writes) has(id schema.ShardID) bool {
	_, ok := w.search(id)
	return ok
}

func (w *writes) search(id schema.ShardID) (int, bool) {
	return slices.BinarySearchFunc(w.shards, id, func(u shardUse, id schema.ShardID) int { return u.id.Compare(id) })
}
