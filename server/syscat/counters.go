package syscat

import (
	"fmt"
	"math/big"
	"strconv"
	"strings"
	"time"

	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/server/monitor"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// counterSources are the cumulative statistics that monitoring tools read. Fasti has no background
// writer, WAL archiver or recovery conflicts, so their counters are 0.
func counterSources() map[string]source {
	return map[string]source{
		"pg_stat_database": {
			columns: "datid datname numbackends xact_commit xact_rollback tup_returned tup_fetched tup_inserted tup_updated tup_deleted " +
				"conflicts deadlocks active_time sessions",
			rows: (*Reader).databaseStatisticRows, live: true,
		},
		"pg_stat_database_conflicts": {rows: func(r *Reader, e *emitter) error {
			r.each("pg_database", func(w row) { e.add(w.oid("oid"), w.text("datname"), 0, 0, 0, 0, 0) })
			return nil
		}},
		"pg_stat_bgwriter": {rows: func(r *Reader, e *emitter) error {
			e.add(0, 0, 0, 0, 0, 0, 0, 0, 0, 0, timestamp(r.started))
			return nil
		}},
		"pg_stat_archiver": {columns: "archived_count failed_count stats_reset", rows: func(r *Reader, e *emitter) error {
			e.add(0, 0, timestamp(r.started))
			return nil
		}},
	}
}

// counters returns the sums over all nodes.
func (r *Reader) counters() monitor.Counters {
	sum, silent := r.monitor.Counters(r.q.Go)
	r.warnOfSilent(silent)
	return sum
}

func (r *Reader) databaseStatisticRows(e *emitter) error {
	totals, sessions := r.counters().Databases, map[string]int{}
	for _, s := range r.sessions() {
		if !s.IsJob {
			sessions[s.Database]++
		}
	}
	r.each("pg_database", func(w row) {
		t := totals[schema.ObjectID(w.oid("oid"))]
		var active time.Duration
		for i := range t.Kinds {
			active += t.Kinds[i].Time
		}
		e.add(w.oid("oid"), w.text("datname"), sessions[w.text("datname")], t.Commits, t.Rollbacks, t.RowsRead, t.RowsReturned,
			t.RowsInserted, t.RowsUpdated, t.RowsDeleted, 0, t.Deadlocks, milliseconds(float64(active)), t.Sessions)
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

// lsn reads an argument that is a position in PostgreSQL's WAL, such as 16/B374D848. Fasti has no
// single WAL and represents the type pg_lsn as text.
func (c *call) lsn(i int) (uint64, error) {
	const maxDigits = 8
	first, second, _ := strings.Cut(c.text(i), "/")
	high, highErr := strconv.ParseUint(first, 16, 32)
	low, lowErr := strconv.ParseUint(second, 16, 32)
	if highErr != nil || lowErr != nil || len(first) > maxDigits || len(second) > maxDigits {
		return 0, sqlerr.New(sqlerr.InvalidTextRepresentation, "invalid input syntax for type pg_lsn: \"%s\"", c.text(i))
	}
	return high<<32 | low, nil
}

// castToLSN is pg_lsn(text).
func (c *call) castToLSN() (vector.Datum, error) {
	n, err := c.lsn(0)
	return vector.StringDatum(strings.ToUpper(strconv.FormatUint(n>>32, 16) + "/" + strconv.FormatUint(uint64(uint32(n)), 16))), err
}

// walFileName is pg_walfile_name, for the first timeline and files of 16 MiB.
func (c *call) walFileName() (vector.Datum, error) {
	n, err := c.lsn(0)
	return vector.StringDatum(fmt.Sprintf("%08X%08X%08X", 1, n>>32, n>>24&0xff)), err
}

// subtractLSNs is pg_wal_lsn_diff.
func (c *call) subtractLSNs() (vector.Datum, error) {
	var positions [2]big.Int
	for i := range positions {
		n, err := c.lsn(i)
		if err != nil {
			return vector.NullDatum, err
		}
		positions[i].SetUint64(n)
	}
	return c.result(new(big.Int).Sub(&positions[0], &positions[1]).String())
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
