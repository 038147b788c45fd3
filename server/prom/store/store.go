package store

import (
	"cmp"
	"context"
	"errors"
	"hash/maphash"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/kv/base/admission"
	"github.com/dejaq/fasti/kv/base/background"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/server/prom/seriesindex"
	"github.com/dejaq/fasti/server/protocol/pgwire"
	"github.com/dejaq/fasti/server/session"
	"github.com/dejaq/fasti/sql/sqlerr"
)

const (
	// maintainEvery is how often the background jobs look for work.
	maintainEvery = time.Second
	// retryAfter is the pause in the maintenance after a failure.
	retryAfter = 10 * time.Second
)

// Options configures a Store. All fields are required.
type Options struct {
	Engine *session.Engine
	// Server opens the sessions of Engine.
	Server *pgwire.Server
	// CacheBytes bounds the writers' cache of series. The readers' index takes up to half as much again.
	CacheBytes int64
	Logger     *slog.Logger
	// NodeMemory, unless nil, is also charged for both.
	NodeMemory *op.Account
}

// Login is an authenticated client.
type Login struct {
	User, Database string
	Client         netip.AddrPort
}

// Store serves all databases for one coordinator. It is safe for concurrent use.
type Store struct {
	opts  Options
	cache cache
	seed  maphash.Seed

	index     *seriesindex.Index
	postponed chan postponedUpdate
	// indexWake wakes updateIndex.
	indexWake chan struct{}

	// lastCheck is the last check of checkVersion that has passed, or nil.
	lastCheck  atomic.Pointer[versionCheck]
	lastLayout atomic.Pointer[knownLayout]
	lastQuery  atomic.Pointer[txn.Query]
	// reads is canceled by StopReads.
	reads     context.Context
	stopReads context.CancelCauseFunc

	// repairedAt is the catalog revision whose views need no repair, and reportedViews are those that
	// cannot be repaired. Both belong to MaintainViews.
	repairedAt    int64
	reportedViews map[schema.ObjectID]bool

	mu sync.Mutex
	// databases has an element for each existing database that a request has written to.
	databases map[schema.ObjectID]*database
}

// database is what the node remembers of one database, apart from its series.
type database struct {
	id schema.ObjectID
	// token is the last value that this node has put into state.writer, or 0.
	token atomic.Int64
	// written is the ID of the samples table to which this node has last committed a request.
	written atomic.Uint64
	// unfollowed is the sender of the last request that the index has yet to follow, or nil.
	unfollowed atomic.Pointer[Login]
	filter     atomic.Pointer[hashFilter]
	views      viewState
	// sweeper belongs to MaintainSeries.
	sweeper sweeper

	// mu guards the fields below.
	mu sync.Mutex
	// lastID is the greatest series ID that this node has handed out, even if it is not committed.
	lastID int64
	// created counts the series that the node has created in the tenure createdIn.
	created   int64
	createdIn tenure
	// checkedStorages are those of the tables in which skipUsedIDs has last searched.
	checkedStorages [3]schema.TableID
	// described has hashes of metadata that this node has stored since describedAt.
	described   map[uint64]bool
	describedAt time.Time
}

// New returns a Store. It creates no tables until the first write.
func New(o Options) *Store {
	s := &Store{opts: o, cache: cache{limit: o.CacheBytes, node: o.NodeMemory}, seed: maphash.MakeSeed(), databases: map[schema.ObjectID]*database{}}
	s.index, s.postponed = seriesindex.New(o.CacheBytes/2, o.NodeMemory), make(chan postponedUpdate, maxPostponed)
	s.indexWake = make(chan struct{}, 1)
	s.reads, s.stopReads = context.WithCancelCause(context.Background())
	return s
}

// IndexBytes returns the memory of the index of live series.
func (s *Store) IndexBytes() int64 { return s.index.Bytes() }

func (s *Store) database(id schema.ObjectID) *database {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.databases[id] == nil {
		s.databases[id] = &database{id: id}
	}
	return s.databases[id]
}

// startup overrides the defaults of the role on which the statements must not depend. A writer that
// did not see all rows would store duplicates, so row-level security makes its statements fail.
func (l Login) startup(writes bool) pgwire.Startup {
	parameters := map[string]string{"application_name": "fasti prometheus", "search_path": "pg_catalog", "lock_timeout": "10s"}
	if writes {
		parameters["row_security"], parameters["default_transaction_isolation"] = "off", "read committed"
	}
	return pgwire.Startup{User: l.User, Database: l.Database, Client: l.Client, Parameters: parameters}
}

// run calls use in a new session.
func (s *Store) run(ctx context.Context, startup pgwire.Startup, use func(context.Context, *session.Direct) error) error {
	return session.RunDirect(ctx, s.opts.Server, startup, use)
}

// asOwner calls use in a session of the role that owns the tables.
func (s *Store) asOwner(ctx context.Context, db *database, use func(context.Context, *session.Direct) error) error {
	view := s.opts.Engine.Catalog.View().In(db.id)
	l, err := findLayout(view)
	if l == nil {
		return err
	}
	// Otherwise the triggers of one owner would run with the privileges of another.
	owner := cmp.Or(l.samples.Owner, schema.BootstrapRole)
	if slices.ContainsFunc([]*schema.Table{l.state, l.totals, l.series}, func(t *schema.Table) bool { return cmp.Or(t.Owner, schema.BootstrapRole) != owner }) {
		return errors.New("the tables in the schema prometheus must have one owner")
	}
	role, named := view.ObjectByID(owner), view.Database()
	if role == nil || named == nil {
		return nil // they are being dropped
	}
	return s.inBackground(ctx, role.Name, named.Name, func(ctx context.Context, conn *session.Direct) error {
		if _, err := readState(ctx, conn, ""); err != nil {
			return err
		}
		return use(ctx, conn)
	})
}

// inBackground calls use in a session that is not a client's, so its role need not be able to log in.
func (s *Store) inBackground(ctx context.Context, role, database string, use func(context.Context, *session.Direct) error) error {
	startup := Login{User: role, Database: database}.startup(true)
	startup.IsBackground = true
	// The owner may be a sender that has been made read-only since.
	startup.Parameters["default_transaction_read_only"] = "off"
	return s.run(ctx, startup, use)
}

// MaintainViews creates the views of new metrics, and repairs those that exist. It runs no statement
// unless there is work. Only one goroutine may call it.
func (s *Store) MaintainViews(ctx context.Context) error {
	repairErr := s.repairViews(ctx)
	return errors.Join(repairErr, s.maintain(func(db *database, _ *schema.Table) error { return s.maintainViews(ctx, db) }))
}

// MaintainSeries is like MaintainViews, but removes expired series, which can take minutes.
func (s *Store) MaintainSeries(ctx context.Context) error {
	s.cache.evictIdle(time.Now())
	return s.maintain(func(db *database, samples *schema.Table) error { return s.removeExpired(ctx, db, samples) })
}

// maintain calls work for each database to whose present tables the node has written.
func (s *Store) maintain(work func(db *database, samples *schema.Table) error) (err error) {
	s.mu.Lock()
	view := s.opts.Engine.Catalog.View()
	maps.DeleteFunc(s.databases, func(id schema.ObjectID, _ *database) bool { return view.In(id).Database() == nil })
	databases := slices.Collect(maps.Values(s.databases))
	s.mu.Unlock()
	for _, db := range databases {
		if samples := view.In(db.id).Table(tableSchema, "samples"); samples != nil && uint64(samples.ID) == db.written.Load() {
			err = errors.Join(err, work(db, samples))
		}
	}
	return err
}

// Jobs returns the background jobs of the Store.
func (s *Store) Jobs() []background.Job {
	job := func(name string, maintain func(context.Context) error) background.Job {
		run := func(ctx context.Context) error {
			// Several nodes may do the same work at once. The one that loses has not failed.
			if err := maintain(ctx); err != nil && sqlerr.Code(err) != sqlerr.SerializationFailure {
				return err
			}
			return nil
		}
		return background.Job{Name: name, Class: admission.Optional, Every: maintainEvery, Retry: retryAfter, Run: background.Step(run)}
	}
	index := job("series_index", s.updateIndex)
	index.Class = admission.Awaited // a selector with many series waits for an update that has begun
	index.Wake, index.Delay, index.DutyCycle = s.indexWake, indexDelay, followDutyCycle
	return []background.Job{job("metric_views", s.MaintainViews), job("series_sweeps", s.MaintainSeries), index}
}
