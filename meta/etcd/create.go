package etcd

import (
	"context"
	"errors"
	"slices"

	"github.com/dejaq/fasti/meta/etcd/member"
)

// This file creates a new store from the files of a member that has lost its majority.
//
// etcd's own forced new cluster is not used, for three reasons. It discards the log entries that the
// member does not know to be committed, although they may have been acknowledged. It cannot start
// from a learner. And it keeps the old revisions, some of which the lost members have used already.

// Salvage is what etcdserver.ReadSalvage finds in those files.
type Salvage = member.Salvage

// Create makes a store with one member in o.Dir, which must be new. The store has the given keys,
// all at revisions above after, and no manager.
func Create(ctx context.Context, o Options, kvs []KV, after int64) error {
	// The jump of the revision is not in the log. A member that joins later must therefore start from a
	// snapshot of the database, because replaying the log from its start would give it other revisions.
	// A store that is reopened after a snapshot no longer has the start of its log.
	first := o
	first.snapshotEagerly = true
	s, err := Open(ctx, first)
	if err != nil {
		return err
	}
	for range 4 { // entries that change no key
		if _, err := s.Txn(ctx, Txn{Then: []Op{Delete(managerKey)}}); err != nil && !errors.Is(err, ErrUncertain) {
			return errors.Join(err, s.Close())
		}
	}
	s.local.Load().server.SkipRevisions(after)
	if err := s.Close(); err != nil {
		return err
	}
	if ok, err := o.Program.HasSnapshot(o.Dir); err != nil || !ok {
		return errors.Join(errors.New("etcd: the new store has taken no snapshot"), err)
	}
	if s, err = Open(ctx, o); err != nil {
		return err
	}
	return errors.Join(s.load(ctx, slices.DeleteFunc(slices.Clone(kvs), func(kv KV) bool { return kv.Key == managerKey })), s.Close())
}

// load stores keys in as many transactions as they need.
func (s *Store) load(ctx context.Context, kvs []KV) error {
	const batchBytes = 1 << 20
	for len(kvs) > 0 {
		var ops []Op
		for size := 0; len(kvs) > 0 && len(ops) < MaxTxnOps; kvs = kvs[1:] {
			op := Put(kvs[0].Key, kvs[0].Value)
			if size += op.Size(); size > batchBytes && len(ops) > 0 {
				break
			}
			ops = append(ops, op)
		}
		err := s.Retry(ctx, func(ctx context.Context) error {
			_, err := s.Txn(ctx, Txn{Then: ops})
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}
