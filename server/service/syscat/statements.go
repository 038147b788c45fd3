package syscat

import (
	"slices"
	"time"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/privilege"
	"github.com/dejaq/fasti/server/service/stats"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// StatementsExtension is the name of the extension pg_stat_statements, which is always installed.
const StatementsExtension = "pg_stat_statements"

// statementColumns are those of PostgreSQL 15 to 18, and rows_examined. The ones between rows and stats_since describe
// shared buffers, the WAL and JIT compilation. They are 0, like the planning times, so that existing queries work.
const statementColumns = "userid oid, dbid oid, toplevel bool, queryid int8, query text, " +
	"plans int8, total_plan_time float8, min_plan_time float8, max_plan_time float8, mean_plan_time float8, stddev_plan_time float8, " +
	"calls int8, total_exec_time float8, min_exec_time float8, max_exec_time float8, mean_exec_time float8, stddev_exec_time float8, rows int8, " +
	"shared_blks_hit int8, shared_blks_read int8, shared_blks_dirtied int8, shared_blks_written int8, " +
	"local_blks_hit int8, local_blks_read int8, local_blks_dirtied int8, local_blks_written int8, temp_blks_read int8, temp_blks_written int8, " +
	"blk_read_time float8, blk_write_time float8, temp_blk_read_time float8, temp_blk_write_time float8, " +
	"wal_records int8, wal_fpi int8, wal_bytes numeric, jit_functions int8, jit_generation_time float8, " +
	"jit_inlining_count int8, jit_inlining_time float8, jit_optimization_count int8, jit_optimization_time float8, " +
	"jit_emission_count int8, jit_emission_time float8, jit_deform_count int8, jit_deform_time float8, " +
	"shared_blk_read_time float8, shared_blk_write_time float8, local_blk_read_time float8, local_blk_write_time float8, " +
	"wal_buffers_full int8, parallel_workers_to_launch int8, parallel_workers_launched int8, " +
	"stats_since timestamptz, minmax_stats_since timestamptz, rows_examined int8"

func (t *Tables) addStatementViews() {
	t.addOwn(define(pgCatalog, "pg_stat_statements", statementColumns), source{rows: (*Reader).statementStatisticRows, live: true})
	t.addOwn(define(pgCatalog, "pg_stat_statements_info", "dealloc int8, stats_reset timestamptz"), source{rows: (*Reader).statementInfoRows, live: true})
}

func (r *Reader) statementStatistics() stats.Statements {
	all, silent := r.monitor.Statements(r.q.Go)
	r.warnOfSilent(silent)
	return all
}

func (r *Reader) statementStatisticRows(e *emitter) error {
	all := r.statementStatistics()
	var watcher schema.ObjectID
	if w := r.roleNamed(r.q.Session.User); w.ok() {
		watcher = schema.ObjectID(w.oid("oid"))
	}
	seesAll := watcher != 0 && privilege.Inherits(r.view, watcher, schema.ReadAllStats)
	for _, s := range all.Entries {
		var id, text any = nil, hiddenQuery
		if seesAll || s.Role == watcher {
			id, text = int64(s.Fingerprint), s.Text
		}
		row := []any{
			uint32(s.Role), uint32(s.Database), true, id, text, 0, 0, 0, 0, 0, 0,
			s.Calls, milliseconds(float64(s.Total)), milliseconds(float64(s.Min)), milliseconds(float64(s.Max)),
			milliseconds(s.Mean()), milliseconds(s.StandardDeviation()), s.Rows,
		}
		last := []any{timestamp(all.ResetAt), timestamp(all.ResetAt), s.Examined}
		e.add(slices.Concat(row, slices.Repeat([]any{0}, len(e.ordinals)-len(row)-len(last)), last)...)
	}
	return nil
}

func milliseconds(nanoseconds float64) vector.Datum {
	return vector.FloatDatum(nanoseconds / float64(time.Millisecond))
}

func (r *Reader) statementInfoRows(e *emitter) error {
	all := r.statementStatistics()
	e.add(all.Evictions, timestamp(all.ResetAt))
	return nil
}

// resetStatements is pg_stat_statements_reset(userid, dbid, queryid). An argument that is 0, the
// default, matches all entries.
func (c *call) resetStatements() (vector.Datum, error) {
	if me := c.roleNamed(c.q.Session.User); !me.ok() || !me.bool("rolsuper") {
		return vector.NullDatum, sqlerr.New(sqlerr.InsufficientPrivilege, "permission denied for function pg_stat_statements_reset")
	}
	void := vector.StringDatum("")
	silent := c.monitor.ResetStatements(c.q.Go, stats.Key{Role: schema.ObjectID(c.oid(0)), Database: schema.ObjectID(c.oid(1)), Fingerprint: uint64(c.number(2))})
	for _, n := range silent {
		c.warn("node %d does not answer and may have kept its statistics", n.Node)
	}
	return void, nil
}
