package replica

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/replication/raftlog"
	"github.com/dejaq/fasti/kv/storage/rowstore"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

// Kinds of keys in the data store that only this package knows; doc.go draws them.
const (
	kindMembers   keys.Kind = 0x02
	kindBound     keys.Kind = 0x03
	kindFloors    keys.Kind = 0x04
	kindAlike     keys.Kind = 0x07
	kindPiece     keys.Kind = 0x08
	kindMove      keys.Kind = 0x09
	kindLastMove  keys.Kind = 0x0a
	kindProgress  keys.Kind = 0x0b
	kindFeedState keys.Kind = 0x0c
	kindWithheld  keys.Kind = 0x0d
	kindFeed      keys.Kind = 'f'
	kindPrep      keys.Kind = 'q'
	kindPack      keys.Kind = 'y'
)

// machine is the replicated state of a group, which results from applying its log entries in order.
// Nothing in it depends on a clock, randomness, map order or leadership (I5).
//
// Only one goroutine at a time applies entries, and only that goroutine writes the fields. It does so
// under mu, after the data store has the data that they describe. It may read them without mu.
type machine struct {
	gid  schema.GroupID
	data *store.Store
	// prepGone is called with mu held after a PREP was removed.
	prepGone func(TxnID)
	// told is called after a cmdCollect; it must not block.
	told func()
	// group is nil in a machine without a Host.
	group *Group
	// rows is locked while an entry is applied. It is nil before openRows.
	rows *rowstore.Group
	// closing ends an apply that takes seconds.
	closing atomic.Bool
	clock   *commitClock // the host's
	// highest is raised to a commit's timestamp before its versions are applied. It starts at 0 in each process.
	highest atomic.Uint64
	watches indexWatches
	// moves is replicated state that scans read without mu. taps are those of the running Exports;
	// they change under mu too.
	moves      atomic.Pointer[Moves]
	taps       atomic.Pointer[[]*tap]
	movesBegun *atomic.Uint64 // the host's
	// ownRows is set in a machine without a Host.
	ownRows *rowstore.Store

	mu sync.Mutex
	replicated
	// toldHorizons are the horizons of the last cmdCollect. All commits at or below them are applied.
	toldHorizons Horizons
	// advanced, unless nil, is closed when applied grows. It is guarded by mu.
	advanced chan struct{}

	// The applier's own.
	nextFeed feedState // feed with the current entry
	batch    *store.Batch
	key      []byte
	// isWritingAhead is set during a step of a scheduled commit.
	isWritingAhead bool
	touched        []*shard // with a delta not yet published

	logged loggedShards
	rowLog rowLog
}

// replicated is the part of the state that is the same in all replicas at the same applied index.
type replicated struct {
	applied     uint64 // index of the newest entry applied
	appliedTerm uint64 // its term
	members     *pb.ConfState
	bound       schema.Timestamp // no timestamp at or above it was handed out
	floorOne    schema.Timestamp // of one-phase commits, see dropRecords
	floorTwo    schema.Timestamp // of two-phase commits
	shards      *shardSet        // even the applier needs mu for it, except in shardToWrite
	preps       map[TxnID]*prep
	staged      map[TxnID]*chunkSet
	progress    map[TxnID]progress         // of the PREPs that are partly resolved
	withheld    map[TxnID]withheld         // of the scheduled ones among them
	one         map[TxnID]schema.Timestamp // records of one-phase commits
	packs       []pack                     // where they are stored, by rising index
	two         map[TxnID]*decision        // records of two-phase transactions
	newest      schema.Timestamp           // of all records there ever were, or lower after a restart
	feed        feedState
	// lastMove is the highest ID of a move that has begun or ended here.
	lastMove schema.Timestamp
	// alike means that all replicas store their rows in the same format. It is false for a group from
	// before cmdRewrite, whose leaders wrote segments only for themselves. It becomes true once such a
	// group has had a single replica.
	alike bool
}

// pack is the stored form of the records of one entry.
type pack struct {
	index  uint64
	newest schema.Timestamp
	txns   []TxnID
}

// decision is the record of a two-phase transaction. The anchor has one from its decision on. Each other
// participant has one from its cmdResolveAndRecord of a commit on, without the list of participants.
type decision struct {
	Outcome
	// decided is the commit timestamp or, of an abort, a timestamp above every
	// attempt that came before it.
	decided      schema.Timestamp
	participants []schema.GroupID
}

// isAwaited reports whether other groups may still have to learn of a commit from this record.
func (d *decision) isAwaited() bool { return d.Committed && len(d.participants) > 0 }

// chunkSet is which chunks of a transaction are staged.
type chunkSet struct {
	bits  []uint64
	count uint32
	max   uint32
}

// maxChunks bounds the number of a chunk.
const maxChunks = 1 << 16

func (c *chunkSet) add(n uint32) {
	for int(n/64) >= len(c.bits) {
		c.bits = append(c.bits, 0)
	}
	if b := uint64(1) << (n % 64); c.bits[n/64]&b == 0 {
		c.bits[n/64] |= b
		c.count++
	}
	c.max = max(c.max, n)
}

// complete reports whether exactly the chunks 0 … n-1 are there. A nil set is empty.
func (c *chunkSet) complete(n uint32) bool {
	if c == nil {
		return n == 0
	}
	return c.count == n && c.max == n-1
}

// newMachine loads the state of a group from the data store; index and term are those of
// the empty state that it begins with.
func newMachine(gid schema.GroupID, data *store.Store, index, term uint64) (*machine, error) {
	m := &machine{gid: gid, data: data, prepGone: func(TxnID) {}, told: func() {}, clock: new(commitClock), replicated: replicated{
		applied: index, appliedTerm: term,
		shards: newShardSet(), preps: map[TxnID]*prep{}, staged: map[TxnID]*chunkSet{}, progress: map[TxnID]progress{},
		one: map[TxnID]schema.Timestamp{}, two: map[TxnID]*decision{}, withheld: map[TxnID]withheld{},
	}}
	for _, kind := range []keys.Kind{keys.KindApplied, kindMembers, kindBound, kindFloors, kindAlike, kindMove, kindLastMove, kindProgress, kindWithheld, kindFeedState, keys.KindChunk, keys.KindShard, kindPrep, keys.KindTxn, kindPack} {
		if err := m.load(kind); err != nil {
			return nil, fmt.Errorf("load group %d: %w", gid, err)
		}
	}
	m.shards.endPage()
	m.batch, m.movesBegun = data.NewBatch(), new(atomic.Uint64)
	return m, nil
}

// reload takes the state from the data store after a snapshot was put into it.
func (m *machine) reload() error {
	fresh, err := newMachine(m.gid, m.data, 0, 0)
	if err != nil {
		return err
	}
	m.mu.Lock()
	m.replicated, m.nextFeed = fresh.replicated, fresh.feed
	m.moves.Store(fresh.moves.Load())
	m.movesBegun.Add(1)
	m.mu.Unlock()
	return fresh.close()
}

func (m *machine) load(kind keys.Kind) (err error) {
	from, to := keys.KindBounds(m.gid, kind)
	it, err := m.data.NewIter(&store.IterOptions{LowerBound: from, UpperBound: to})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, it.Close()) }()
	for ok := it.First(); ok; ok = it.Next() {
		v, err := it.ValueAndErr()
		if err != nil {
			return err
		}
		if err := m.loadKey(kind, it.Key()[5:len(it.Key())-1], v); err != nil {
			return fmt.Errorf("key %x: %w", it.Key(), err)
		}
	}
	return nil
}

// loadKey loads one stored key and its value into the state. key is the part between the kind and the
// terminator.
func (m *machine) loadKey(kind keys.Kind, key, v []byte) error {
	r := reader{b: v}
	switch kind {
	case keys.KindApplied:
		m.applied, m.appliedTerm = r.uint64(), r.uint64()
	case kindMembers:
		var err error
		_, m.members, err = raftlog.DecodeMembers(v)
		return err
	case kindBound:
		m.bound = r.ts()
	case kindFloors:
		m.floorOne, m.floorTwo = r.ts(), r.ts()
	case kindMove:
		return m.loadMove(key, v)
	case kindLastMove:
		m.lastMove = r.ts()
	case kindProgress:
		return m.loadProgress(key, &r)
	case kindWithheld:
		return m.loadWithheld(key, &r)
	case kindFeedState:
		m.feed = feedState{r.ts(), r.ts(), r.uint64()}
		m.nextFeed = m.feed
	case kindAlike:
		m.alike = true
	case keys.KindChunk:
		if len(key) != keys.TxnLen+4 {
			return errors.New("length of a chunk's key")
		}
		m.stage(TxnID(key[:keys.TxnLen]), binary.BigEndian.Uint32(key[keys.TxnLen:]))
		return nil
	case keys.KindShard:
		if len(key) != keys.ShardLen {
			return errors.New("length of a shard's key")
		}
		s, err := decodeShard(keys.Shard(key), v)
		s.aheadTS = m.newestWithheld(s.id)
		m.shards.load(s)
		return err
	case kindPrep:
		p, _, err := decodePrep(v)
		if err == nil {
			m.preps[p.txn] = p
		}
		return err
	case keys.KindTxn:
		if len(key) != keys.TxnLen {
			return errors.New("length of a record's key")
		}
		d, err := decodeDecision(v)
		if err == nil {
			m.two[TxnID(key)] = d
			m.newest = max(m.newest, d.decided)
		}
		return err
	case kindPack:
		if len(key) != 8 {
			return errors.New("length of a pack's key")
		}
		return m.loadPack(binary.BigEndian.Uint64(key), v)
	}
	return r.done()
}

func (m *machine) stage(txn TxnID, chunk uint32) {
	c := m.staged[txn]
	if c == nil {
		c = &chunkSet{}
		m.staged[txn] = c
	}
	c.add(chunk)
}

// close releases what the applier and the rows in memory hold.
func (m *machine) close() error {
	if m.rows != nil {
		m.rows.Close()
	}
	if m.rowLog.share != nil {
		m.rowLog.share.Close()
	}
	if m.ownRows != nil {
		m.ownRows.Close()
	}
	return m.batch.Close()
}

// errStale refuses an entry that was evaluated in one term, but reached the log in another. Its checks
// may no longer hold.
var errStale = fmt.Errorf("%w: the term ended", ErrNotLeader)

// result tells what an applied entry did.
type result struct {
	cmd          command
	term, number uint64 // which proposal it was
	err          error  // nothing was done, and why
	outcome      Outcome
	commits      []commitResult // of cmdCommit, in the order of its items
	reshaped     []bool         // of cmdRewrite: in which of its shards something was done
}

// commitResult is the outcome of one transaction of a cmdCommit.
type commitResult struct {
	ts  schema.Timestamp
	err error
}

// apply applies the entry after m.applied. When the data store has its effects,
// it publishes them and calls done, both in one critical section of mu. An error
// means that this replica cannot go on.
func (m *machine) apply(index, term uint64, data []byte, done func(*result)) error {
	if index != m.applied+1 {
		return fmt.Errorf("replica: entry %d of group %d applied after %d", index, m.gid, m.applied)
	}
	m.rows.Lock()
	defer m.rows.Unlock()
	res, publish := &result{}, func() {}
	if len(data) > 0 {
		cmd, eval, number, body, err := decodeHeader(data)
		if err != nil {
			return err
		}
		res.cmd, res.term, res.number = cmd, eval, number
		if eval != term {
			res.err = errStale
		} else if p, err := m.command(index, cmd, body, res); err != nil {
			return fmt.Errorf("apply %s at %d of group %d: %w", cmd, index, m.gid, err)
		} else if p != nil {
			publish = p
		}
	}
	return m.finish(index, term, func() { publish(); done(res) })
}

// command adds the effects of a command to m.batch and returns what publishes them
// in memory, nil if there are none.
func (m *machine) command(index uint64, cmd command, body []byte, res *result) (func(), error) {
	// The count rises before the rows go, so that a follower's reader can tell afterwards that it may have missed some.
	if m.group != nil && (cmd == cmdDropTable || cmd == cmdDropShards || cmd == cmdDropIndex) {
		m.group.h.drops.Add(1)
	}
	switch cmd {
	case cmdCommit:
		return m.commit(index, body, res)
	case cmdStage:
		return m.stageChunk(body, res)
	case cmdPrepare:
		return m.prepare(body, res)
	case cmdDecide:
		return m.decide(body, res)
	case cmdResolve, cmdResolveAndRecord:
		return m.resolve(body, cmd == cmdResolveAndRecord, res)
	case cmdResolveStep:
		return m.resolveStep(body)
	case cmdTrimFeed:
		return nil, m.trimFeed(body)
	case cmdOpenShards:
		return m.openShards(body)
	case cmdDropTable:
		return m.dropTable(body)
	case cmdDropShards:
		return m.dropShards(body)
	case cmdDropRecords:
		return m.dropRecords(body)
	case cmdBound:
		return m.setBound(body)
	case cmdCollect:
		return m.collectable(body)
	case cmdPiece:
		return nil, m.piece(body)
	case cmdRewrite, cmdFencedRewrite, cmdPackIndexes:
		return nil, m.rewrite(cmd, body, res)
	case cmdMove:
		return m.move(body, res)
	case cmdDropIndex:
		return nil, m.dropIndex(body)
	case cmdForget:
		return nil, m.forgetPast(body)
	case cmdCheckpoint:
		return nil, m.applyCheckpoint(body)
	case cmdPredecessors:
		return nil, m.applyPredecessors(body)
	case cmdRebuild:
		m.rows.BeginRebuild()
		return nil, nil
	}
	return nil, fmt.Errorf("unknown %s", cmd)
}

// setMembers applies a change of the group's members.
func (m *machine) setMembers(index, term uint64, members *pb.ConfState, done func()) error {
	m.key = keys.AppendEnd(keys.AppendPrefix(m.key[:0], m.gid, kindMembers))
	if err := m.batch.Set(m.key, raftlog.EncodeMembers(0, members), nil); err != nil {
		return err
	}
	if single(members) {
		if err := m.setAlike(); err != nil {
			return err
		}
	}
	return m.finish(index, term, func() {
		m.members = members
		done()
	})
}

// setAlike notes that replicas do not differ, since there are no others yet.
func (m *machine) setAlike() error {
	m.alike = true
	return m.batch.Set(keys.AppendEnd(keys.AppendPrefix(nil, m.gid, kindAlike)), nil, nil)
}

// finish adds the applied state to the batch, applies it and publishes (I1).
func (m *machine) finish(index, term uint64, publish func()) error {
	if err := cmp.Or(m.putShards(), m.putFeedState()); err != nil {
		return err
	}
	op := m.batch.SetDeferred(6, 16)
	keys.AppendEnd(keys.AppendPrefix(op.Key[:0], m.gid, keys.KindApplied))
	appendUint64s(op.Value[:0], index, term)
	if err := op.Finish(); err != nil {
		return err
	}
	if err := m.applyBatch(); err != nil {
		return err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.applied, m.appliedTerm, m.feed = index, term, m.nextFeed
	m.publishShards()
	publish()
	if m.advanced != nil {
		close(m.advanced)
		m.advanced = nil
	}
	return nil
}

func (m *machine) applyBatch() error {
	if err := m.data.Apply(m.batch); err != nil {
		return err
	}
	m.batch.Reset()
	return nil
}

// setBound raises the oracle's bound: body is the bound.
func (m *machine) setBound(body []byte) (func(), error) {
	r := reader{b: body}
	bound := r.ts()
	if err := r.done(); err != nil || bound <= m.bound {
		return nil, err
	}
	m.key = keys.AppendEnd(keys.AppendPrefix(m.key[:0], m.gid, kindBound))
	if err := m.batch.Set(m.key, appendTS(nil, bound), nil); err != nil {
		return nil, err
	}
	return func() { m.bound = bound }, nil
}
