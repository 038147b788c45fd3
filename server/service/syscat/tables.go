package syscat

import (
	"context"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dejaq/fasti/kv/cluster/feed"
	"github.com/dejaq/fasti/kv/cluster/move"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/server/protocol/hba"
	"github.com/dejaq/fasti/server/service/backup/schedule"
	"github.com/dejaq/fasti/server/service/jobs"
	"github.com/dejaq/fasti/server/service/monitor"
	"github.com/dejaq/fasti/server/service/statistics"
	"github.com/dejaq/fasti/sql/value"
)

// Tables is the set of system tables of a node. It may be used by any number of
// goroutines.
type Tables struct {
	// Mover runs fasti.move_shards. The node sets it before the first statement.
	Mover *move.Mover
	// ConfirmClock runs fasti.confirm_clock. The node sets it before the first statement.
	ConfirmClock func()
	// RotateSecret runs fasti.rotate_secret. The node sets it before the first statement.
	RotateSecret func(context.Context) (report string, err error)
	// RecoverGroups runs fasti.recover_groups or fasti.recovery_report. The node sets it too.
	RecoverGroups func(ctx context.Context, lost []schema.NodeID, dryRun bool) (report string, err error)
	// Backups has the backup schedule. The node sets it too.
	Backups *schedule.Service
	// Archives describes the archives of tables. The node sets it too.
	Archives Archives
	// Feeds has the replication slots. The node sets it too.
	Feeds *feed.Service
	// Rules is the file of --hba-file, or nil. The node sets it too.
	Rules *hba.File

	catalog *catalog.Catalog
	cluster *cluster.Cluster
	oracle  replica.Oracle
	zones   *value.Zones
	monitor *monitor.Monitor
	samples *statistics.Store
	started time.Time
	// statuses has the statuses of the background jobs.
	statuses jobs.Store

	relations map[name]*relation          // immutable
	own       []*schema.Table             // those of them that PostgreSQL does not have
	settings  func() map[string][]*string // knownSettings, read once
	// last is what was derived from the catalog view that a statement used last.
	last atomic.Pointer[snapshot]
}

// relation is one system table.
type relation struct {
	def  *schema.Table // its ID is PostgreSQL's OID, or of our own below 16384
	kind byte          // pg_class.relkind: r or v
	source

	once  sync.Once
	fixed *rowset // rows of the archive
	err   error
}

// source gives those rows of a relation that the archive does not have. The zero
// source gives none.
type source struct {
	columns string // those that rows gives, divided by blanks; "" for all
	rows    func(r *Reader, e *emitter) error
	// live: the rows change without the catalog view.
	live bool
}

// New returns the system tables over the given sources; started is when the node
// began to serve.
func New(c *catalog.Catalog, cl *cluster.Cluster, o replica.Oracle, m *monitor.Monitor, samples *statistics.Store, statuses jobs.Store, started time.Time) *Tables {
	t := &Tables{catalog: c, cluster: cl, oracle: o, zones: value.NewZones(), monitor: m, samples: samples, statuses: statuses, started: started, relations: relations(), settings: sync.OnceValue(knownSettings)}
	for _, d := range slices.Concat(fastiTables(), timescaleViews()) {
		t.addOwn(define(d.namespace, d.name.name, d.columns), d.source())
	}
	t.addOwn(define(catalog.Fasti, "queries", "pid int4, user_name name, application_name text, query text, "+
		"started timestamptz, duration interval, memory int8, memory_peak int8"), source{rows: (*Reader).queryRows, live: true})
	for _, d := range slices.Concat(jobViews(), compressionViews(), rollupViews(), backupViews(), keptViews(), queueViews()) {
		t.addOwn(define(d.namespace, d.name.name, d.columns), d.source())
	}
	t.addStatementViews()
	t.addOwn(define(catalog.Fasti, "node_history", historyColumns), source{rows: (*Reader).historyRows, live: true})
	t.addFrozenRows()
	t.addDumpedJobs()
	t.addTimescaleCatalog()
	t.addOwn(define(catalog.Fasti, "slots", slotColumns), eachSlot("", (*Reader).addSlot))
	t.addOwn(define(catalog.Fasti, "background_work", workColumns), source{rows: (*Reader).workRows, live: true})
	t.addOwn(define(catalog.Fasti, "optimizations", optimizationColumns), source{rows: (*Reader).optimizationRows, live: true})
	for _, d := range archiveViews() {
		t.addOwn(define(d.namespace, d.name.name, d.columns), d.source())
	}
	t.register(pgCatalog, slotSources())
	t.register(pgCatalog, publicationSources())
	t.register(pgCatalog, catalogSources())
	t.register(pgCatalog, viewSources())
	t.register(pgCatalog, rowPolicySources())
	t.register(pgCatalog, extensionSources())
	t.register(pgCatalog, sessionSources())
	t.register(pgCatalog, hbaSources())
	t.register(pgCatalog, statisticSources())
	t.register(pgCatalog, counterSources())
	t.register(pgCatalog, blockSources())
	t.register(informationSchema, informationSources())
	t.register(informationSchema, userTypeSources())
	return t
}

// addOwn adds a view that PostgreSQL does not have.
func (t *Tables) addOwn(def *schema.Table, s source) {
	def.ID = schema.TableID(fastiOID + len(t.own))
	t.own = append(t.own, def)
	t.relations[name{def.Namespace, def.Name}] = &relation{kind: 'v', def: def, source: s}
}

func (t *Tables) register(namespace string, sources map[string]source) {
	for n, s := range sources {
		rel := t.relations[name{namespace, n}]
		if rel == nil {
			panic("syscat: PostgreSQL has no " + namespace + "." + n)
		}
		newEmitter(rel, s.columns) // panics for a column that does not exist
		rel.source = s
	}
}

// define makes the descriptor of a system table from "name type, …".
func define(namespace, name, columns string) *schema.Table {
	def := &schema.Table{Namespace: namespace, Name: name, Time: -1, Partitions: 1}
	for i, c := range strings.Split(columns, ", ") {
		column, udt, _ := strings.Cut(c, " ")
		for _, t := range typesByUdt()[udt] {
			def.Columns = append(def.Columns, schema.Column{ID: schema.ColumnID(i + 1), Name: column, Type: t})
		}
	}
	return def
}

// typesByUdt has the built-in types by their names in pg_type.
var typesByUdt = sync.OnceValue(func() map[string][]types.Type {
	byUdt := map[string][]types.Type{}
	for _, t := range types.All() {
		byUdt[t.Udt()] = append(byUdt[t.Udt()], t)
	}
	return byUdt
})

// Table returns the descriptor of a system table, nil if there is none of this
// name.
func (t *Tables) Table(namespace, table string) *schema.Table {
	if !system(namespace) && namespace != timescaleCatalog {
		return nil
	}
	if r := t.relations[name{namespace, table}]; r != nil {
		return r.def
	}
	return nil
}

// archived returns the rows that the archive has of a relation.
func (r *relation) archived() (*rowset, error) {
	r.once.Do(func() {
		e := newEmitter(r, "")
		for _, row := range member(r.def.Name) {
			e.addFields(row)
		}
		r.fixed, r.err = e.done()
	})
	return r.fixed, r.err
}

// window returns some columns of the rows, and what stands for the system columns
// tableoid and xmin.
func (s *rowset) window(rel *relation, ordinals []int) []*vector.Vector {
	columns := make([]*vector.Vector, len(ordinals))
	for i, o := range ordinals {
		if o == physical.TableOIDColumn {
			columns[i] = vector.ConstOf(vector.Int32, vector.IntDatum(int64(rel.def.ID)), s.rows)
			continue
		}
		if o == physical.XminColumn {
			columns[i] = s.versions()
			continue
		}
		columns[i] = s.columns[o]
	}
	return columns
}
