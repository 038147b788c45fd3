package node

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"time"

	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/ddl"
	"github.com/dejaq/fasti/server/pgwire"
)

const (
	// expireEvery is how often the expirer runs, and removes the shards that failed loads have left.
	expireEvery = 5 * time.Second
	// retentionEvery is how often it looks for slices that are older than their table's retention.
	retentionEvery = time.Minute
)

// expirer drops what tables need not keep any longer.
type expirer struct {
	catalog *catalog.Catalog
	db      *txn.DB
	log     *slog.Logger
	// inCharge reports whether this node looks after a table.
	inCharge func(*schema.Table) bool
	// warned holds the tables whose suspended retention has been logged.
	warned map[schema.TableID]bool
	// checked holds how many shards each storage had when none of them was unwritten.
	checked      map[schema.TableID]int
	retentionRan time.Time
}

// expires reports whether this node's expirer looks after a table. The lock of a temporary table
// exists only on the node of its session, so the manager could not keep that session out.
func (n *Node) expires(t *schema.Table) bool {
	if t.Temporary != 0 {
		return schema.NodeID(pgwire.NodeOfPID(uint32(t.Temporary))) == n.self.Node
	}
	return n.managerTerm.Load() != 0
}

func (e *expirer) tables() []*schema.Table {
	return slices.DeleteFunc(slices.Clone(e.catalog.View().Tables()), func(t *schema.Table) bool { return !e.inCharge(t) })
}

func (e *expirer) run(ctx context.Context) {
	e.dropUnwrittenShards(ctx)
	if time.Since(e.retentionRan) >= retentionEvery {
		e.retentionRan = time.Now()
		e.applyRetention(ctx)
	}
}

// dropUnwrittenShards looks at the tables whose number of shards has changed.
func (e *expirer) dropUnwrittenShards(ctx context.Context) {
	before := e.checked
	e.checked = map[schema.TableID]int{}
	for _, t := range e.tables() {
		shards := e.db.ShardCount(t)
		if shards == before[t.Storage()] {
			e.checked[t.Storage()] = shards
			continue
		}
		removed, err := e.db.DropUnwrittenShards(ctx, t)
		switch {
		case err == nil && removed == 0:
			e.checked[t.Storage()] = shards
		case err != nil && !errors.Is(err, txn.ErrBusy) && ctx.Err() == nil:
			e.log.Warn("failed to remove empty shards", slog.String("table", t.Name), slog.Any("error", err))
		}
	}
}

func (e *expirer) applyRetention(ctx context.Context) {
	warned := e.warned
	e.warned = map[schema.TableID]bool{}
	for _, t := range e.tables() {
		if t.RetentionSuspended() {
			if e.warned[t.ID] = true; !warned[t.ID] {
				w := ddl.SuspendedRetention(t)
				e.log.Warn(w.Message, slog.String("hint", w.Hint)) //nolint:sloglint // the log repeats the warning that clients get
			}
			continue
		}
		n, err := e.db.Expire(ctx, t.ID, e.catalog.Table, time.Now())
		switch {
		case errors.Is(err, txn.ErrBusy): // the next time
		case err != nil && ctx.Err() == nil:
			e.log.Warn("failed to drop expired slices", slog.String("table", t.Name), slog.Any("error", err))
		case n > 0:
			e.log.Info("dropped expired slices", slog.String("table", t.Name), slog.Int("shards", n))
		}
	}
}
