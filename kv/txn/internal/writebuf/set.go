package writebuf

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/replication/route"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/kv/storage/writeindex"
	"github.com/dejaq/fasti/meta/schema"
)

// Env has the limits and the memory that the buffers of all transactions on a node share.
type Env struct {
	// MaxBytes bounds the writes of one transaction. A write beyond it fails with TooLarge.
	MaxBytes int64
	TooLarge error
	// StageBytes is how much of a buffer stays in memory, and StageCalls how many of its chunks may
	// be on their way into the log at once.
	StageBytes, StageCalls int
	// SortWalks is how many scans walk through the writes before these are indexed.
	SortWalks int
	// Space has the memory and the files of those indexes.
	Space writeindex.Space
	// Cached has the memory of the ChunkCaches of all scans together.
	Cached *store.Share
	// Shared reports whether groups may be led by other nodes.
	Shared func() bool
	// Halted ends when the node stops waiting for groups.
	Halted context.Context
	Logger *slog.Logger

	spareChunks sync.Pool // of *chunk
	siteIndexes siteIndexes
}

// Set has the writes of one transaction. It must not be copied after Add.
type Set struct {
	Txn replica.TxnID
	// Buffers has a buffer for each group, in the order of their first use.
	Buffers []*Buffer
	// IsUnlimited exempts the transaction from Env.MaxBytes.
	IsUnlimited bool
	// Refuse is set while another node's transaction is on loan here. It returns the error for writes that
	// could not go back with it, because they are too many or would have to be staged.
	Refuse func() error

	env   *Env
	bytes int64
	// recordBytes is the part of bytes that records take, and changes counts those ever recorded.
	recordBytes  int64
	changes      int
	recordBuffer *Buffer
	// recordGap is the largest gap that a record has asked for.
	recordGap int
	// ctx is the context of the calls that stage chunks. The first of them creates it.
	ctx     context.Context
	cancel  context.CancelFunc
	ctxOnce sync.Once
}

// NewSet returns an empty set. The caller closes it.
func (e *Env) NewSet(txn replica.TxnID) Set { return Set{Txn: txn, env: e} }

// Bytes returns the size of all writes, staged or not, without the records.
func (s *Set) Bytes() int64 { return s.bytes - s.recordBytes }

// Add adds the buffer of a group. With shortLived it uses recycled memory, which a transaction that
// stays open for long and writes little would waste.
func (s *Set) Add(group *route.Group, shortLived bool) *Buffer {
	buf := &Buffer{set: s, Group: group, shortLived: shortLived}
	s.Buffers = append(s.Buffers, buf)
	return buf
}

// Abandon waits for the chunks that are being staged, and returns the groups that have to be told
// to forget the transaction. It cancels those calls only after the timeout, because a cancelled call
// may still take effect after its group was told.
func (s *Set) Abandon(timeout time.Duration) (groups []*route.Group) {
	if s.cancel != nil {
		late := time.AfterFunc(timeout, s.cancel)
		defer late.Stop()
	}
	for _, buf := range s.Buffers {
		if buf.wg.Wait(); buf.NeedsRelease() {
			groups = append(groups, buf.Group)
		}
	}
	return groups
}

// Close releases the buffers.
func (s *Set) Close() {
	if s.cancel != nil {
		s.cancel()
	}
	for _, buf := range s.Buffers {
		buf.unsort(Position{})
	}
	s.Buffers = nil
}

// EachWrite calls f for all writes to a table, including those of the current statement. The writes
// of each group come in their order.
func (s *Set) EachWrite(storage schema.TableID, f func(*mvcc.Write)) error {
	for _, buf := range s.Buffers {
		for i, p := range buf.chunks {
			if open := buf.open && i == len(buf.chunks)-1; !open && !p.has(storage) {
				continue
			}
			ws, err := buf.bytes(p, i, nil)
			if err != nil {
				return err
			}
			it := mvcc.ReadWrites(ws)
			for it.Next() {
				if it.Write.Shard.Table == storage {
					f(&it.Write)
				}
			}
			if err := it.Err(); err != nil {
				return err
			}
		}
	}
	return nil
}
