package rowstore

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"log/slog"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/storage/directory"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const group, table = 1, 1

// testOwner is a replica without Raft.
type testOwner struct {
	*Group
	t       *testing.T
	fs      *store.CrashableFS
	data    *store.Store
	stopRun func()

	lock  sync.Mutex
	infos map[schema.ShardID]ShardInfo
	inUse map[schema.ShardID]*Shard
	// calls wait for between, and onCall is told of each.
	calls      []func()
	onCall     func()
	applied    int
	isFollower bool
}

// openOwner opens a store. infosAt returns the shards after so many entries.
func openOwner(t *testing.T, fs *store.CrashableFS, memoryBytes int64, infosAt func(applied int) map[schema.ShardID]ShardInfo) *testOwner {
	t.Helper()
	data, err := store.Open(store.Options{Dir: "data", FS: fs, MemTableSize: 256 << 10})
	require.NoError(t, err)
	o := &testOwner{t: t, fs: fs, data: data, onCall: func() {}}
	if value, closer, err := data.Get(keys.Applied(group)); err == nil {
		o.applied = int(binary.BigEndian.Uint32(value))
		require.NoError(t, closer.Close())
	}
	s := New(data, memoryBytes, slog.New(slog.DiscardHandler))
	s.AllowJournals(func(schema.TableID) bool { return true })
	o.reset(infosAt(o.applied))
	o.Group, err = s.Open(group, o, &o.lock, data.NewBatch())
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error)
	go func() { done <- s.Run(ctx, nil) }()
	o.stopRun = func() {
		cancel()
		require.NoError(t, <-done)
	}
	return o
}

func (o *testOwner) close() {
	o.stopRun()
	o.Close()
	o.s.Close()
	require.NoError(o.t, o.data.Close())
}

// reset forgets all Shards, as a replica does when they are idle or replaced.
func (o *testOwner) reset(infos map[schema.ShardID]ShardInfo) {
	o.lock.Lock()
	defer o.lock.Unlock()
	o.infos, o.inUse = infos, map[schema.ShardID]*Shard{}
}

func (o *testOwner) Describe(id schema.ShardID) (ShardInfo, bool) {
	o.lock.Lock()
	defer o.lock.Unlock()
	return o.infos[id], true
}

func (o *testOwner) EachShard(visit func(schema.ShardID, ShardInfo)) {
	o.lock.Lock()
	defer o.lock.Unlock()
	for id, info := range o.infos {
		visit(id, info)
	}
}

func (o *testOwner) InUse(id schema.ShardID) *Shard {
	if o.inUse[id] == nil {
		o.inUse[id] = new(NewShard(o.infos[id].Newest))
	}
	return o.inUse[id]
}

func (o *testOwner) Withheld() []schema.Timestamp { return nil }

func (o *testOwner) IsFollower() bool { return o.isFollower }

func (o *testOwner) BetweenEntries(f func()) {
	o.calls = append(o.calls, f)
	o.onCall()
}

func (o *testOwner) between() {
	for ; len(o.calls) > 0; o.calls = o.calls[1:] {
		o.calls[0]()
	}
	o.s.jobs.Wait()
}

// entry is a change, and the shards after it.
type entry struct {
	change func(*testOwner) error
	infos  map[schema.ShardID]ShardInfo
}

func (o *testOwner) apply(e entry) {
	o.Lock()
	defer o.Unlock()
	require.NoError(o.t, e.change(o))
	o.applied++
	require.NoError(o.t, o.batch.Set(keys.Applied(group), binary.BigEndian.AppendUint32(nil, uint32(o.applied)), nil))
	require.NoError(o.t, o.applyBatch())
	o.lock.Lock()
	defer o.lock.Unlock()
	o.infos = e.infos
	o.Publish()
}

// write applies writes. A set of over twice smallSet stands for a staged transaction.
func (o *testOwner) write(writes []mvcc.Write, ts schema.Timestamp, setBytes int) (err error) {
	if setBytes > 2*smallSet {
		o.BeginBulk(ts, 0, 2, 2)
		defer func() { err = o.EndBulk(err) }()
	}
	return errors.Join(each(writes, func(w mvcc.Write) error { return o.Apply(o.InUse(w.Shard), &w, ts, setBytes) }), o.Flush())
}

func (o *testOwner) makeBusy(id schema.ShardID) {
	o.s.CountSeeks(keys.AppendRowPrefix(nil, group, id), 1<<20, true)
	o.s.admit(directory.ID{Group: group, Shard: id})
	o.between()
}

func isReady() error { return nil }

func (o *testOwner) collect(h Horizons, send func([]byte) bool) int {
	trimmed, err := o.Trim(o.t.Context(), h, isReady, send)
	require.NoError(o.t, err)
	collected, err := o.Collect(o.t.Context())
	require.NoError(o.t, err)
	return trimmed + collected
}

// get also reports whether the caches have answered.
func (o *testOwner) get(key []byte, q mvcc.Query, access Access) (v mvcc.Version, isCached bool) {
	l := o.s.NewLookup(access)
	defer l.Close()
	v, err := l.Get(key, q)
	require.NoError(o.t, err)
	v.Value = bytes.Clone(v.Value)
	return v, !l.hasSought
}
