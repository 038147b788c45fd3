package writebuf

import (
	"errors"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/replication/route"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/kv/storage/writeindex"
	"github.com/dejaq/fasti/meta/schema"
)

const testGroup, testStorage = 1, 5

// fixture is a transaction with one buffer that is never staged.
type fixture struct {
	t      *testing.T
	env    *Env
	router *route.Router
	buf    *Buffer
}

func newFixture(t *testing.T) *fixture {
	cache := store.NewCache(1 << 28)
	t.Cleanup(cache.Close)
	f := &fixture{t: t, router: route.New(route.Options{}), env: &Env{
		MaxBytes: 1 << 18, TooLarge: errors.New("too large"), StageBytes: 1 << 20, SortWalks: 2, Space: writeindex.Space{Memory: cache.Share(store.WriteIndexes, nil, nil)},
		Cached: cache.Share(store.StagedWrites, nil, nil),
	}}
	set := f.env.NewSet(replica.TxnID{1})
	f.buf = set.Add(f.router.Group(testGroup), false)
	t.Cleanup(func() {
		set.Close()
		f.router.Close()
		f.env.EvictSiteIndexes(0)
		require.Zero(t, f.env.Space.Used())
	})
	return f
}

// put writes the only key of the fixture.
func (f *fixture) put(value string) error {
	ws, err := f.buf.Room(len(value))
	require.NoError(f.t, err)
	before := ws.Len()
	ws.Begin(schema.ShardID{Table: testStorage}, 1)
	ws.Add(mvcc.Replace, mvcc.None, []byte("key"), []byte(value))
	return f.buf.Wrote(ws, before)
}

// get returns the value of that key. Both ways of looking it up must agree.
func (f *fixture) get(views Views, err error) string {
	require.NoError(f.t, err)
	locator := append(keys.AppendRowPrefix(nil, testGroup, schema.ShardID{Table: testStorage}), "key"...)
	all, err := views.LookUp([][]byte{locator, locator})
	require.NoError(f.t, err)
	one, err := new(RowFinder).Find(views[testGroup], nil, nil, locator)
	require.NoError(f.t, err)
	require.Equal(f.t, all.Get(1), one)
	return string(one.Value)
}

// A statement sees what was written before it and not rolled back, whether that is indexed or not.
func TestStatementsAndSavepoints(t *testing.T) {
	f := newFixture(t)
	seen := func() string { return f.get(f.buf.set.Views(t.Context(), Table{Storage: testStorage})) }
	for i := range 6 {
		before, value := seen(), strconv.Itoa(i)
		require.NoError(t, f.put(value))
		require.Equal(t, before, seen())
		savepoint, size := f.buf.End(), f.buf.set.Bytes()
		require.NoError(t, f.put("undone"))
		f.buf.Seen = f.buf.End()
		require.Equal(t, "undone", seen())
		require.NoError(t, f.buf.Cut(savepoint))
		require.Equal(t, value, seen())
		require.Equal(t, size, f.buf.set.Bytes())
	}
	require.Positive(t, f.env.Space.Used(), "the writes were indexed")
	require.ErrorIs(t, f.put(strings.Repeat("x", int(f.env.MaxBytes))), f.env.TooLarge)
}

// A site sees the same writes as the coordinator, and after some scans it is sent only the new ones.
func TestEncode(t *testing.T) {
	f, tbl := newFixture(t), Table{Storage: testStorage}
	require.NoError(t, f.put(strings.Repeat("x", SiteIndexBytes)))
	for i := range 6 {
		require.NoError(t, f.put(strconv.Itoa(i)))
		f.buf.Seen = f.buf.End()
		var w wire.Writer
		require.NoError(t, f.buf.set.Encode(&w, tbl, []*route.Group{f.buf.Group}))
		require.Equal(t, i > f.env.SortWalks, len(w.B) < SiteIndexBytes)
		in, err := f.env.Decode(wire.NewReader(w.B), f.buf.set.Txn, f.router)
		require.NoError(t, err)
		require.NoError(t, in.Apply(t.Context(), tbl))
		require.Equal(t, strconv.Itoa(i), f.get(in.Views(t.Context())))
		in.Close()
	}
}
