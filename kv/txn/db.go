package txn

import (
	"bytes"
	"context"
	"errors"
	"iter"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dejaq/fasti/kv/base/admission"
	"github.com/dejaq/fasti/kv/base/background"
	"github.com/dejaq/fasti/kv/replication/manager"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/replication/route"
	"github.com/dejaq/fasti/kv/replication/tso"
	"github.com/dejaq/fasti/kv/scan/head"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/storage/segment"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/kv/txn/cleanup"
	"github.com/dejaq/fasti/kv/txn/internal/indexbuild"
	"github.com/dejaq/fasti/kv/txn/internal/leadertask"
	"github.com/dejaq/fasti/kv/txn/internal/localscan"
	"github.com/dejaq/fasti/kv/txn/internal/lookahead"
	"github.com/dejaq/fasti/kv/txn/internal/readset"
	"github.com/dejaq/fasti/kv/txn/internal/remotescan"
	"github.com/dejaq/fasti/kv/txn/internal/txnerr"
	"github.com/dejaq/fasti/kv/txn/internal/writebuf"
	"github.com/dejaq/fasti/kv/txn/tablelock"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
)

// Cluster knows which shards there are and in which groups.
type Cluster = manager.Shards

var _ Cluster = (*cluster.Cluster)(nil)

// Oracle hands out timestamps: a *tso.Oracle, or a *route.Oracle in a cluster.
type Oracle interface {
	replica.Oracle
	// Announce returns when every later timestamp comes with a metadata revision of at least rev.
	Announce(ctx context.Context, rev int64) error
	// Book, UpdateBooking and Before are those of tso.Oracle.
	Book(context.Context, tso.BookingRequest) (schema.Timestamp, error)
	UpdateBooking(context.Context, tso.BookingUpdate) (schema.Timestamp, error)
	Before(ctx context.Context, moment schema.Timestamp) (schema.Timestamp, error)
}

// Options has the dependencies and the settings of a DB. The dependencies must outlive the DB. Host,
// Oracle, Cluster, Table, Data, Node and Epoch are required.
type Options struct {
	Host    *replica.Host
	Oracle  Oracle
	Cluster Cluster
	// Peers connects the DB to other nodes. Default: there are none, and Host leads all groups.
	Peers *Peers
	// Table returns the newest committed descriptor of the table whose rows are stored under an
	// id, nil if there is none.
	Table func(storage schema.TableID) *schema.Table
	// TablesFrom is catalog.Catalog.TablesFrom. Default: no shards are created ahead of their rows.
	TablesFrom func(schema.TableID) (_ iter.Seq[*schema.Table], rev int64)
	// Former is catalog.View.Former of the newest view. Default: no table has a former storage.
	Former func(storage schema.TableID) (_ *schema.Table, until schema.Timestamp)
	Data   *store.Store // the store of Host
	// Node and Epoch name this coordinator in transaction ids.
	Node  schema.NodeID
	Epoch uint64
	// MaxTxnBytes bounds what one transaction writes. Default 256 MiB.
	MaxTxnBytes int64
	// MaxTxnKeys bounds the primary and unique keys that one transaction tracks in memory. Default: no limit.
	MaxTxnKeys int
	// StageBytes is how much of a transaction's writes in one group stays in memory
	// before it is staged. Default 4 MiB.
	StageBytes int
	// LargeChunks is the number of chunks in one group from which a commit is large, and so takes two
	// phases and is scheduled. Tests lower it. Default: one more than replica.LargeChunks.
	LargeChunks uint32
	// StageCalls is how many chunks of a group are on their way into the log at once.
	// Default 4.
	StageCalls int
	// UnitShards is how many neighbouring shards one worker of a scan takes at a
	// time at most. Default 96.
	UnitShards int
	// SealQuiet is how long a shard must not have changed before its rows are copied
	// into a segment. Default 3 s; below 0 segments are written by Seal alone.
	SealQuiet time.Duration
	// SealRows is the fewest rows of a block of shards that get a segment. Default 2048.
	SealRows int64
	// CollectInterval is how often versions that no transaction can read are removed. Until then, a scan
	// from the head of a queue has to step over the deleted rows. Default 100 ms. If it is negative, only
	// Collect removes versions.
	CollectInterval time.Duration
	// Tables returns at least the tables that keep a history for ReadAt. Default: none.
	Tables func() []*schema.Table
	// Tracked returns the storages that ChangedRows will be asked about. It is called for every applied
	// commit, so it must return at once. Default: none.
	Tracked func() map[schema.TableID]bool
	// Settle is called with the commit timestamp of the rows that belong to a change of the metadata,
	// which since identifies (With.Since). A reader between the two timestamps would otherwise see the
	// change without the rows. Default: ignored.
	Settle func(ctx context.Context, since, committed schema.Timestamp) error
	// Room returns an error while a disk that holds the group has no room for data to grow. Inserts,
	// index builds and large updates in that group return it, and no segments are written there.
	// Deletes and commits go on. Default: there is always room.
	Room func(schema.GroupID) error
	// CheckTempSpace returns an error while this node's disk has no room for temporary files.
	// Default: there is always room.
	CheckTempSpace func() error
	// Terms appends the terms of a value that is not NULL in a key of an inverted index. It is
	// needed only if a table has such an index. The formats of the values belong to the SQL layer.
	Terms func(dst []int64, t *schema.Table, x *schema.Index, key int, value []byte) []int64
	// Record prints changed rows, and calls add as for Txn.AddRecord. It is needed only if a table is published.
	Record func(c Change, add AddRecord) error
	// RecordTruncate is Record for Txn.RecordTruncate.
	RecordTruncate func(tables []*schema.Table, cascade, restartIdentity bool, add AddRecord) error
	// EmptyRecord is a record without changes. It fills the gap that the other records of a transaction ask for.
	EmptyRecord []byte
	// Derive returns a function that computes the expressions of a table's indexes, or nil if it has
	// none. end releases that function's resources. Dropping slices of a merged shard needs it. Default:
	// no table has such expressions.
	Derive func(context.Context, *schema.Table) (derive Derive, end func(), err error)
	// lookupRows is the cost of looking a row up by its key, counted in rows that a batch reads in the
	// same time. Default 50. Tests set it so that all rows are looked up.
	lookupRows int64
	// Doubt is called when CommitWith cannot tell whether its change was stored. The transaction stays
	// prepared. The caller must replace this DB with a new one, whose FinishDecisions resolves the
	// transaction. Default: ignored.
	Doubt func()
	// packRows is the least number of rows for one shard that Insert packs into a part. Default 16, at
	// which a part costs about as much to make and apply as its rows' versions, and is smaller
	// (BenchmarkLoad). Scans read a part as fast as versions from about 64 rows on. A negative value
	// turns parts off.
	packRows int
	// hotWrites is seal.Options.HotWrites. Default 2048.
	hotWrites int
	// heads says when the heads of shards are loaded and frozen.
	heads head.Options
	// sortWalks is how often scans walk through the writes of their own transaction before these are sorted.
	// Default 16: most transactions have fewer statements.
	sortWalks int
	// searchRows is the number of rows from which a scan searches a shard for the rows with Spec.Leads.
	// Smaller shards are read together, as if they were one. Default 1024.
	searchRows int
	// sealAdded is the number of rows, in shards that a segment lacks, from which those shards are added
	// to the segment regardless of other changes. Default 65536, which is a few row groups.
	sealAdded int64
	// groupRows is how many rows make a row group of a segment. Default segment.GroupRows.
	groupRows int
	// freedRows is from how many rows on that were left to segments the store is compacted for them. Default 524288, some
	// megabytes.
	freedRows int64
	Logger    *slog.Logger // default: nothing
	// TableWaits counts the waits for table locks. It may be nil.
	TableWaits *replica.WaitCounter
}

func (o *Options) setDefaults() error {
	if o.Host == nil || o.Oracle == nil || o.Cluster == nil || o.Table == nil || o.Data == nil {
		return errors.New("txn: Host, Oracle, Cluster, Table and Data are required")
	}
	if o.Derive == nil {
		o.Derive = func(context.Context, *schema.Table) (Derive, func(), error) { return nil, func() {}, nil }
	}
	if o.MaxTxnBytes == 0 {
		o.MaxTxnBytes = 256 << 20
	}
	if o.StageBytes == 0 {
		o.StageBytes = 4 << 20
	}
	if o.StageCalls == 0 {
		o.StageCalls = 4
	}
	if o.UnitShards == 0 {
		o.UnitShards = 96
	}
	if o.SealQuiet == 0 {
		o.SealQuiet = 3 * time.Second
	}
	if o.SealRows == 0 {
		o.SealRows = 2048
	}
	if o.lookupRows == 0 {
		o.lookupRows = 50
	}
	if o.sortWalks == 0 {
		o.sortWalks = 16
	}
	if o.searchRows == 0 {
		o.searchRows = 1 << 10
	}
	if o.packRows == 0 {
		o.packRows = 16
	}
	if o.hotWrites == 0 {
		o.hotWrites = 2048
	}
	if o.groupRows == 0 {
		o.groupRows = segment.GroupRows
	}
	if o.freedRows == 0 {
		o.freedRows = 512 << 10
	}
	if o.sealAdded == 0 {
		o.sealAdded = 64 << 10
	}
	if o.CollectInterval == 0 {
		o.CollectInterval = 100 * time.Millisecond
	}
	if o.Former == nil {
		o.Former = func(schema.TableID) (*schema.Table, schema.Timestamp) { return nil, 0 }
	}
	if o.Tables == nil {
		o.Tables = func() []*schema.Table { return nil }
	}
	if o.Tracked == nil {
		o.Tracked = func() map[schema.TableID]bool { return nil }
	}
	if o.Settle == nil {
		o.Settle = func(context.Context, schema.Timestamp, schema.Timestamp) error { return nil }
	}
	if o.Doubt == nil {
		o.Doubt = func() {}
	}
	if o.CheckTempSpace == nil {
		o.CheckTempSpace = func() error { return nil }
	}
	if o.Room == nil {
		o.Room = func(schema.GroupID) error { return nil }
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	return nil
}

// DB runs transactions. It may be used by any number of goroutines.
type DB struct {
	// gates is set by SetGates.
	gates atomic.Pointer[Gates]

	// Leaders orders packing, compactions and other work from the leaders of groups.
	Leaders leadertask.Leaders
	// Shards measures the shards of tables and removes them, and Retention removes old slices.
	Shards    *cleanup.Shards
	Retention *cleanup.Slices
	// Garbage removes old versions and the entries of dropped indexes.
	Garbage *cleanup.Collector
	// Builds has the indexes that are being built.
	Builds indexbuild.Builds

	opts   Options
	router *route.Router
	peers  peerState
	claims claims
	// blockers remembers, for each table, which transactions have kept background work from locking it.
	blockers tablelock.Blockers
	stopJobs func()
	ids      *replica.TxnIDs
	closed   atomic.Bool
	// halted ends by Halt.
	halted context.Context
	halt   context.CancelFunc
	tables *tablelock.Manager
	// publishing is held by a CommitWith until both its change of the metadata and its rows are
	// committed. A statement that takes its timestamp earlier sees neither, and one that takes it later
	// sees both.
	publishing sync.RWMutex
	decisions  decisionDeadlines
	codecs     sync.Map // schema.TableID → *mvcc.Codec of the newest version used

	// These are what the packages of the read path know of the DB; see initReadPath.
	buffers    writebuf.Env
	local      localscan.Env
	sites      remotescan.Env
	validation readset.Env

	spareTables sync.Pool // of *table

	resolver resolver
	states   stateKeeper
	// destinations lets leases predict where their rows go.
	destinations destinations
	streams      streams
	lookahead    lookahead.Predictor

	exports  exports
	xids     xids
	readers  readers
	baseline baseline
	idPool   idPool
	tickets  tickets

	// isInDoubt says that Options.Doubt was called, so the catalog may lack a committed change.
	isInDoubt atomic.Bool
}

// New returns a DB. The caller must close it before it closes the dependencies in o.
func New(o Options) (*DB, error) {
	if err := o.setDefaults(); err != nil {
		return nil, err
	}
	db := &DB{opts: o, ids: replica.NewTxnIDs(o.Node, o.Epoch)}
	db.halted, db.halt = context.WithCancel(context.Background())
	db.readers.open = make(map[*Txn]struct{})
	if db.opts.TableWaits == nil {
		db.opts.TableWaits = new(replica.WaitCounter)
	}
	db.tables = tablelock.New(tablelock.Options{
		RowWaits: o.Host.Waits, InCluster: db.shared, ClusterDeadlock: db.clusterDeadlock, Waits: db.opts.TableWaits,
	})
	o.Host.Rows().AllowJournals(db.mayJournal)
	o.Data.AllowBlobFiles()
	o.Host.TrackRows(db.isTracked)
	if o.Peers != nil {
		db.router = o.Peers.Router
	} else {
		db.router = route.New(route.Options{Host: o.Host})
		// A restarted oracle has forgotten the announced revisions. The view's revision covers them all.
		if err := db.announce(db.halted, o.Cluster.View().Rev()); err != nil {
			return nil, err
		}
	}
	db.initReadPath()
	db.initUpkeep()
	db.Builds = indexbuild.Builds{MaxTxnBytes: o.MaxTxnBytes, Admission: db.Admission(), Cache: o.Data.Cache(), SurvivePanic: db.sites.SurvivePanic}
	db.peers.shared.Store(o.Peers != nil && !o.Peers.Alone)
	db.resolver.start(db)
	db.states.db, db.states.wake = db, make(chan struct{}, 1)
	db.startSealer()
	db.startPeers()
	db.stopJobs = db.startJobs()
	return db, nil
}

// mayJournal reports whether the shards of a table may enter the directory.
func (db *DB) mayJournal(storage schema.TableID) bool {
	tbl := db.opts.Table(storage)
	return tbl != nil && len(tbl.Key) > 0
}

// Halt announces that this coordinator is about to end. Calls that wait for groups give up, and the
// groups' leaders finish the transactions that it has begun. The caller then calls Close.
func (db *DB) Halt() { db.halt() }

// Halted returns a context that ends by Halt.
func (db *DB) Halted() context.Context { return db.halted }

// Close waits for the background work of committed transactions. Transactions that
// are still open must not be used any more.
func (db *DB) Close() error {
	if db.closed.Swap(true) {
		return nil
	}
	db.stopJobs()
	db.Leaders.Sealer.Close()
	db.states.flush()
	db.resolver.close()
	db.halt()
	db.peers.close()
	db.local.Columns.Changes.Close()
	db.local.Columns.Heads.Close()
	return nil
}

// codec returns the codec of a table's descriptor.
func (db *DB) codec(t *schema.Table) (*mvcc.Codec, error) {
	if v, ok := db.codecs.Load(t.Storage()); ok {
		// Plans have their own copies of a descriptor, so equal versions share a codec too.
		if c := v.(*mvcc.Codec); c.Table() == t || c.Table().Version == t.Version && sameShape(c.Table(), t) {
			return c, nil
		}
	}
	c, err := mvcc.NewCodec(t)
	if err == nil {
		db.codecs.Store(t.Storage(), c)
	}
	return c, err
}

// sameShape guards against two descriptors of one version, which a failed change of
// the catalog may have left in a plan.
func sameShape(a, b *schema.Table) bool {
	if len(a.Columns) != len(b.Columns) || len(a.Dropped) != len(b.Dropped) {
		return false
	}
	for i := range a.Columns {
		if a.Columns[i].ID != b.Columns[i].ID || a.Columns[i].Type != b.Columns[i].Type ||
			!bytes.Equal(a.Columns[i].Missing, b.Columns[i].Missing) {
			return false
		}
	}
	return true
}

// stamp reserves n timestamps. It returns the first, and a view of the cluster that is new enough
// for it.
func (db *DB) stamp(ctx context.Context, n int) (schema.Timestamp, *cluster.View, error) {
	ts, rev, err := db.opts.Oracle.Now(ctx, n)
	if err != nil {
		return 0, nil, txnerr.FromGroup(err)
	}
	db.noteRev(rev)
	v, err := db.awaitViews(ctx, rev)
	return ts, v, err
}

// readerStamp is the result of stamp, the metadata revision that came with it, and the leaders on this
// node that the same round trip has confirmed.
type readerStamp struct {
	first   schema.Timestamp
	view    *cluster.View
	rev     int64
	vouched *replica.Vouched
}

// stampForReader is stamp for a statement.
func (db *DB) stampForReader(ctx context.Context, n int) (s readerStamp, err error) {
	if oracle, isRouted := db.opts.Oracle.(*route.Oracle); !isRouted || !db.AllowsProvisional() {
		s.first, s.rev, err = db.opts.Oracle.Now(ctx, n)
	} else if s.first, s.rev, s.vouched, err = oracle.NowVouched(ctx, n); err == nil {
		db.noteFresh(s.first)
	}
	return db.completeStamp(ctx, s, err)
}

// completeStamp takes the oracle's answer, and adds the view.
func (db *DB) completeStamp(ctx context.Context, s readerStamp, err error) (readerStamp, error) {
	if err != nil {
		return s, txnerr.FromGroup(err)
	}
	db.noteRev(s.rev)
	s.view, err = db.awaitViews(ctx, s.rev)
	return s, err
}

// Background returns the registry of the node's background jobs.
func (db *DB) Background() *background.Registry { return db.opts.Host.Background() }

// Admission returns the controller of the node's long work, which may be nil.
func (db *DB) Admission() *admission.Controller { return db.opts.Host.Admission() }
