package txn

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/replication/manager"
	"github.com/dejaq/fasti/kv/replication/raftlog"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/replication/route"
	"github.com/dejaq/fasti/kv/replication/tso"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/kv/txn/internal/localscan"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/etcd"
	"github.com/dejaq/fasti/meta/etcd/etcdserver"
	"github.com/dejaq/fasti/meta/live"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// env is a node without SQL: everything below this package, in memory.
type env struct {
	t        testing.TB
	tune     func(*Options)
	dir      string             // of meta
	disk     *store.CrashableFS // nil: the real one
	cache    *store.Cache       // nil: each store has a small one
	meta     *etcd.Store
	catalog  *catalog.Catalog
	registry *live.Registry
	router   *route.Router
	cluster  *cluster.Cluster
	log      *raftlog.Store
	data     *store.Store
	host     *replica.Host
	oracle   *tso.Oracle
	db       *DB
	tables   int
	groups   int
	locks    int           // replica.Options.LocksMax
	syncs    sync.RWMutex  // while it is locked, nothing is synced
	still    atomic.Int64  // the time at which the oracle's clock stands, 0 while it goes
	ending   atomic.Bool   // TestCrash closes the metadata
	off      chan struct{} // closed when it has the image of the crash
}

var bg = context.Background()

// newEnv starts a node of three groups; tune changes the options of its DB.
func newEnv(t testing.TB, tune func(*Options)) *env { return newEnvOf(t, 3, tune) }

func newEnvOf(t testing.TB, groups int, tune func(*Options)) *env {
	e := &env{t: t, dir: t.TempDir(), groups: groups}
	e.openMeta()
	e.disk, e.tune = store.NewCrashableMem(), tune
	if _, ok := t.(*testing.B); ok { // files in memory are copied whenever they grow
		e.disk = nil
		e.cache = store.NewCache(4 << 30) // as a server with 16 GiB has
		t.Cleanup(e.cache.Close)
	}
	e.start()
	t.Cleanup(e.close)
	return e
}

// simulated has the tests that simulate is running.
var simulated sync.Map

// simulate runs a test on a fake clock, which advances only while all goroutines are blocked. Its nodes
// keep their metadata in memory. A wait for a mutex stops that clock, so the test cannot use holdSyncs.
func simulate(t *testing.T, test func(*testing.T)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		simulated.Store(t, true)
		defer simulated.Delete(t)
		// The clock starts in 2000, where the rows of most tests would lie in current slices.
		time.Sleep(25 * 365 * 24 * time.Hour)
		test(t)
	})
}

// directLink reaches the metadata in memory without delay or loss.
type directLink struct{}

func (directLink) Call(_ context.Context, apply func()) error { apply(); return nil }
func (directLink) AwaitEvents(context.Context)                {}

func (e *env) openMeta() {
	var err error
	if _, ok := simulated.Load(e.t); ok {
		e.meta, err = etcd.NewMemory().Connect(directLink{}, etcd.Options{})
	} else {
		e.meta, err = etcd.Open(bg, etcd.Options{Program: etcdserver.Program{}, Dir: e.dir, NoSync: true})
	}
	require.NoError(e.t, err)
	e.catalog, err = catalog.Open(bg, e.meta, catalog.Options{})
	require.NoError(e.t, err)
	e.registry, err = live.Open(bg, e.meta)
	require.NoError(e.t, err)
}

// start opens what lies on the disk.
func (e *env) start() {
	var err error
	e.cluster, err = cluster.Open(bg, e.meta, cluster.Options{Groups: e.groups})
	require.NoError(e.t, err)
	require.NoError(e.t, e.cluster.Lead(bg, e.cluster.Epoch()))
	dir, fs := e.dir, store.FS(nil)
	if e.disk != nil {
		dir, fs = "", store.HoldSyncs(e.disk, &e.syncs)
	}
	e.log, err = raftlog.OpenStore(raftlog.Options{Dir: filepath.Join(dir, "log"), FS: fs, FileSize: 1 << 20})
	require.NoError(e.t, err)
	e.data, err = store.Open(store.Options{Dir: filepath.Join(dir, "data"), FS: fs, Cache: e.cache})
	require.NoError(e.t, err)
	var groups []schema.GroupID
	for _, g := range e.cluster.View().Groups() {
		groups = append(groups, g.ID)
	}
	e.host, err = replica.Open(replica.Options{Log: e.log, Data: e.data, Node: e.cluster.Node(), Epoch: e.cluster.Epoch(), Groups: groups, LocksMax: e.locks, DeadlockTimeout: 50 * time.Millisecond})
	require.NoError(e.t, err)
	e.oracle = tso.New(e.host.Group(schema.SystemGroup), e.now)
	e.host.SetOracle(e.oracle)
	o := Options{Host: e.host, Oracle: e.oracle, Cluster: e.cluster, Table: e.catalog.Stored, Data: e.data, Node: e.cluster.Node(), Epoch: e.cluster.Epoch()}
	o.Tables = func() []*schema.Table { return e.catalog.View().Tables() }
	o.Settle = e.catalog.Settle
	e.router = route.New(route.Options{Host: e.host, Self: e.cluster.Node()})
	o.Peers = &Peers{
		Router: e.router, Registry: e.registry, Manager: manager.NewClient(e.router, e.registry), Alone: true,
		Catalog: func() (reached, changed int64) { return e.catalog.View().Rev(), e.catalog.View().DefinitionsRev() },
		WaitCatalog: func(ctx context.Context, rev int64) error {
			_, err := e.catalog.WaitRev(ctx, rev)
			return err
		},
	}
	if _, ok := e.t.(*testing.B); !ok { // benchmarks run as servers do
		o.SealQuiet, o.SealRows = time.Millisecond, 1 // segments of all that rests for a moment
		o.lookupRows, o.packRows, o.sealAdded, o.searchRows, o.sortWalks = -1, 2, 1, 2, 3
	}
	if e.tune != nil {
		e.tune(&o)
	}
	e.db, err = New(o)
	require.NoError(e.t, err)
}

func (e *env) now() time.Time {
	if at := e.still.Load(); at != 0 {
		return time.Unix(0, at)
	}
	return time.Now()
}

// holdSyncs keeps everything from being synced until release is called, by the end of the test at
// the latest. Nothing from before waits for one: all commits are carried out in all groups. Nor do
// timestamps run out meanwhile: the oracle would have to sync that it gives more.
func (e *env) holdSyncs() (release func()) {
	require.NoError(e.t, e.db.Leaders.AwaitCommits(bg, e.db.Leaders.AllGroups(), 0))
	e.still.Store(time.Now().UnixNano())
	_, _, err := e.oracle.Now(bg, 1)
	require.NoError(e.t, err)
	e.syncs.Lock()
	release = sync.OnceFunc(func() {
		e.syncs.Unlock()
		e.still.Store(0)
	})
	e.t.Cleanup(release)
	return release
}

// crash starts the node again with what a loss of power leaves: unsynced is the percentage
// of what was not synced that is there nevertheless.
func (e *env) crash(unsynced int, seed uint64) {
	left := e.disk.CrashClone(store.CrashCloneCfg{UnsyncedDataPercent: unsynced, RNG: rand.New(rand.NewPCG(seed, 1))})
	e.stop()
	e.disk = left
	e.start()
}

func (e *env) stop() {
	require.NoError(e.t, e.db.Close())
	e.router.Close()
	e.oracle.Close()
	require.NoError(e.t, e.host.Close())
	require.NoError(e.t, e.data.Close())
	require.NoError(e.t, e.log.Close())
	require.NoError(e.t, e.cluster.Close())
}

func (e *env) close() {
	e.stop()
	e.registry.Close()
	require.NoError(e.t, e.catalog.Close())
	require.NoError(e.t, e.meta.Close())
}

// table creates a table of the columns ts timestamp, id int8, host text, v int8, with
// slices of one second.
func (e *env) table(change func(*schema.Table)) *schema.Table {
	e.tables++
	t := schema.Table{
		Namespace: "public", Name: fmt.Sprintf("t%d", e.tables), Time: 0, Width: 1e6, Partitions: 1, Replicas: 1,
		// The origin decides which slices share a group. By default it is the present time.
		Origin: time.Date(2026, 12, 26, 15, 33, 0, 0, time.UTC).UnixMicro() - vector.EpochUnixMicro,
		Columns: []schema.Column{
			{ID: 1, Name: "ts", Type: types.Of(types.Timestamp)},
			{ID: 2, Name: "id", Type: types.Of(types.Int8)},
			{ID: 3, Name: "host", Type: types.Of(types.Text)},
			{ID: 4, Name: "v", Type: types.Of(types.Int8)},
		},
	}
	if change != nil {
		change(&t)
	}
	for _, o := range t.Key {
		t.Columns[o].NotNull = true
	}
	if len(t.Key) > 0 {
		t.KeyName = t.Name + "_pkey"
	}
	for i := range t.Indexes {
		t.Indexes[i].Name = t.Name + "_" + t.Indexes[i].Name
	}
	made, err := e.catalog.CreateTable(bg, t)
	require.NoError(e.t, err)
	return made
}

// row is a row of the test table; null is the time of a row without one.
type row struct {
	ts, id int64
	host   string
	v      int64
}

const null = math.MinInt64 + 7

func (r row) String() string {
	ts := fmt.Sprint(r.ts)
	if r.ts == null {
		ts = "null"
	}
	return fmt.Sprintf("(%s %d %q %d)", ts, r.id, r.host, r.v)
}

func batchOf(rows []row) *vector.Batch {
	b := vector.NewBuilder(vector.Int64, vector.Int64, vector.Bytes, vector.Int64)
	for _, r := range rows {
		ts := vector.IntDatum(r.ts)
		if r.ts == null {
			ts = vector.NullDatum
		}
		err := b.AppendDatums([]vector.Datum{ts, vector.IntDatum(r.id), vector.StringDatum(r.host), vector.IntDatum(r.v)})
		if err != nil {
			panic(err)
		}
	}
	return b.Batch()
}

// found is a scanned row and its locator.
type found struct {
	row
	locator string
}

// scan reads a table inside a transaction, all of it unless spec says otherwise, with
// two readers taking turns. It reads twice: with locators, which takes the rows of changed shards
// from versions, and without, which takes what it can from segments; in whole and in
// selected rows. All must give the same.
func scan(t testing.TB, tx *Txn, s read.Spec) (rows []found) {
	t.Helper()
	rows, err := tryScan(tx, s)
	require.NoError(t, err)
	return rows
}

// fromSegments counts the shards that scans of tests have read from segments.
var fromSegments atomic.Int64

// segmentShards returns how many shards a scan has read from segments.
func segmentShards(sc read.Scan) int {
	if local, ok := sc.(*localscan.Scan); ok {
		return local.Segments()
	}
	return 0
}

// narrower returns the hints of a reader that must have them.
func (e *env) narrower(r read.Reader) read.Narrower {
	n, ok := r.(read.Narrower)
	require.True(e.t, ok)
	return n
}

func tryScan(tx *Txn, s read.Spec) (rows []found, err error) {
	if rows, err = readAll(tx, s, true, false); err != nil {
		return nil, err
	}
	if some, err := readAll(tx, s, true, true); err != nil || !slices.Equal(some, rows) {
		return nil, errors.Join(err, fmt.Errorf("selected rows %v, in whole %v", some, rows))
	}
	for _, selected := range []bool{false, true} {
		if err != nil {
			return nil, err
		}
		var plain []found
		if plain, err = readAll(tx, s, false, selected); err == nil && !slices.Equal(rowsOf(plain), rowsOf(rows)) {
			err = fmt.Errorf("without locators (selected: %v) %v, with them %v", selected, rowsOf(plain), rowsOf(rows))
		}
	}
	if by := s.Table.OrderBy; err != nil || len(by) == 0 || by[0] != 2 || len(rows) == 0 {
		return rows, err
	}
	// With Leads, rows of other hosts may be left out.
	host := rows[len(rows)/2].host
	second := rows[len(rows)/3].host
	s.Leads = slices.Compact([]vector.Datum{vector.StringDatum(min(host, second)), vector.StringDatum(max(host, second))})
	some, err := readAll(tx, s, false, false)
	others := func(f found) bool { return f.host != host && f.host != second }
	if want, got := slices.DeleteFunc(slices.Clone(rows), others), slices.DeleteFunc(some, others); err == nil && !slices.Equal(rowsOf(want), rowsOf(got)) {
		err = fmt.Errorf("hosts %s and %s: %v, not %v", host, second, rowsOf(got), rowsOf(want))
	}
	return rows, err
}

func readAll(tx *Txn, s read.Spec, locators, selected bool) (rows []found, err error) {
	if s.Lo == 0 && s.Hi == 0 {
		s.Lo, s.Hi, s.Nulls = math.MinInt64, math.MaxInt64, true
	}
	s.Columns = []int{3, 0, 2, 1}
	if locators {
		s.Columns = append(s.Columns, read.Locator)
	}
	sc, err := tx.Scan(bg, s)
	if err != nil {
		return nil, err
	}
	defer func() {
		if !locators {
			fromSegments.Add(int64(segmentShards(sc)))
		}
		if e := sc.Close(); err == nil {
			err = e
		}
	}()
	var readers [2]read.Reader
	for i := range readers {
		if readers[i], err = sc.Open(); err != nil {
			return nil, err
		}
		defer readers[i].Close()
	}
	seen := map[uint64]bool{}
	for i, ended := 0, 0; ended < 2; i = 1 - i {
		m, err := readers[i].Next()
		if err != nil {
			return nil, err
		}
		if m == nil {
			ended++
			continue
		}
		ended = 0
		if seen[m.Seq()] {
			return nil, fmt.Errorf("morsel %d twice", m.Seq())
		}
		seen[m.Seq()] = true
		if err := tellsTruth(s.Table, m); err != nil {
			return nil, err
		}
		if rows, err = decodeRows(rows, m, len(s.Columns), selected); err != nil {
			return nil, err
		}
	}
	slices.SortFunc(rows, func(a, b found) int {
		if order := compareRows(a.row, b.row); order != 0 {
			return order
		}
		return strings.Compare(a.locator, b.locator)
	})
	return rows, nil
}

// tellsTruth holds what a morsel of readAll or readInOrder says of its rows against them.
func tellsTruth(tbl *schema.Table, m read.Morsel) error {
	rows, err := decodeRows(nil, m, 4, false)
	if err != nil {
		return err
	}
	dict, err := m.Dictionary(2)
	if err != nil {
		return err
	}
	least, most, bounded, err := m.Bounds(3)
	if err != nil {
		return err
	}
	lo, hi, timed := m.Times()
	for i, r := range rows {
		if bounded && (r.id < least.I || r.id > most.I) {
			return fmt.Errorf("id %d outside [%d, %d]", r.id, least.I, most.I)
		}
		if timed && (r.ts < lo || r.ts >= hi) {
			return fmt.Errorf("time %d outside [%d, %d)", r.ts, lo, hi)
		}
		if i > 0 && m.Sorted() {
			before := rows[i-1]
			series := strings.Compare(before.host, r.host)
			if tbl.SortedBy()[0] == 1 { // the primary key (id, ts)
				series = cmp.Compare(before.id, r.id)
			}
			if cmp.Or(series, cmp.Compare(before.ts, r.ts)) > 0 {
				return fmt.Errorf("%v before %v", before, r)
			}
		}
		if dict == nil {
			continue
		}
		known := false
		for i := range dict.Values.Len {
			known = known || string(dict.Values.Bytes(i)) == r.host
		}
		if !known {
			return fmt.Errorf("%s is not in the dictionary", r.host)
		}
	}
	return nil
}

// readInOrder returns the rows of a scan as one reader gives them.
func readInOrder(tx *Txn, s read.Spec) (rows []row, err error) {
	if s.Lo == 0 && s.Hi == 0 {
		s.Lo, s.Hi, s.Nulls = math.MinInt64, math.MaxInt64, true
	}
	s.Columns = []int{3, 0, 2, 1}
	sc, err := tx.Scan(bg, s)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, sc.Close()) }()
	r, err := sc.Open()
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, r.Close()) }()
	var all []found
	for {
		m, err := r.Next()
		if m == nil || err != nil {
			return rowsOf(all), err
		}
		if err := tellsTruth(s.Table, m); err != nil {
			return nil, err
		}
		if all, err = decodeRows(all, m, len(s.Columns), false); err != nil {
			return nil, err
		}
	}
}

// decodeRows appends the rows of m: in one piece, or the even ones and then the odd.
func decodeRows(rows []found, m read.Morsel, columns int, selected bool) ([]found, error) {
	var c [5]vector.Vector
	add := func(n int) {
		if cap(rows)-len(rows) < n {
			rows = slices.Grow(rows, max(n, len(rows))) // append grows long slices by only a quarter
		}
		for j := range n {
			f := found{row{c[1].Int(j), c[3].Int(j), string(c[2].Bytes(j)), c[0].Int(j)}, ""}
			if columns == len(c) {
				f.locator = string(c[4].Bytes(j))
			}
			if c[1].IsNull(j) {
				f.ts = null
			}
			rows = append(rows, f)
		}
	}
	if !selected {
		for j := range columns {
			if err := m.Decode(j, 0, m.Rows(), &c[j]); err != nil {
				return nil, err
			}
		}
		add(m.Rows())
		return rows, nil
	}
	for odd := range 2 {
		var sel []uint16
		for j := odd; j < m.Rows(); j += 2 {
			sel = append(sel, uint16(j))
		}
		if len(sel) == 0 {
			continue
		}
		for j := range columns {
			if err := m.DecodeSel(j, sel, &c[j]); err != nil {
				return nil, err
			}
		}
		add(len(sel))
	}
	return rows, nil
}

func compareRows(a, b row) int {
	// cmp.Or evaluates all its arguments, and the tests sort millions of rows.
	switch {
	case a.ts != b.ts:
		return cmp.Compare(a.ts, b.ts)
	case a.id != b.id:
		return cmp.Compare(a.id, b.id)
	}
	return cmp.Or(cmp.Compare(a.v, b.v), cmp.Compare(a.host, b.host))
}

func rowsOf(f []found) []row {
	rows := make([]row, len(f))
	for i := range f {
		rows[i] = f[i].row
	}
	return rows
}

func locatorsOf(f []found) *vector.Vector {
	v := &vector.Vector{Kind: vector.Bytes, Len: len(f)}
	for _, r := range f {
		v.Spans = append(v.Spans, vector.Span{Off: uint32(len(v.Arena)), Len: uint32(len(r.locator))})
		v.Arena = append(v.Arena, r.locator...)
	}
	return v
}

// begin starts a transaction and its first statement.
func (e *env) begin(i Isolation) *Txn {
	tx := e.db.Begin(i)
	e.must(tx.Statement(bg))
	return tx
}

// setRetried gives a transaction the mode of an autocommit statement, or takes it away.
func (t *Txn) setRetried(isRetried bool) {
	if t.CallerRetries, t.Keys = isRetried, KeysAtInsert; isRetried {
		t.Keys = FirstKeysAtCommit
	}
}

// must is require.NoError where benchmarks go: that costs as much as a row.
func (e *env) must(err error) {
	if err != nil {
		require.NoError(e.t, err)
	}
}

// insert commits rows in a transaction of their own.
func (e *env) insert(tbl *schema.Table, rows ...row) {
	e.t.Helper()
	tx := e.begin(ReadCommitted)
	require.NoError(e.t, tx.Insert(bg, tbl, batchOf(rows)))
	require.NoError(e.t, tx.Commit(bg))
}

// all returns the committed rows of a table.
func (e *env) all(tbl *schema.Table) []row {
	e.t.Helper()
	tx := e.begin(ReadCommitted)
	rows := rowsOf(scan(e.t, tx, read.Spec{Table: tbl}))
	require.NoError(e.t, tx.Commit(bg))
	return rows
}
