package maintenance

import (
	"context"
	"time"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/resolve"
	"github.com/dejaq/fasti/server/service/statistics"
	"github.com/dejaq/fasti/server/session/statement"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// Session is the session on whose behalf this package works.
type Session struct {
	Runner
	Engine *statement.Engine
}

// Runner is the part of statement.Runner that this package uses.
type Runner interface {
	AfterNextCatalogCommit(f func())
	Authority() (*statement.Authority, error)
	Commit(ctx context.Context) error
	CurrentTxn() *txn.Txn
	DetachedContext(limit time.Duration) (context.Context, context.CancelFunc)
	Exclusively(f func() error) error
	InBlock() bool
	KeepSamples(samples *statistics.Pending)
	NewContext(ctx context.Context, params []vector.Datum) (*op.Context, error)
	Notice(e *sqlerr.Error)
	OpenDrafts(ctx context.Context) error
	RefreshCatalog(ctx context.Context) error
	RemoveStorages(storages []schema.TableID)
	SearchPath() []string
	TableNamed(namespace, name string) (t *schema.Table, virtual bool)
	TemporaryNamespace() string
	TemporaryOptions() resolve.Temporary
	Translate(err error) error
	Txn() *txn.Txn
	TxnAtSnapshot(ctx context.Context) (*txn.Txn, error)
	UserName() string
	View() *catalog.View
}
