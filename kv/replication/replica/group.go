package replica

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/dejaq/fasti/kv/base/background"
	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/replication/raftlog"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

// Group is this node's replica of one replication group. It publishes the replica's state, and serves reads
// and changes of shards. Its parts do the other work: Committer, Locks, Mover, Feed, and the driver of Raft.
//
// All exported methods of these types may be called by any number of goroutines. Those that take a context
// return soon after it ends; the effect of a request that is in the log by then is unknown.
type Group struct {
	h   *Host
	id  schema.GroupID
	m   *machine // m.mu guards leader too
	log *raftlog.Log

	driver    driver
	committer Committer

	// ctx ends when the replica is being removed or the Host stops. running counts the applier and
	// the committer, and done is closed when a replica that is being removed has stopped.
	ctx     context.Context
	cancel  context.CancelFunc
	running sync.WaitGroup
	done    chan struct{}

	// These fields publish Raft's state to other goroutines.
	term, commit, leaderID atomic.Uint64
	sole                   atomic.Bool
	voters                 atomic.Pointer[[]uint64] // nil during a change of the voters
	followed               atomic.Bool              // there are other replicas, if only learners

	leader *leader
	// serving is the term of leader once it is ready, 0 for none.
	serving atomic.Uint64
	applyq  applyQueue
	folding atomic.Bool // the applier is asked to fold shards
	silent  atomic.Bool // see SetSilent
	// durable is the applied index that a crash cannot undo.
	durable atomic.Uint64
	size    atomic.Int64 // of the group in the data store, in bytes; 0 for the only replica
	// shared means that Local must write its rewrites to the log, because there are other replicas and
	// all store their rows in the same format. Only the applier writes it.
	shared atomic.Bool

	// smallCommitAt is when the last small commit began here, in ns since the Unix epoch.
	smallCommitAt atomic.Int64
	debts         followerDebts

	reliance   reliance
	completion completion
}

// openGroup recovers a group. It loads the state from the data store, and opens the log that continues
// it.
func openGroup(h *Host, id schema.GroupID, boot *raftlog.Batch, replica uint64, voters []uint64) (*Group, error) {
	g := &Group{h: h, id: id, done: make(chan struct{})}
	g.driver.init(g)
	g.committer.init(g)
	g.applyq.init()
	var err error
	cache := int(h.logEntries.Limit()) / max(len(h.opts.Groups), len(h.list())+1)
	if g.log, err = raftlog.Open(h.opts.Log, id, cache, boot, replica, voters); err != nil {
		return nil, fmt.Errorf("log of group %d: %w", id, err)
	}
	g.log.State = func() (*pb.SnapshotMetadata, error) { return g.driver.snapshotOf(h.opts.Data.Reader()) }
	index, term := g.log.Origin()
	if g.m, err = newMachine(id, h.opts.Data, index, term); err != nil {
		return nil, err
	}
	g.m.prepGone, g.m.group = g.prepGone, g
	g.m.rowLog = rowLog{tracked: h.tracksRows, share: h.opts.Data.Cache().Share(store.WrittenRows, &g.m.mu, g.m.rowLog.trim)}
	if err := g.m.openRows(h.rows); err != nil {
		return nil, err
	}
	g.m.clock, g.m.movesBegun = &h.commits, &h.movesBegun
	g.m.told = func() { background.Signal(h.collectable) }
	g.log.FinishInstall(boot, g.m.applied, g.m.appliedTerm)
	if g.m.members != nil {
		g.log.Conf = g.m.members
	}
	if g.m.applied == index || single(g.log.Conf) {
		if err := errors.Join(g.m.setAlike(), g.m.applyBatch()); err != nil {
			return nil, err
		}
	}
	g.setSole(g.log.Conf)
	applied := g.m.applied
	if last := g.log.Last(); applied > last {
		return nil, fmt.Errorf("group %d: data at index %d is ahead of the log at %d: the log is lost or of another node", id, applied, last)
	}
	if first := g.log.First(); applied < first-1 {
		return nil, fmt.Errorf("group %d: data at index %d, the log begins at %d: %w", id, applied, first, ErrDataBehindLog)
	}
	if g.log.Hard.GetCommit() < applied {
		// A new commit index alone is not synced.
		g.log.Hard.Commit = &applied
	}
	g.term.Store(g.log.Hard.GetTerm())
	g.commit.Store(g.log.Hard.GetCommit())
	return g, nil
}

// start gives the group to a worker.
func (g *Group) start(w *worker) error {
	g.ctx, g.cancel = context.WithCancel(g.h.ctx)
	if err := g.driver.start(w); err != nil {
		return fmt.Errorf("group %d: %w", g.id, err)
	}
	return nil
}

// ID returns the group's id.
func (g *Group) ID() schema.GroupID { return g.id }

// OpenShards makes shards take writes; rev is the metadata revision that created
// them. A shard that is open or full stays as it is.
func (g *Group) OpenShards(ctx context.Context, shards []ShardOpen, rev int64) error {
	l, err := g.current(ctx)
	if err != nil {
		return err
	}
	for part := range slices.Chunk(shards, MaxInline/(keys.ShardLen+8)) {
		if g.HasShards(part) {
			continue
		}
		_, err := l.submit(ctx, cmdOpenShards, 16+(keys.ShardLen+8)*len(part), func(b []byte) []byte {
			return appendOpenShards(b, part, rev)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// HasShards reports whether OpenShards has nothing to do for any of the shards.
func (g *Group) HasShards(shards []ShardOpen) bool {
	g.m.mu.Lock()
	defer g.m.mu.Unlock()
	return !slices.ContainsFunc(shards, func(s ShardOpen) bool { return !g.m.shards.has(s.ID) })
}

// Reserve reserves up to n more rows of a shard for a transaction, and returns how many it has
// reserved. That is fewer than n near the shard's row limit, and 0 if the shard is full. The commit or
// Resolve releases the rows that the transaction has not used. A reservation ends with the leader's
// term, and Commit and Prepare then reserve the rows again.
func (g *Group) Reserve(txn TxnID, shard schema.ShardID, n int64) (int64, error) {
	g.m.mu.Lock()
	defer g.m.mu.Unlock()
	l := g.leader
	if l == nil || !l.ready {
		return 0, g.h.closedOr(ErrNotLeader)
	}
	s := g.m.shards.use(shard)
	if s == nil {
		return 0, fmt.Errorf("%w: %v", ErrShardNotOpen, shard)
	}
	if s.maxRows == 0 || n <= 0 {
		return max(0, n), nil
	}
	if n = min(n, s.room()); n > 0 {
		l.promise(txn, s, n)
	}
	return n, nil
}

// Stage stores one chunk of a transaction's writes, which is a mvcc.WriteSet of at most MaxChunk bytes.
// Chunks are numbered from 0 without a gap, below 65536. Staging a chunk again replaces it. Calls for
// several chunks may run concurrently. The caller must finish with Commit, Prepare or Resolve.
//
// If a key is written more than once, the write in the higher chunk wins. A write in the request's
// WriteSet wins over all chunks.
func (g *Group) Stage(ctx context.Context, txn TxnID, chunk uint32, ws []byte) error {
	if len(ws) > MaxChunk || chunk >= maxChunks {
		return ErrTooLarge
	}
	l, err := g.current(ctx)
	if err != nil {
		return err
	}
	_, err = l.submit(ctx, cmdStage, keys.TxnLen+4+len(ws), func(b []byte) []byte {
		b = append(b, txn[:]...)
		b = binary.LittleEndian.AppendUint32(b, chunk)
		return append(b, ws...)
	})
	return err
}

// Chunk returns a copy of a chunk that Stage has stored.
func (g *Group) Chunk(ctx context.Context, txn TxnID, chunk uint32) ([]byte, error) {
	data := g.h.opts.Data
	mark := data.Mark()
	l, err := g.current(ctx)
	if err != nil {
		return nil, err
	}
	// A deposed leader may lack the chunk, or have an earlier one of that number.
	if err := l.confirm(ctx); err != nil {
		return nil, err
	}
	ws, closer, err := data.Reader().Get(keys.Chunk(g.id, txn, chunk))
	if err == nil {
		ws = slices.Clone(ws)
		err = closer.Close()
	}
	if err := cmp.Or(mark.Check(func(id schema.GroupID) bool { return id == g.id }), err); err != nil {
		return nil, fmt.Errorf("staged chunk %d of group %d: %w", chunk, g.id, err)
	}
	return ws, nil
}

// DropTable removes all rows and shards of a table from the group. Writes of
// transactions still in flight vanish with them.
func (g *Group) DropTable(ctx context.Context, table schema.TableID) error {
	l, err := g.current(ctx)
	if err != nil {
		return err
	}
	_, err = l.submit(ctx, cmdDropTable, binary.MaxVarintLen32, func(b []byte) []byte {
		return binary.AppendUvarint(b, uint64(table))
	})
	return err
}

// DropIndex removes the entries of an index that nobody reads or writes any more.
func (g *Group) DropIndex(ctx context.Context, table, index schema.TableID) error {
	l, err := g.current(ctx)
	if err != nil {
		return err
	}
	// The entry is quick once the shards have settled.
	if err := g.Settle(ctx, table); err != nil {
		return err
	}
	_, err = l.submit(ctx, cmdDropIndex, 2*binary.MaxVarintLen32, func(b []byte) []byte {
		return binary.AppendUvarint(binary.AppendUvarint(b, uint64(table)), uint64(index))
	})
	return err
}

// DropShards removes shards of a table with their rows and entries. Their segments stay.
func (g *Group) DropShards(ctx context.Context, ids []schema.ShardID) error {
	l, err := g.current(ctx)
	if err != nil {
		return err
	}
	for part := range slices.Chunk(ids, MaxInline/keys.ShardLen/2) {
		_, err := l.submit(ctx, cmdDropShards, binary.MaxVarintLen32+keys.ShardLen*len(part), func(b []byte) []byte {
			return appendShardIDs(b, part)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// Shard returns the figures of one shard.
func (g *Group) Shard(id schema.ShardID) (ShardStat, bool) {
	g.m.mu.Lock()
	defer g.m.mu.Unlock()
	s, used := g.m.shards.find(id)
	if s == nil {
		return ShardStat{}, false
	}
	return s.stat(used), true
}

// LastTS sets dst[i] to the newest commit timestamp of shard ids[i], 0 for a shard
// that the group does not have.
func (g *Group) LastTS(ids []schema.ShardID, dst []schema.Timestamp) { g.LastCommits(ids, dst, nil) }

// LastCommits is LastTS. Unless areEmpty is nil, it also notes there which shards that commit has left without rows.
func (g *Group) LastCommits(ids []schema.ShardID, dst []schema.Timestamp, areEmpty []bool) {
	g.m.mu.Lock()
	defer g.m.mu.Unlock()
	g.m.shards.lastCommits(ids, dst, areEmpty)
}

// Shards returns the figures of the shards of a table in the group, in order of
// their ids; table 0 stands for all.
func (g *Group) Shards(table schema.TableID) []ShardStat {
	g.m.mu.Lock()
	defer g.m.mu.Unlock()
	var out []ShardStat
	if t := g.m.shards.table(table); t != nil {
		out = make([]ShardStat, 0, t.count)
	}
	g.m.shards.each(table, 0, func(s *shardState, used *shard) { out = append(out, s.stat(used)) })
	return out
}

// Written is Shards for those of all tables that have a commit above a timestamp.
func (g *Group) Written(since schema.Timestamp) (out []ShardStat) {
	g.m.mu.Lock()
	defer g.m.mu.Unlock()
	g.m.shards.eachAfter(0, since, func(s *shardState, used *shard) { out = append(out, s.stat(used)) })
	return out
}

// Info describes the group. On the leader it asks the worker how far the other
// replicas are.
func (g *Group) Info() GroupInfo {
	i := GroupInfo{
		ID: g.id, Replica: g.log.Replica, Leader: g.leaderID.Load(), Leading: g.serving.Load() != 0,
		Term: g.term.Load(), First: g.log.First(), Last: g.log.Last(), Committed: g.commit.Load(),
		Durable: g.durable.Load(), LogBytes: g.log.Bytes(),
	}
	g.m.mu.Lock()
	i.Applied, i.Shards, i.Prepared = g.m.applied, g.m.shards.count, len(g.m.preps)
	i.Records = len(g.m.one) + len(g.m.two)
	g.m.mu.Unlock()
	i.Committed = max(i.Committed, i.Applied)
	ch := make(chan []ReplicaInfo, 1)
	g.driver.post(func(in *letters) { in.calls = append(in.calls, func() { ch <- g.driver.replicas() }) })
	select {
	case i.Replicas = <-ch:
	case <-g.ctx.Done():
	}
	return i
}

// unknown returns the error of a request that was given up in the log.
func unknown(ctx context.Context) error { return fmt.Errorf("%w: %w", ErrUnknown, ctx.Err()) }
