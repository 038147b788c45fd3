package slicearchive

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"math"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/etcd"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/server/service/backup/place"
	"github.com/dejaq/fasti/server/service/slicearchive/shelf"
	"github.com/dejaq/fasti/sql/sqlerr"
)

const (
	// probeTimeout bounds the first request to a place. An outage then shows soon, and holds up no statement for long.
	probeTimeout = 10 * time.Second
	// lockDatabase separates the advisory locks of this package from those of users. No database has this ID.
	lockDatabase = math.MaxUint32
)

// Service writes the archives of tables. It is safe for concurrent use, also with the services of other
// nodes. All fields are required.
type Service struct {
	Store Store
	// Alive is the condition that the node's coordinator has not been fenced, and so still has its table locks.
	Alive   etcd.Cond
	Catalog *catalog.Catalog
	Cluster *cluster.Cluster
	DB      *txn.DB
	// Memory is the node's budget for running statements.
	Memory *op.Account
	Clock  func() time.Time
	// CheckPlace returns an SQL error unless all nodes can use a place. WarnAboutPlace says why it is unsafe, or returns "".
	CheckPlace     func(ctx context.Context, location string) error
	WarnAboutPlace func(location string) string
	// DisownIfCopy calls Disown if the node runs on a copy of another node's directory, and has not done so yet.
	DisownIfCopy func(context.Context) error
	Logger       *slog.Logger
}

const unclaimed = "no superuser has called fasti.archive_slices for this table and place, or the table is a copy"

func newID() string { return strings.ToLower(rand.Text()[:16]) }

func errArchive(t *schema.Table, cause any) error {
	return sqlerr.New(sqlerr.IOError, "could not use the archive of \"%s\": %v", t.Name, cause)
}

// folder is the open place of a record.
type folder struct {
	place.Place
	*record
	label shelf.Label
	// writer is the ID under which Prepare has become the record's Writer.
	writer string
	// rowsRead counts the rows that the workers of that Prepare have read.
	rowsRead atomic.Int64
}

// open opens the place of r, and checks that the folder is still that of r. The caller closes it.
func open(ctx context.Context, r *record) (*folder, error) {
	p, err := place.Open(ctx, r.Place, place.S3Options{})
	if err != nil {
		return nil, err
	}
	probe, cancel := context.WithTimeoutCause(ctx, probeTimeout, fmt.Errorf("%s has not answered for %v", r.Place, probeTimeout))
	defer cancel()
	label, err := r.readLabel(probe, p)
	if err != nil {
		p.Close()
		return nil, err
	}
	return &folder{Place: p, record: r, label: label}, nil
}

// readLabel returns the label of the folder, or fails if the folder is no longer that of r.
func (r *record) readLabel(ctx context.Context, p place.Place) (shelf.Label, error) {
	label, err := shelf.ReadLabel(ctx, p, r.Folder)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		err = fmt.Errorf("%s is gone; mount its storage on this node, or call fasti.archive_slices again", r.path())
	case err == nil && !r.owns(label):
		err = fmt.Errorf("another table or a copy of this cluster has taken over %s", r.path())
	}
	return label, err
}

func (r *record) owns(l shelf.Label) bool { return l.Token == r.Token && l.Pass <= r.Pass }

func labelOf(view *catalog.View, t *schema.Table, r *record) shelf.Label {
	l := shelf.Label{Token: r.Token, Pass: r.Pass, Schema: t.Namespace, Table: t.Name}
	if database := view.ObjectByID(t.DatabaseID()); database != nil {
		l.Database = database.Name
	}
	return l
}

// lock keeps other nodes and sessions from working on the archive of a table. With replica.SkipLocked it
// returns txn.ErrBusy instead of waiting. The context ends if the lock is lost.
func (s *Service) lock(ctx context.Context, table schema.TableID, wait replica.Wait) (_ context.Context, unlock func(), _ error) {
	ctx, cancel := context.WithCancelCause(ctx)
	locks := s.DB.Advisory(0, func() { cancel(txn.ErrBusy) })
	unlock = func() { locks.Close(); cancel(nil) }
	ok, err := locks.Lock(ctx, nil, txn.AdvisoryKey{N: int64(table), Database: lockDatabase}, false, wait, 0)
	if err == nil && !ok {
		err = txn.ErrBusy
	}
	if err != nil {
		unlock()
	}
	return ctx, unlock, err
}

// atSnapshot calls f with a new snapshot. The catalog and the cluster's view are at least as new.
func (s *Service) atSnapshot(ctx context.Context, f func(*txn.Txn) error) (err error) {
	tx := s.DB.Begin(txn.RepeatableRead)
	defer func() { err = errors.Join(err, tx.Rollback(context.WithoutCancel(ctx))) }()
	if err := tx.Statement(ctx); err != nil {
		return err
	}
	return f(tx)
}

// States returns the folder of each table, and the reason why its slices wait. Either may be "".
func (s *Service) States(ctx context.Context, tables []*schema.Table) (folders, failures []string, _ error) {
	if len(tables) == 0 {
		return nil, nil, nil
	}
	records, err := s.loadOwn(ctx)
	if err != nil {
		return nil, nil, err
	}
	for _, t := range tables {
		if r := recordOf(records, t.ID, t.Archive); r != nil {
			folders, failures = append(folders, r.path()), append(failures, r.trouble(s.Clock()))
		} else {
			folders, failures = append(folders, ""), append(failures, unclaimed)
		}
	}
	return folders, failures, nil
}

// Files lists the files of a table whose rows have been dropped.
func (s *Service) Files(ctx context.Context, t *schema.Table) ([]shelf.File, error) {
	records, err := s.loadOwn(ctx)
	r := recordOf(records, t.ID, t.Archive)
	if r == nil {
		return nil, err
	}
	f, err := open(ctx, r)
	if err != nil {
		return nil, errArchive(t, err)
	}
	defer f.Close()
	return s.finalFiles(ctx, t, f)
}

func (s *Service) finalFiles(ctx context.Context, t *schema.Table, f *folder) ([]shelf.File, error) {
	r := f.record
	// The rows of a piece leave their table a moment before the piece becomes final.
	for _, p := range r.Pending {
		if err := s.Settle(ctx, p.Storage); err != nil {
			return nil, err
		}
	}
	files, err := shelf.List(ctx, f, r.Folder)
	if err != nil {
		return nil, errArchive(t, err)
	}
	// A piece that began during the listing is pending only in the later record.
	before := *r
	if err := s.reload(ctx, r); err != nil {
		return nil, err
	}
	return slices.DeleteFunc(files, func(f shelf.File) bool { return !r.isFinal(f.Piece) || before.isAbandoned(f.Piece) }), nil
}
