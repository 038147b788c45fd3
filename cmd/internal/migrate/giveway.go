package migrate

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"time"
)

// This file keeps the source's statements from waiting for us. DDL waits for the lock of a table that
// we read, writers queue behind that DDL, and CREATE INDEX CONCURRENTLY waits for our snapshot.
// PostgreSQL does not tell a session that it is in the way, so a separate connection polls for that.

const (
	// maxPollInterval is shortened to a tenth of the source's deadlock_timeout, so that we leave a
	// deadlock before the source chooses a victim.
	maxPollInterval = 100 * time.Millisecond
	// gracePolls is how many polls in a row may find a session in the way. Most reads end by then.
	gracePolls = 3
)

var errGaveWay = errors.New("gave way to a statement of the source that waited for our locks or our snapshot")

// blockersQuery returns our sessions for which a statement waits, even indirectly, and whether each
// waits for a foreign lock itself. It reads pg_locks only while we have a transaction open.
//
// The names of TimescaleDB's background jobs end with their IDs. Such a job may wait as long as nobody
// waits behind it. Otherwise a frequent compression policy would keep a copy from ever ending.
const blockersQuery = `WITH RECURSIVE
	ours AS (SELECT pid FROM pg_stat_activity WHERE application_name = current_setting('application_name')
		AND usename = session_user AND pid <> pg_backend_pid() AND (state <> 'idle' AND backend_type <> 'walsender' OR backend_xmin IS NOT NULL)),
	waits AS (SELECT pid, unnest(pg_blocking_pids(pid)) AS blocker FROM pg_locks WHERE NOT granted),
	blockers (pid) AS (SELECT blocker FROM waits LEFT JOIN pg_stat_activity USING (pid)
			WHERE (application_name ~ ' \[\d+\]$' AND client_port IS NULL AND to_regnamespace('_timescaledb_catalog') IS NOT NULL) IS NOT TRUE
				AND NOT (pid IN (TABLE ours) AND blocker IN (TABLE ours))
		UNION SELECT blocker FROM waits JOIN blockers USING (pid))
SELECT pid, pid IN (SELECT pid FROM waits) FROM ours WHERE (pid IN (TABLE blockers)) IS TRUE`

// givingWay calls work, and meanwhile ends those of our sessions on the source that are in somebody's
// way. If work fails after that, the error wraps errGaveWay.
func (m *migration) givingWay(ctx context.Context, work func(context.Context) error) error {
	lookout, err := connect(ctx, m.source, sourceSettings)
	defer lookout.close(ctx)
	if err != nil {
		return fmt.Errorf("source: %w", err)
	}
	watched, cancel := context.WithCancel(ctx)
	defer cancel()
	var hasGivenWay bool
	var watchErr error
	var group sync.WaitGroup
	group.Go(func() {
		if err := endBlockers(watched, lookout, &hasGivenWay); watched.Err() == nil {
			watchErr = err
			cancel() // we must hold no lock unwatched
		}
	})
	err = work(watched)
	cancel()
	group.Wait()
	switch {
	case err == nil:
		return nil
	case hasGivenWay:
		return fmt.Errorf("%w (%w)", errGaveWay, err)
	case watchErr != nil:
		return fmt.Errorf("failed to watch the source's locks: %w", watchErr)
	}
	return err
}

// endBlockers polls until it fails or the context ends. It terminates a session, because a cancelled
// one keeps its snapshot, and does not even react while it waits for us to take its rows.
func endBlockers(ctx context.Context, lookout connection, hasGivenWay *bool) error {
	text, err := lookout.value(ctx, "SELECT setting FROM pg_settings WHERE name = 'deadlock_timeout'")
	if err != nil {
		return err
	}
	milliseconds, err := strconv.Atoi(text)
	if err != nil {
		return err
	}
	if err := lookout.exec(ctx, "PREPARE blockers AS "+blockersQuery); err != nil {
		return err
	}
	interval := min(maxPollInterval, time.Duration(max(milliseconds/10, 10))*time.Millisecond)
	var sightings map[string]int
	for sleep(ctx, interval) == nil {
		rows, err := lookout.query(ctx, "EXECUTE blockers")
		if err != nil {
			return err
		}
		earlier := sightings
		sightings = map[string]int{}
		for _, row := range rows {
			pid, mayDeadlock := row[0], row[1] == "t"
			if sightings[pid] = earlier[pid] + 1; sightings[pid] <= gracePolls && !mayDeadlock {
				continue
			}
			*hasGivenWay = true
			if err := lookout.exec(ctx, "SELECT pg_terminate_backend("+literal(pid)+")"); err != nil {
				return err
			}
		}
	}
	return ctx.Err()
}
