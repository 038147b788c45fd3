package node

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/build"
)

// expireEvery is how often tables are looked at for slices older than their retention.
const expireEvery = time.Minute

// expirer drops what tables need not keep any longer.
type expirer struct {
	catalog *catalog.Catalog
	db      *txn.DB
	log     *slog.Logger
	// warned holds the tables whose suspended retention has been logged.
	warned map[schema.TableID]bool
}

func (e *expirer) run(ctx context.Context) {
	warned := e.warned
	e.warned = map[schema.TableID]bool{}
	for _, t := range e.catalog.View().Tables() {
		if t.RetentionSuspended() {
			if e.warned[t.ID] = true; !warned[t.ID] {
				w := build.SuspendedRetention(t)
				e.log.Warn(w.Message, slog.String("hint", w.Hint))
			}
			continue
		}
		n, err := e.db.Expire(ctx, t.ID, e.catalog.Table, time.Now())
		switch {
		case errors.Is(err, txn.ErrBusy): // the next time
		case err != nil && ctx.Err() == nil:
			e.log.Warn("old slices are not dropped", slog.String("table", t.Name), slog.Any("error", err))
		case n > 0:
			e.log.Info("old slices dropped", slog.String("table", t.Name), slog.Int("shards", n))
		}
	}
}
