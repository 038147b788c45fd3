package etcdserver

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime/debug"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/etcdserver/txn"
	"go.etcd.io/etcd/server/v3/lease"
	"go.etcd.io/etcd/server/v3/storage/backend"
	"go.etcd.io/etcd/server/v3/storage/datadir"
	"go.etcd.io/etcd/server/v3/storage/mvcc"
	etcdschema "go.etcd.io/etcd/server/v3/storage/schema"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/etcd/server/v3/storage/wal/walpb"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"google.golang.org/protobuf/proto"

	"github.com/dejaq/fasti/meta/etcd/member"
)

// This file reads a member's files without a majority. etcd.Create makes a new store from the result.

// ReadSalvage reads the voter or learner in dir, which must not be running. It changes nothing in
// dir and uses no network.
func ReadSalvage(ctx context.Context, dir string) (*member.Salvage, error) {
	return ReadSalvageFrom(ctx, dir, DatabaseAndLog)
}

// Source names the files of a member that are read.
type Source uint8

const (
	// DatabaseAndLog is what a member reads when it starts.
	DatabaseAndLog Source = iota
	// OnlyLog fails once the start of the log has been purged. It is wrong for a store that Create has made.
	OnlyLog
	// OnlyDatabase lacks the changes of the last moment before a crash.
	OnlyDatabase
)

// ReadSalvageFrom is ReadSalvage for a member of which some files may be damaged.
func ReadSalvageFrom(ctx context.Context, dir string, source Source) (s *member.Salvage, err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true)) // a damaged database can point outside its mapping
	scratch, err := os.MkdirTemp("", "fasti-salvage-")
	if err != nil {
		return nil, err
	}
	defer func() {
		// etcd panics when it meets a corrupt database.
		if p := recover(); p != nil {
			err = fmt.Errorf("%v", p)
		}
		if err = errors.Join(err, os.RemoveAll(scratch)); err != nil {
			s, err = nil, fmt.Errorf("etcd: read the store in %s: %w", dir, err)
		}
	}()
	logger := zap.NewNop().WithOptions(zap.WithFatalHook(zapcore.WriteThenPanic))
	start, database := &walpb.Snapshot{}, datadir.ToBackendFileName(dir)
	switch source {
	case OnlyLog:
		database = os.DevNull
	case OnlyDatabase:
		start = nil
	case DatabaseAndLog:
		snapshots, err := wal.ValidSnapshotEntries(logger, datadir.ToWALDir(dir))
		if err != nil {
			return nil, err
		}
		if len(snapshots) > 0 {
			start = snapshots[len(snapshots)-1]
		}
	}
	db, err := openBackendCopy(logger, database, filepath.Join(scratch, "db"))
	if err != nil {
		return nil, err
	}
	if source == OnlyLog {
		etcdschema.CreateMetaBucket(db.BatchTx())
		etcdschema.NewMembershipBackend(logger, db).MustCreateBackendBuckets()
		db.ForceCommit()
	}
	defer func() { err = errors.Join(err, db.Close()) }()
	if applied, _ := etcdschema.ReadConsistentIndex(db.ReadTx()); applied >= start.GetIndex() {
		return replay(ctx, logger, db, dir, start)
	}
	// The member stopped after it had received a snapshot and before it had installed it.
	name := filepath.Join(datadir.ToSnapDir(dir), fmt.Sprintf("%016x.snap.db", start.GetIndex()))
	received, err := openBackendCopy(logger, name, filepath.Join(scratch, "received"))
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, received.Close()) }()
	return replay(ctx, logger, received, dir, start)
}

func openBackendCopy(logger *zap.Logger, from, to string) (backend.Backend, error) {
	src, err := os.Open(from)
	if err != nil {
		return nil, err
	}
	defer func() { _ = src.Close() }()
	dst, err := os.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return nil, err
	}
	_, err = io.Copy(dst, src)
	if err = errors.Join(err, dst.Close()); err != nil {
		return nil, err
	}
	c := backend.DefaultBackendConfig(logger)
	c.Path, c.UnsafeNoFsync, c.MmapSize = to, true, member.QuotaBytes
	return backend.New(c), nil
}

// replay applies to db all entries of the log in dir that it lacks, and lists the result. Without a
// start, it reads no log.
func replay(ctx context.Context, logger *zap.Logger, db backend.Backend, dir string, start *walpb.Snapshot) (_ *member.Salvage, err error) {
	s := &member.Salvage{}
	s.LastIndex, s.LastTerm = etcdschema.ReadConsistentIndex(db.ReadTx())
	members, _ := etcdschema.NewMembershipBackend(logger, db).MustReadMembersFromBackend()
	for id, m := range members {
		if !m.IsLearner {
			s.Voters = append(s.Voters, uint64(id))
		}
	}

	// Leases are replayed too: a revocation takes a revision, and transactions compare revisions.
	leases := lease.NewLessor(logger, db, nil, lease.LessorConfig{})
	defer leases.Stop()
	kv := mvcc.NewStore(logger, db, leases, mvcc.StoreConfig{})
	defer func() { err = errors.Join(err, kv.Close()) }()
	if start != nil {
		if err := applyLog(ctx, s, logger, dir, start, kv, leases); err != nil {
			return nil, err
		}
	}
	all, _, err := txn.Range(ctx, logger, kv, &pb.RangeRequest{Key: []byte("/"), RangeEnd: []byte("0")}, false)
	if err != nil {
		return nil, err
	}
	s.Revision = all.Header.Revision
	for _, found := range all.Kvs {
		s.KVs = append(s.KVs, member.KVOf(found))
	}
	return s, nil
}

// applyLog applies the entries after s.LastIndex.
func applyLog(ctx context.Context, s *member.Salvage, logger *zap.Logger, dir string, start *walpb.Snapshot, kv mvcc.KV, leases lease.Lessor) error {
	log, err := wal.OpenForRead(logger, datadir.ToWALDir(dir), start)
	if err != nil {
		return err
	}
	header, _, entries, err := log.ReadAll()
	_ = log.Close() // it was only read
	var identity pb.Metadata
	if err = errors.Join(err, proto.Unmarshal(header, &identity)); err != nil {
		return err
	}
	s.Member = identity.GetNodeID()
	for _, e := range entries {
		if e.GetIndex() <= s.LastIndex {
			continue
		}
		s.LastIndex, s.LastTerm = e.GetIndex(), e.GetTerm()
		if e.GetType() != 0 { // a change of the members
			s.Voters = nil
			continue
		}
		var r pb.InternalRaftRequest
		if err := proto.Unmarshal(e.Data, &r); err != nil {
			return fmt.Errorf("log entry %d: %w", e.GetIndex(), err)
		}
		// A request that fails here has failed in the same way on every member.
		switch {
		case r.Txn != nil:
			_, _, _ = txn.Txn(ctx, logger, r.Txn, false, kv, leases, false)
		case r.Put != nil:
			_, _, _ = txn.Put(ctx, logger, leases, kv, r.Put)
		case r.DeleteRange != nil:
			_, _, _ = txn.DeleteRange(ctx, logger, kv, r.DeleteRange)
		case r.LeaseGrant != nil:
			_, _ = leases.Grant(lease.LeaseID(r.LeaseGrant.ID), r.LeaseGrant.TTL)
		case r.LeaseRevoke != nil:
			_ = leases.Revoke(lease.LeaseID(r.LeaseRevoke.ID))
		}
		if err := ctx.Err(); err != nil {
			return err
		}
	}
	return nil
}
