package catalog

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"net/url"
	"strconv"
	"time"

	"github.com/dejaq/fasti/meta/etcd"
	"github.com/dejaq/fasti/meta/live"
	"github.com/dejaq/fasti/meta/schema"
)

// FirstTableID is the smallest table id: PostgreSQL's FirstNormalObjectId.
const FirstTableID schema.TableID = 16384

const (
	tablePrefix = "/t/"
	namePrefix  = "/tn/"
	draftPrefix = "/td/"
	lastIDKey   = "/id/table"
	shardPrefix = "/s/"

	objectPrefix     = "/o/"
	objectNamePrefix = "/on/"
	revisionKey      = "/ddl"
	postgresKey      = "/postgres"
	donePrefix       = "/done/"
	draftOwnerPrefix = "/tdo/"
	counterPrefix    = "/seq/"
)

var (
	// ErrTableExists is returned when the name is taken.
	ErrTableExists = errors.New("catalog: table exists")
	// ErrNoTable is returned when there is no table with the id.
	ErrNoTable = errors.New("catalog: no such table")
	// ErrNoNamespace is returned for a namespace that does not exist, or that
	// is virtual and holds no tables.
	ErrNoNamespace = errors.New("catalog: no such namespace")
	// ErrChanged is returned when the stored version is not the one that the
	// change started from.
	ErrChanged = errors.New("catalog: changed concurrently")
	// ErrObjectExists is returned when the name of an object is taken.
	ErrObjectExists = errors.New("catalog: object exists")
	// ErrNoObject is returned when there is no object with the id.
	ErrNoObject = errors.New("catalog: no such object")
	// ErrHasShards is returned for a change of the layout
	// (schema.Table.SameLayout) of a table that has shards.
	ErrHasShards = errors.New("catalog: table has shards")
)

// Key returns the key of a table's descriptor; it exists as long as the table.
func Key(id schema.TableID) string { return tablePrefix + strconv.FormatUint(uint64(id), 10) }

// ShardsPrefix returns what the keys of the shards of a table begin with, of which id is
// the storage; they are meta/cluster's.
func ShardsPrefix(id schema.TableID) string {
	return shardPrefix + strconv.FormatUint(uint64(id), 10) + "/"
}

func nameKey(database schema.ObjectID, namespace, name string) string {
	return namePrefix + keySegment(database) + url.PathEscape(namespace) + "/" + url.PathEscape(name)
}

// Options tunes a Catalog. The zero value is ready to use.
type Options struct {
	// Now is the clock that gives tables their origin. Default time.Now.
	Now func() time.Time
}

// Catalog is the set of tables.
type Catalog struct {
	store  *etcd.Store
	now    func() time.Time
	mirror *etcd.Mirror[*View]
	// owner is the coordinator on whose behalf the catalog writes; zero for the manager.
	owner live.Coordinator
	// commits and idRequests are the queues of Tx.Commit and nextIDs.
	commits    *queue[commitRequest]
	idRequests *queue[*idRequest]
	// halted ends by Halt, with etcd.ErrClosed.
	halted context.Context
	halt   context.CancelCauseFunc
	// txn is store.Txn, but in tests of commits.
	txn func(context.Context, etcd.Txn) (etcd.TxnResult, error)
}

// Open returns the catalog with its view filled. It does not own the store;
// writes need the store's claim (cluster.Lead makes it), or a coordinator (As).
func Open(ctx context.Context, store *etcd.Store, o Options) (*Catalog, error) {
	if o.Now == nil {
		o.Now = time.Now
	}
	m, err := etcd.NewMirror(ctx, store, etcd.Feed[*View]{
		Prefixes: []string{tablePrefix, objectPrefix, revisionKey, postgresKey},
		Reset:    reset,
		Apply:    apply,
	})
	if err != nil {
		return nil, fmt.Errorf("catalog: open: %w", err)
	}
	c := &Catalog{store: store, now: o.Now, mirror: m, txn: store.Txn}
	c.start(context.Background())
	return c, nil
}

// start gives a new Catalog its queues. It is halted when parent ends.
func (c *Catalog) start(parent context.Context) {
	c.commits, c.idRequests = newQueue[commitRequest]("ddl"), newQueue[*idRequest]("id")
	c.halted, c.halt = context.WithCancelCause(parent)
}

// Halt says that the store cannot be waited for any longer: a Commit whose outcome is unknown
// returns etcd.ErrClosed. Close follows.
func (c *Catalog) Halt() { c.halt(etcd.ErrClosed) }

// Close stops following the store; the last view stays.
func (c *Catalog) Close() error {
	c.Halt()
	c.mirror.Close()
	return nil
}

// View returns the current view of all databases.
func (c *Catalog) View() *View { return c.mirror.View() }

// Table returns the newest descriptor of a table, nil when there is none.
func (c *Catalog) Table(id schema.TableID) *schema.Table { return c.View().TableByID(id) }

// Stored returns the newest descriptor of the table whose rows are stored under an id, nil when
// there is none.
func (c *Catalog) Stored(id schema.TableID) *schema.Table { return c.View().Stored(id) }

// TablesFrom returns the tables of all databases from an ID on, which is the order of their creation,
// and the revision that they are from.
func (c *Catalog) TablesFrom(id schema.TableID) (_ iter.Seq[*schema.Table], rev int64) {
	v := c.View()
	return func(yield func(*schema.Table) bool) {
		for e := range v.byID.from(seekID(id)) {
			if !yield(e.table) {
				return
			}
		}
	}, v.rev
}

// Former is View.Former of the current view.
func (c *Catalog) Former(id schema.TableID) (*schema.Table, schema.Timestamp) {
	return c.View().Former(id)
}

// WaitRev returns a view of the revision rev or a later one.
func (c *Catalog) WaitRev(ctx context.Context, rev int64) (*View, error) {
	return c.mirror.Wait(ctx, rev)
}
