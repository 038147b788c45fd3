package recovery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/dejaq/fasti/kv/cluster/feed"
	"github.com/dejaq/fasti/kv/cluster/rescue"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/kv/txn/tablelock"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/server/service/rollup"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/lex"
)

// objectIDGap is how many object IDs are left out after the highest one that survives. Index
// entries can have IDs that the surviving metadata does not know.
const objectIDGap = 100_000

// maxAttempts is how often a table is verified if DDL or moves interfere.
const maxAttempts = 3

// lockTimeout keeps one idle transaction from holding up the repair of all later tables.
const lockTimeout = 30 * time.Second

// Node is a running node. For Run, it leads all its groups, and nobody else uses it.
type Node struct {
	Catalog *catalog.Catalog
	Cluster *cluster.Cluster
	Host    *replica.Host
	DB      *txn.DB
	Rollups *rollup.Service
	Rescues *rescue.Service
	Feeds   *feed.Service
	// Derive returns what computes the expressions of a table's indexes, and what releases that.
	Derive func(context.Context, *catalog.View, *schema.Table) (derive txn.Derive, end func(), err error)
	// Connect returns a connection on which a role is logged in without a password, even in a
	// database that refuses connections.
	Connect func(role string) (net.Conn, error)
}

// repair makes the parts of a staged directory agree with each other. Each group and the metadata
// may have stopped at a different moment.
type repair struct {
	*plan
	node        *Node
	sql         *pgconn.PgConn  // nil until the first statement
	sqlDatabase schema.ObjectID // that sql is connected to
	// rescues are those whose tables are repaired in a running cluster. It is nil for a staged directory.
	rescues []*cluster.Rescue
}

// isLive reports whether clients use the node meanwhile.
func (r *repair) isLive() bool { return r.rescues != nil }

// mayDisagree reports whether some tables may have only a part of a transaction. That needs no shard in a
// rescued group: if that group has lost a decision, one healthy group may commit and another roll back.
func (r *repair) mayDisagree(tables ...*schema.Table) bool {
	var groups []schema.GroupID
	for _, t := range tables {
		if !r.isLive() || slices.ContainsFunc(r.rescues, func(x *cluster.Rescue) bool { return slices.Contains(x.Tables, t.ID) }) {
			return true
		}
		groups = append(groups, r.node.Cluster.View().AllGroups(t.Storage())...)
	}
	return len(slices.Compact(groups)) > 1
}

// repairTables reconciles all that is derived from rows. One failure does not hold up the other repairs.
func (r *repair) repairTables(ctx context.Context) error {
	// A group may be waiting for a node that will return, so this does not wait for all groups.
	if err := r.node.DB.Sync(ctx); err != nil {
		return err
	}
	return errors.Join(r.eachTable(ctx, r.verifyIndexes), r.invalidateRollups(ctx), r.eachTable(ctx, r.verifyForeignKeys))
}

// eachTable calls verify for all permanent tables, and returns the failures. The tables that refuse
// writes come first.
func (r *repair) eachTable(ctx context.Context, verify func(context.Context, *catalog.View, *schema.Table) error) error {
	var failures []error
	tables, shards := r.node.Catalog.View().TablesWithKept(), r.node.Cluster.View()
	for _, refusesWrites := range []bool{true, false} {
		for _, t := range tables {
			if t.Temporary != 0 || shards.IsUnverified(t.Storage()) != refusesWrites || ctx.Err() != nil {
				continue
			}
			if err := r.verifyNewest(ctx, t.ID, verify); err != nil {
				failures = append(failures, fmt.Errorf("%s: %w", describeTable(r.catalog, t), err))
			}
		}
	}
	return errors.Join(append(failures, ctx.Err())...)
}

// verifyNewest calls verify with a table's newest descriptor, unless the table has been dropped. It repeats
// a call that has failed while a client changed the table.
func (r *repair) verifyNewest(ctx context.Context, id schema.TableID, verify func(context.Context, *catalog.View, *schema.Table) error) (err error) {
	var failed *schema.Table
	for range maxAttempts {
		view := r.node.Catalog.View()
		t := view.TableByID(id)
		if t == nil {
			return nil
		}
		if failed != nil && failed.Version == t.Version {
			break
		}
		if err = verify(ctx, view, t); err == nil || r.node.DB.Sync(ctx) != nil {
			break
		}
		failed = t
	}
	return err
}

func (r *repair) run(ctx context.Context) error {
	steps := []func(context.Context) error{r.settleMoves, r.adoptOrDropShards, r.openMissingShards}
	if !r.metadataComplete {
		skipIDs := func(ctx context.Context) error { return r.node.Catalog.SkipIDs(ctx, r.lastStorage, objectIDGap) }
		coverLost := func(ctx context.Context) error {
			return errors.Join(r.eachTable(ctx, r.coverLostColumns), r.eachTable(ctx, r.coverLostLabels))
		}
		steps = append(steps, skipIDs, coverLost, r.advanceSequences)
	}
	if !r.lacksNothing() || len(r.metadata.cluster.Rescues()) > 0 {
		steps = append(steps, r.repairTables)
	}
	return r.runSteps(ctx, steps...)
}

func (r *repair) runSteps(ctx context.Context, steps ...func(context.Context) error) error {
	defer func() {
		if r.sql != nil {
			_ = r.sql.Close(context.WithoutCancel(ctx))
		}
	}()
	for _, step := range steps {
		if err := step(ctx); err != nil {
			return err
		}
	}
	return nil
}

// adoptOrDropShards deals with the shards that a group has and the metadata lacks. A shard that is
// newer than the metadata is recorded there if its table is known. All others are dropped.
func (r *repair) adoptOrDropShards(ctx context.Context) error {
	verdicts, err := r.settleMerges(ctx)
	if err != nil {
		return err
	}
	var adopted []schema.ShardID
	for _, g := range r.node.Host.Groups() {
		var dropped []schema.ShardID
		unknownTables := map[schema.TableID]bool{}
		for _, s := range g.Shards(0) {
			t := r.node.Catalog.Stored(s.ID.Table)
			known, ok := r.node.Cluster.View().Shard(s.ID)
			switch {
			case t == nil:
				unknownTables[s.ID.Table] = true
			case ok && known.Group == g.ID():
			case ok || verdicts.drops(s.ID) || !verdicts[s.ID] && !r.isNewerThanMetadata(&s):
				dropped = append(dropped, s.ID)
			default:
				switch err := r.node.Cluster.AdoptShard(ctx, t, s.ID, g.ID()); {
				case errors.Is(err, cluster.ErrInvalidShard):
					dropped = append(dropped, s.ID)
				case err != nil:
					return err
				default:
					adopted = append(adopted, s.ID)
				}
			}
		}
		if err := g.DropShards(ctx, dropped); err != nil {
			return err
		}
		for id := range unknownTables {
			if err := g.DropTable(ctx, id); err != nil {
				return err
			}
		}
	}
	// An overflow shard needs the shards before it. Those that no group has start again empty.
	for _, id := range adopted {
		s, _ := r.node.Cluster.View().Shard(id)
		for id.Sequence > 0 {
			id.Sequence--
			if err := r.node.Cluster.AdoptShard(ctx, r.node.Catalog.Stored(id.Table), id, s.Group); err != nil {
				return err
			}
		}
	}
	return nil
}

// openMissingShards creates, without rows, the shards that the metadata has and their groups lack.
// Otherwise writes to them would fail.
func (r *repair) openMissingShards(ctx context.Context) error {
	view := r.node.Cluster.View()
	for _, t := range r.node.Catalog.View().TablesWithKept() {
		byGroup := map[schema.GroupID][]replica.ShardOpen{}
		for _, s := range view.AllShards(t.Storage()) {
			open := replica.ShardOpen{ID: s.ID, MaxRows: t.MaxRows}
			if s.ID.Index() {
				open.MaxRows = 0
			}
			if s.State.Live() {
				byGroup[s.Group] = append(byGroup[s.Group], open)
			}
		}
		for id, shards := range byGroup {
			g := r.node.Host.Group(id)
			if g == nil {
				return fmt.Errorf("%s has shards in group %d, which does not exist", describeTable(r.catalog, t), id)
			}
			if err := g.OpenShards(ctx, shards, view.Rev()); err != nil {
				return err
			}
		}
	}
	return nil
}

// verifyForeignKeys marks the foreign keys as NOT VALID that have lost referenced rows.
func (r *repair) verifyForeignKeys(ctx context.Context, view *catalog.View, t *schema.Table) error {
	for _, key := range t.ForeignKeys {
		// A partitioned table has no shards of its own, so its partitions decide.
		tables := append(view.WithPartitions(t), view.WithPartitions(cmp.Or(view.TableByID(key.Table), t))...)
		if key.NotValid || !r.mayDisagree(tables...) {
			continue
		}
		// The mark comes first, because VALIDATE CONSTRAINT reads no rows for a valid key.
		if _, err := r.alter(ctx, t, func(_ *catalog.Tx, changed *schema.Table) error {
			if i := slices.IndexFunc(changed.ForeignKeys, func(k schema.ForeignKey) bool { return k.Name == key.Name }); i >= 0 {
				changed.ForeignKeys[i].NotValid = true
			}
			return nil
		}); err != nil {
			return err
		}
		_, err := r.query(ctx, t, "ALTER TABLE "+quoteTable(t)+" VALIDATE CONSTRAINT "+lex.QuoteIdent(key.Name))
		if err == nil {
			continue
		}
		if failure, ok := errors.AsType[*pgconn.PgError](err); !ok || failure.Code != string(sqlerr.ForeignKeyViolation) {
			return err
		}
		r.say("WARNING: %s has rows whose referenced rows are lost; its foreign key %s is now NOT VALID",
			describeTable(r.catalog, t), printable(key.Name))
	}
	return nil
}

// alter locks a table against writers, lets edit change a copy of its newest descriptor, and commits that.
// It removes the storage that is unused afterwards. Unless mayHaveCommitted is set, the table is unchanged.
func (r *repair) alter(ctx context.Context, table *schema.Table, edit func(*catalog.Tx, *schema.Table) error) (mayHaveCommitted bool, err error) {
	db := r.node.DB
	tx, change := db.Begin(txn.ReadCommitted), r.node.Catalog.Begin()
	var unused []schema.TableID
	defer func() {
		if err != nil {
			_ = tx.Rollback(db.Halted())
			unused, _ = change.Rollback(db.Halted()) // the janitor removes what this leaves
		}
		for _, id := range unused {
			err = errors.Join(err, db.Shards.DropTable(db.Halted(), id))
		}
	}()
	tx.Timeout = lockTimeout
	if err := tx.LockTable(ctx, table.Storage(), tablelock.Exclusive, true); err != nil {
		return false, fmt.Errorf("wait for the transactions that write the table: %w", err)
	}
	if err := errors.Join(db.Leaders.CatchUpWith(ctx, table.Storage()), change.Refresh(ctx)); err != nil {
		return false, err
	}
	t := change.View().Stored(table.Storage())
	if t == nil {
		return false, txn.ErrTableGone
	}
	t = t.Clone()
	if err := errors.Join(edit(change, t), change.Refresh(ctx)); err != nil {
		return false, err
	}
	if now := change.View().TableByID(t.ID); now == nil || now.Version != t.Version { // not all DDL takes the lock
		return false, replica.ErrSchemaChanged
	}
	if _, err := change.Apply(ctx, &schema.Change{At: schema.ByVersions, Tables: []*schema.Table{t}}); err != nil {
		return false, err
	}
	return true, tx.CommitWith(ctx, func(ctx context.Context, with txn.With) (err error) {
		unused, err = change.Commit(ctx, catalog.Rows(with))
		db.Shards.Retire(unused...)
		return err
	})
}

func (r *repair) invalidateRollups(ctx context.Context) (failures error) {
	for _, o := range r.node.Catalog.View().Objects(schema.ViewObject) {
		if o.Rollup() == nil || ctx.Err() != nil {
			continue
		}
		if err := r.node.Rollups.Invalidate(ctx, o.ID); err != nil && r.node.Catalog.Object(o.ID) != nil {
			failures = errors.Join(failures, fmt.Errorf("continuous aggregate %s: %w", printable(o.Name), err))
		}
	}
	return errors.Join(failures, ctx.Err())
}

// query runs one statement as a superuser in the database of t, and returns its rows as text.
func (r *repair) query(ctx context.Context, t *schema.Table, sql string) ([][][]byte, error) {
	if r.sql == nil || r.sql.IsClosed() || r.sqlDatabase != t.DatabaseID() {
		if err := r.connect(ctx, r.node.Catalog.Object(t.DatabaseID())); err != nil {
			return nil, fmt.Errorf("open a session: %w", err)
		}
	}
	result := r.sql.ExecParams(ctx, sql, nil, nil, nil, nil).Read()
	if result.Err != nil {
		return nil, fmt.Errorf("%s: %w", printable(sql), result.Err)
	}
	return result.Rows, nil
}

// connect replaces r.sql with a session in a database.
func (r *repair) connect(ctx context.Context, database *schema.Object) error {
	if r.sql != nil {
		_ = r.sql.Close(ctx)
	}
	if database == nil {
		return errors.New("the database has been dropped")
	}
	// The connection never leaves the process. These settings keep the environment's from applying.
	c, err := pgconn.ParseConfig("host=127.0.0.1 port=5433 sslmode=disable target_session_attrs=any")
	if err != nil {
		return err
	}
	view := r.node.Catalog.View()
	c.User = ""
	for _, o := range view.Objects(schema.RoleObject) {
		if c.User == "" && o.Role.Superuser && o.Role.Login && o.Role.ValidUntil == "" {
			c.User = o.Name
		}
	}
	if c.User == "" {
		return errors.New("no superuser may log in")
	}
	c.Database, r.sqlDatabase = database.Name, database.ID
	// These override the defaults of the database, which its owner can set.
	c.RuntimeParams = map[string]string{
		"statement_timeout": "0", "transaction_timeout": "0", "idle_session_timeout": "0", "default_transaction_read_only": "off",
		"default_transaction_isolation": "read committed", "client_encoding": "UTF8", "lock_timeout": "0",
		"role": "none", "search_path": "pg_catalog", "max_query_memory": "1GB", "work_mem": "256MB", "temp_file_limit": "-1",
	}
	c.DialFunc = func(context.Context, string, string) (net.Conn, error) { return r.node.Connect(c.User) }
	r.sql, err = pgconn.ConnectConfig(ctx, c)
	return err
}
