package replica

import (
	"cmp"
	"errors"
	"slices"

	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/replication/raftlog"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

// This file makes the state of a group loadable after its data store has lost some keys, or its node has lost
// the log. It works on the stores of a stopped node.

// PatchState makes the state of a group fit its log, which it creates if there is none. hasHole says whether the
// data store may have lost writes in a range. PatchState reports whether the group may lack its last commits.
func PatchState(log *raftlog.Store, data *store.Store, id schema.GroupID, replica uint64, hasHole func(from, to []byte) bool) (mayLackCommits bool, err error) {
	m, err := newMachine(id, data, raftlog.BootIndex, raftlog.BootTerm)
	if err != nil {
		return false, err
	}
	defer func() { err = errors.Join(err, m.close()) }()
	isHit := func(kind keys.Kind) bool { return hasHole(keys.KindBounds(id, kind)) }
	hadLog, b := slices.Contains(log.Groups(), id), &raftlog.Batch{}
	l, err := raftlog.Open(log, id, 0, b, replica, []uint64{replica})
	if err != nil {
		return false, err
	}
	switch {
	case !hadLog:
		mayLackCommits = true
		l.Reset(b, &pb.SnapshotMetadata{Index: &m.applied, Term: &m.appliedTerm})
		l.Append(b, nil, &pb.HardState{Term: &m.appliedTerm, Vote: new(uint64(0)), Commit: &m.applied})
	case m.applied != l.Last() && isHit(keys.KindApplied), m.applied+1 < l.First(), m.applied > l.Last():
		// It is not known which entries the store has, and applying one twice could double its rows. After
		// an orderly stop, it has all.
		mayLackCommits = true
		term, err := l.Term(l.Last())
		if err = cmp.Or(err, m.batch.Set(keys.Applied(id), appendUint64s(nil, l.Last(), term), nil)); err != nil {
			return false, err
		}
	}
	// An unfinished transaction may have lost some of its writes, and a finished one may have come back.
	if unfinished := []keys.Kind{kindProgress, keys.KindChunk, kindPrep}; slices.ContainsFunc(unfinished, isHit) {
		mayLackCommits = true
		for _, kind := range unfinished {
			from, to := keys.KindBounds(id, kind)
			err = errors.Join(err, m.batch.DeleteRange(from, to, nil))
		}
	}
	return mayLackCommits, errors.Join(err, data.Apply(m.batch), log.Commit(b))
}

// HasHoleInState reports whether a hole touches the keys of a group on which its last commits depend.
func HasHoleInState(id schema.GroupID, hasHole func(from, to []byte) bool) bool {
	kinds := []keys.Kind{keys.KindApplied, keys.KindTxn, kindProgress, keys.KindChunk, kindPrep}
	return slices.ContainsFunc(kinds, func(kind keys.Kind) bool { return hasHole(keys.KindBounds(id, kind)) })
}

// DistrustShard rewrites the state of a shard, or creates it, so that scans read its rows instead of relying on
// its counts or copies. The counts are wrong afterwards, so the table has to be rebuilt.
func DistrustShard(data *store.Store, group schema.GroupID, id schema.ShardID, now schema.Timestamp) error {
	key, s := keys.ShardState(group, id), shardState{id: id}
	value, closer, err := data.Get(key)
	if err == nil {
		s, err = decodeShard(id, value)
		err = errors.Join(err, closer.Close())
	}
	if err != nil && !errors.Is(err, store.ErrNotFound) {
		return err
	}
	// The count is far from 0, because the rest of the log may delete rows, and scans skip empty shards.
	s.rows, s.lastTS = s.rows+1<<30, max(s.lastTS+1, now)
	s.supersededTS = s.lastTS
	b := data.NewBatch()
	return errors.Join(b.Set(key, appendShardState(nil, &s), nil), data.Apply(b), b.Close())
}
