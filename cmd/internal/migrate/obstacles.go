package migrate

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// This file finds the reasons for which a source cannot be followed.

// checkFollowable refuses the kinds of sources that no setting can make fit.
func checkFollowable(ctx context.Context, source connection) error {
	rows, err := source.query(ctx, "SELECT pg_is_in_recovery(), to_regclass('_timescaledb_catalog.hypertable') IS NOT NULL")
	if err != nil {
		return err
	}
	if rows[0][0] == "t" {
		return errors.New("the source is a standby; --follow needs its primary")
	}
	if rows[0][1] != "t" {
		return nil
	}
	// The rows of a tiered chunk have no versions that would show a change.
	name, err := source.value(ctx, "SELECT parent.oid::regclass"+fromChunks+" WHERE c.relam <> (SELECT oid FROM pg_am WHERE amname = 'heap') LIMIT 1")
	if name != "" {
		return fmt.Errorf("the hypertable %s cannot be followed, because it has tiered chunks or chunks with another access method than heap; "+
			"stop the writers, and migrate without --follow", name)
	}
	return err
}

// serverObstaclesQuery returns a line for each setting or privilege that is in the way. Its parameter is
// the number of slots that are still needed. A stream counts as a standby, so with a wildcard among
// the synchronous standbys, the source's commits could wait for us.
const serverObstaclesQuery = `SELECT obstacle FROM (VALUES
	(current_setting('wal_level') <> 'logical', 'set wal_level = logical on the source, and restart it'),
	(current_setting('max_replication_slots')::int - (SELECT count(*) FROM pg_replication_slots) < %d,
		'the migration needs two replication slots; raise max_replication_slots on the source'),
	(current_setting('max_wal_senders')::int - (SELECT count(*) FROM pg_stat_replication) < %[1]d,
		'the migration needs two replication connections; raise max_wal_senders on the source'),
	(current_setting('synchronous_standby_names') ~ '\*', 'replace the * in the source''s synchronous_standby_names by the names of its standbys'),
	(NOT has_database_privilege(current_database(), 'CREATE'), 'the source''s role needs the privilege CREATE on the database, for a publication')
) v (applies, obstacle) WHERE applies`

// reportObstacles prints what the user must change on the source, and fails if there is anything.
func (r *round) reportObstacles(ctx context.Context) error {
	if err := r.warnOfUnlimitedLog(ctx); err != nil {
		return err
	}
	obstacles, err := r.serverObstacles(ctx)
	if err != nil {
		return err
	}
	tables, err := readSourceTables(ctx, r.control, "", false)
	if err != nil {
		return err
	}
	var statements []string
	for _, planned := range r.plan.tables {
		t := tables[planned.oid]
		switch {
		case planned.step.refusal != "":
		case t.hidesRows:
			obstacles = append(obstacles, "row security hides rows of "+t.name+"; use a role with BYPASSRLS")
		case t.isUnlogged:
			r.printOnce("note: %s is unlogged, so only --finish copies it", t.name)
		case !t.isOwned:
			obstacles = append(obstacles, "the source's role must own "+t.name+", or be a member of its owner")
		case !t.hasIdentity && t.hasVirtual:
			obstacles = append(obstacles, t.name+" has a virtual generated column, so it needs a primary key as its replica identity")
		case !t.hasIdentity:
			statements = append(statements, "ALTER TABLE "+t.name+" REPLICA IDENTITY FULL;")
		}
	}
	if len(statements) > 0 {
		slices.Sort(statements)
		obstacles = append(obstacles, "these tables have no usable key, so publishing them would make their updates fail; run this on the source:\n"+strings.Join(statements, "\n"))
	}
	for _, obstacle := range obstacles {
		r.printf("cannot follow: %s", obstacle)
	}
	if len(obstacles) > 0 {
		return errors.New("the source is not ready for --follow, so nothing was changed")
	}
	return nil
}

func (r *round) serverObstacles(ctx context.Context) (obstacles []string, err error) {
	names, err := listSlots(ctx, r.control)
	if err != nil {
		return nil, err
	}
	neededSlots := 2
	for _, name := range names {
		if name == r.follower.slot {
			neededSlots = 1
		} else {
			obstacles = append(obstacles, "another migration has the replication slot "+name+"; finish that, or remove it with fasti migrate --abort")
		}
	}
	rows, err := r.control.query(ctx, fmt.Sprintf(serverObstaclesQuery, neededSlots))
	if err != nil {
		return nil, err
	}
	for _, row := range rows {
		obstacles = append(obstacles, row[0])
	}
	// Hosted services grant replication in their own ways, so only an attempt tells.
	conn, err := connectForReplication(ctx, r.source)
	conn.close(ctx)
	if err != nil {
		obstacles = append(obstacles, fmt.Sprintf("the source's role needs the attribute REPLICATION: %v", err))
	}
	return obstacles, nil
}
