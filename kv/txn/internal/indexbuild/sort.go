package indexbuild

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"

	"golang.org/x/sync/errgroup"

	"github.com/dejaq/fasti/kv/base/admission"
	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/storage/keysort"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/kv/txn/internal/localscan"
	"github.com/dejaq/fasti/meta/schema"
)

// txnBytes returns the size of an index build's transactions. They are large enough for the replicas
// to ingest them as files, but hold up the other commits of their group only briefly.
func (all *Builds) txnBytes() int64 { return min(4<<20, all.MaxTxnBytes/8) }

// nextTxnBytes is txnBytes, but far less while small commits keep arriving, since those wait while a
// transaction is applied. It stays above the size at which the transaction would count as small itself.
func (all *Builds) nextTxnBytes() int64 {
	if all.Admission.IsBusy() {
		return min(80<<10, all.txnBytes())
	}
	return all.txnBytes()
}

// entrySorter sorts the entries of a new index that is not unique, in runs that fit into memory. A
// goroutine commits each run in key order while the scan collects the next one. The files that the
// replicas ingest therefore overlap only if one shard has several runs; compactions merge those.
type entrySorter struct {
	all *Builds

	run keysort.Sorter
	// maxRun bounds a run. Two runs exist at a time, and share takes their memory out of the cache.
	maxRun int
	share  *store.Share
	// prefix is that of the store keys of shard, which has the last entry.
	shard  schema.ShardID
	prefix []byte

	committer errgroup.Group
	out       entryWriter // belongs to the committer
}

// commitSorted is Commit through an entrySorter.
func (b *Build) commitSorted(ctx context.Context, isWanted func(locator []byte) bool) (err error) {
	tx, err := b.Begin(ctx) // it only encodes the entries
	defer func() { err = errors.Join(err, tx.Rollback(ctx)) }()
	if err != nil {
		return err
	}
	share := b.all.Cache.Share(store.Sorting, nil, nil)
	defer share.Hold(0)
	s := &entrySorter{all: b.all, out: entryWriter{build: b}, share: share, maxRun: int(min(32*b.all.txnBytes(), b.all.MaxTxnBytes/8))}
	tx.Divert(func(group schema.GroupID, shard schema.ShardID, key, value []byte) error {
		return s.add(ctx, group, shard, key, value)
	})
	if err = b.WriteIn(ctx, tx, isWanted); err == nil {
		err = s.endRun(ctx)
	}
	if err = cmp.Or(err, s.committer.Wait(), s.out.previous.Wait()); s.out.tx != nil {
		err = errors.Join(err, s.out.tx.Rollback(ctx))
	}
	if err != nil && ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}

func (s *entrySorter) add(ctx context.Context, group schema.GroupID, shard schema.ShardID, key, value []byte) error {
	limit := min(s.maxRun, int(s.share.Limit()/2))
	if shard != s.shard {
		// Runs of different shards do not overlap, so a longer run would only delay the committer.
		limit = min(limit, 2*int(s.all.txnBytes()))
		s.shard, s.prefix = shard, keys.AppendIndexPrefix(s.prefix[:0], group, shard)
	}
	if s.run.Bytes() >= limit {
		if err := s.endRun(ctx); err != nil {
			return err
		}
	}
	s.run.Add(s.prefix, key, value)
	return nil
}

// endRun starts to commit the current run, as soon as the one before it is committed.
func (s *entrySorter) endRun(ctx context.Context) error {
	if err := s.committer.Wait(); err != nil {
		return err
	}
	s.share.Hold(2 * int64(s.run.Bytes()))
	run := s.run.Take()
	s.committer.Go(func() (err error) {
		defer s.all.SurvivePanic(&err)
		return s.commit(ctx, run)
	})
	return nil
}

// commit stores a run. Each transaction stays in one group, so that it commits in one phase.
func (s *entrySorter) commit(ctx context.Context, run []*keysort.Bucket) error {
	out := &s.out
	for _, bucket := range run {
		group, shard := schema.GroupID(binary.BigEndian.Uint32(bucket.Prefix)), localscan.ShardOfKey(bucket.Prefix)
		for key, value := range bucket.Sorted() {
			if out.tx == nil || out.group != group || out.tx.Bytes() >= out.limit {
				if err := out.restart(ctx, group); err != nil {
					return err
				}
			}
			if err := out.put(shard, key, value); err != nil {
				return err
			}
		}
	}
	return out.commit(ctx)
}

// entryWriter is the current transaction of a run.
type entryWriter struct {
	build *Build
	tx    Txn // nil between two transactions
	group schema.GroupID
	put   func(shard schema.ShardID, key, value []byte) error
	limit int64 // of the bytes that tx writes
	// previous commits the transaction before it, so that sorting goes on while the replicas write files.
	previous errgroup.Group
}

// restart commits the current transaction and begins one in a group.
func (w *entryWriter) restart(ctx context.Context, group schema.GroupID) (err error) {
	if err := w.commit(ctx); err != nil {
		return err
	}
	if err := admission.Pace(ctx); err != nil {
		return err
	}
	w.group, w.limit = group, w.build.all.nextTxnBytes()
	if w.tx, err = w.build.Begin(ctx); err != nil {
		return err
	}
	w.put, err = w.tx.InGroup(group)
	return err
}

// commit starts to commit the current transaction, as soon as the one before it is committed.
func (w *entryWriter) commit(ctx context.Context) error {
	if err := w.previous.Wait(); err != nil || w.tx == nil {
		return err
	}
	tx := w.tx
	w.tx = nil
	w.previous.Go(func() (err error) {
		defer w.build.all.SurvivePanic(&err)
		return tx.Commit(ctx)
	})
	return nil
}
