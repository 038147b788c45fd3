package migrate

import (
	"context"
	"fmt"
	"sync"
	"time"
)

const (
	watchInterval  = time.Second
	statusInterval = 10 * time.Second
)

// watch starts a goroutine that reports the progress, and protects the source's writers from a table
// that loses its key while it is published. The returned function stops it, and may be called twice.
func (r *round) watch(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var group sync.WaitGroup
	isRefused := r.journal.refusedLabels()
	group.Go(func() {
		var source connection
		defer func() { source.close(context.WithoutCancel(ctx)) }()
		for reported := time.Now().Add(3*time.Second - statusInterval); sleep(ctx, watchInterval) == nil; {
			var tables map[uint32]sourceTable
			var err error
			if source.PgConn == nil || source.IsClosed() {
				source, err = connect(ctx, r.source, controlSettings)
			}
			if err == nil {
				tables, err = r.withdraw(ctx, source)
			}
			if time.Since(reported) < statusInterval {
				continue
			}
			if reported = time.Now(); err == nil {
				err = r.printStatus(ctx, source, tables, isRefused)
			}
			if err != nil && ctx.Err() == nil {
				fmt.Fprintln(r.Progress, "failed to watch the source:", err)
			}
		}
	})
	return func() {
		cancel()
		group.Wait()
	}
}

func (r *round) printStatus(ctx context.Context, source connection, tables map[uint32]sourceTable, isRefused map[string]bool) error {
	var staleTables, staleRows int64
	for oid, t := range tables {
		if !isRefused[t.label] && !t.isHypertable && (!t.isPublished && !t.isChunk || !r.state.isFollowed(oid)) {
			staleTables, staleRows = staleTables+1, staleRows+t.estimatedRows
		}
	}
	rows, err := source.query(ctx, `SELECT pg_size_pretty(pg_current_wal_flush_lsn() - confirmed_flush_lsn), pg_size_pretty(pg_current_wal_flush_lsn() - restart_lsn)
		FROM pg_replication_slots WHERE restart_lsn IS NOT NULL AND slot_name = `+literal(r.state.slot))
	for _, row := range rows {
		fmt.Fprintf(r.Progress, "lag: %s; WAL kept by the source: %s; still to copy: %d tables with about %d rows\n", row[0], row[1], staleTables, staleRows)
	}
	return err
}
