package syscat

import (
	"slices"
	"time"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/server/service/monitor"
)

// counterSources are the cumulative statistics that monitoring tools read. Fasti has no background
// writer, checkpointer, WAL archiver or recovery conflicts, so their counters are 0.
func counterSources() map[string]source {
	return map[string]source{
		"pg_stat_database": {
			columns: "datid datname numbackends xact_commit xact_rollback tup_returned tup_fetched tup_inserted tup_updated tup_deleted " +
				"conflicts deadlocks active_time sessions blks_read blks_hit temp_files temp_bytes blk_read_time blk_write_time",
			rows: (*Reader).databaseStatisticRows, live: true,
		},
		"pg_stat_database_conflicts": {rows: func(r *Reader, e *emitter) error {
			r.each("pg_database", func(w row) { e.add(w.oid("oid"), w.text("datname"), 0, 0, 0, 0, 0, 0) })
			return nil
		}},
		"pg_stat_bgwriter":     {rows: (*Reader).zeroCounters},
		"pg_stat_checkpointer": {rows: (*Reader).zeroCounters},
		"pg_stat_archiver": {columns: "archived_count failed_count stats_reset", rows: func(r *Reader, e *emitter) error {
			e.add(0, 0, timestamp(r.started))
			return nil
		}},
	}
}

// zeroCounters adds one row in which all columns but stats_reset are 0.
func (r *Reader) zeroCounters(e *emitter) error {
	row := slices.Repeat([]any{0}, len(e.ordinals))
	row[e.rel.def.Column("stats_reset")] = timestamp(r.started)
	e.add(row...)
	return nil
}

// counters returns the sums over all nodes.
func (r *Reader) counters() monitor.Counters {
	sum, silent := r.monitor.Counters(r.q.Go)
	r.warnOfSilent(silent)
	return sum
}

func (r *Reader) databaseStatisticRows(e *emitter) error {
	counters, sessions := r.counters(), map[string]int{}
	for _, s := range r.sessions() {
		if !s.IsJob {
			sessions[s.Database]++
		}
	}
	r.each("pg_database", func(w row) {
		t := counters.Databases[schema.ObjectID(w.oid("oid"))]
		var active time.Duration
		for i := range t.Kinds {
			active += t.Kinds[i].Time
		}
		e.add(w.oid("oid"), w.text("datname"), sessions[w.text("datname")], t.Commits, t.Rollbacks, t.RowsRead, t.RowsReturned,
			t.RowsInserted, t.RowsUpdated, t.RowsDeleted, 0, t.Deadlocks, milliseconds(float64(active)), t.Sessions,
			counters.CacheMisses, counters.CacheHits,
			0, 0, 0, 0) // not counted, but postgres_exporter skips a database that has NULL here
	})
	return nil
}

// changedRows is pg_stat_get_tuples_inserted, _updated and _deleted.
func (c *call) changedRows() (vector.Datum, error) {
	t := c.counters().Tables[schema.TableID(c.oid(0))]
	switch c.sig.Name {
	case "pg_stat_get_tuples_inserted":
		return vector.IntDatum(int64(t.Inserted)), nil
	case "pg_stat_get_tuples_updated":
		return vector.IntDatum(int64(t.Updated)), nil
	}
	return vector.IntDatum(int64(t.Deleted)), nil
}

// blockSources are the views of block reads, from which dashboards take the lists of tables and
// indexes. Fasti counts no blocks by table, so the counters are NULL.
func blockSources() map[string]source {
	tables := source{columns: "relid schemaname relname", rows: func(r *Reader, e *emitter) error {
		for _, t := range r.userTables() {
			e.add(tableOID(t), t.Namespace, t.Name)
		}
		return nil
	}}
	indexes := source{columns: "relid indexrelid schemaname relname indexrelname", rows: func(r *Reader, e *emitter) error {
		for _, t := range r.userTables() {
			for _, w := range r.find("pg_index", "indrelid", tableOID(t)) {
				e.add(tableOID(t), w.oid("indexrelid"), t.Namespace, t.Name, r.byOID("pg_class", w.oid("indexrelid")).text("relname"))
			}
		}
		return nil
	}}
	return map[string]source{"pg_statio_user_tables": tables, "pg_statio_all_tables": tables, "pg_statio_user_indexes": indexes, "pg_statio_all_indexes": indexes}
}
