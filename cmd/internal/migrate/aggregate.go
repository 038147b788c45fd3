package migrate

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"

	"golang.org/x/sync/errgroup"
)

// An aggregate is a continuous aggregate. Fasti computes its buckets from the raw rows, so only
// those whose raw rows have expired are copied. They become frozen buckets.
type aggregate struct {
	// history is refused if those buckets cannot move.
	history *step
	name    string
	// nameLiterals is the schema and the name as two SQL strings.
	nameLiterals string
	// stored is the source's table of buckets, and direct its view that computes them.
	stored, direct string
	// hasOtherInputs means that the query reads a joined table or calls a user's function. TimescaleDB
	// refreshes no bucket when those change.
	hasOtherInputs bool
	// invalidations is a query for the ranges of time that the source has yet to refresh.
	invalidations string
	// columns and texts are select lists.
	columns, texts string
	bucket         *timeColumn
	width, zone    string
	// id and rawID are TimescaleDB's numbers for the tables of the buckets and of the raw rows.
	id, rawID string
	// integerNow is the function that returns the current time for integer buckets, or empty.
	integerNow string
	// expired is set by judgeBuckets.
	expired []bucketRange
}

// addAggregates replaces the views that pg_dump has written, which read TimescaleDB's internal tables.
func (p *planner) addAggregates(ctx context.Context) {
	for _, row := range p.query(ctx, `SELECT v.oid, v.oid::regclass, format('%L, %L', user_view_schema, user_view_name),
			format('%I.%I', h.schema_name, h.table_name), direct, columns, texts, inputs > 1, column_name, column_type,
			coalesce(f->>'bucket_width', (to_jsonb(a)->>'bucket_width') || CASE WHEN column_type::text !~ 'int' THEN ' microseconds' ELSE '' END),
			coalesce(f->>'bucket_timezone', f->>'timezone'),
			raw_hypertable_id,
			format('CREATE VIEW %1$s (%2$s) WITH ("timescaledb.continuous" = true, "timescaledb.materialized_only" = %3$s) AS %4$s ALTER VIEW %1$s OWNER TO %5$s',
				v.oid::regclass, columns, materialized_only::text, pg_get_viewdef(direct), relowner::regrole),
			(SELECT string_agg(refclassid::oid || '/' || refobjid, ' ') FROM pg_depend JOIN pg_rewrite r ON (classid, objid) = (r.tableoid, r.oid) WHERE ev_class = direct),
			CASE WHEN to_jsonb(a)->>'finalized' = 'false' THEN 'it has the old format; run cagg_migrate on the source'
				WHEN NOT has_bucket THEN 'the view does not select its bucket'
				WHEN has_summary THEN 'the toolkit''s summaries have another format in Fasti' END,
			h.id, (SELECT min(quote_ident(integer_now_func_schema) || '.' || quote_ident(integer_now_func))
				FROM _timescaledb_catalog.dimension WHERE hypertable_id IN (h.id, raw_hypertable_id))
		FROM _timescaledb_catalog.continuous_agg a JOIN _timescaledb_catalog.hypertable h ON h.id = a.mat_hypertable_id
			JOIN _timescaledb_catalog.dimension d ON d.id = (SELECT min(id) FROM _timescaledb_catalog.dimension WHERE hypertable_id = h.id)
			JOIN pg_class v ON v.oid = to_regclass(format('%I.%I', user_view_schema, user_view_name))
			LEFT JOIN _timescaledb_catalog.continuous_aggs_bucket_function b ON b.mat_hypertable_id = h.id,
			to_jsonb(b) f, to_regclass(format('%I.%I', direct_view_schema, direct_view_name)) direct,
			LATERAL (SELECT string_agg(quote_ident(attname), ', ' ORDER BY attnum) AS columns, string_agg(format('%I::text', attname), ', ' ORDER BY attnum) AS texts,
					bool_or(attname = column_name) AS has_bucket,
					bool_or(atttypid IN (SELECT objid FROM pg_depend JOIN pg_extension e ON e.oid = refobjid WHERE extname = 'timescaledb_toolkit')) AS has_summary
				FROM pg_attribute WHERE attrelid = v.oid AND attnum > 0) c,
			LATERAL (SELECT count(DISTINCT refobjid) AS inputs FROM pg_depend used JOIN pg_rewrite r ON (classid, objid) = (r.tableoid, r.oid)
				WHERE ev_class = direct AND refobjid <> direct AND refclassid IN ('pg_class'::regclass, 'pg_proc'::regclass)
					AND NOT EXISTS (SELECT FROM pg_depend WHERE (classid, objid, deptype) = (used.refclassid, used.refobjid, 'e'))) i
		ORDER BY h.id`) {
		s := p.objects[relationClass+row[0]]
		if s == nil {
			continue
		}
		a := &aggregate{
			name: row[1], nameLiterals: row[2], stored: row[3], direct: row[4], columns: row[5], texts: row[6], hasOtherInputs: row[7] == "t",
			bucket: newTimeColumn(row[8], row[9]), width: row[10], zone: cmp.Or(row[11], "UTC"),
			id: row[16], rawID: row[12], integerNow: row[17],
		}
		a.invalidations = p.invalidationsQuery(ctx, a)
		s.label, s.sql, s.undo, s.amendment = "continuous aggregate "+a.name, row[13], "DROP MATERIALIZED VIEW "+a.name, ""
		for object := range strings.FieldsSeq(row[14]) {
			if needed := p.objects[object]; needed != nil {
				s.needs = append(s.needs, p.timeSeries(needed))
			}
		}
		a.history = p.add(&step{label: "expired buckets of " + a.name, needs: []*step{s}, refusal: row[15]})
		if a.bucket == nil {
			a.history.refusal = "its bucket has the type " + row[9]
		}
		p.aggregates = append(p.aggregates, a)
	}
}

// invalidationsQuery reads all logs through which a change of raw rows passes on its way to a refresh.
func (p *planner) invalidationsQuery(ctx context.Context, a *aggregate) string {
	const from = "SELECT lowest_modified_value, greatest_modified_value FROM _timescaledb_catalog."
	logs := []string{from + "continuous_aggs_hypertable_invalidation_log WHERE hypertable_id = " + a.rawID}
	for _, log := range []string{"continuous_aggs_materialization_invalidation_log", "continuous_aggs_materialization_ranges"} {
		if p.hasCatalogColumn(ctx, log, "materialization_id") {
			logs = append(logs, from+log+" WHERE materialization_id = "+a.id)
		}
	}
	return strings.Join(logs, " UNION ALL ")
}

// copyHistories copies the buckets that checkDerivedRows has found to be expired.
func (m *migration) copyHistories(ctx context.Context) error {
	for _, a := range m.plan.aggregates {
		if a.history.refusal != "" {
			continue
		}
		if err := m.workers[0].inSavepoint(ctx, func() error { return m.copyHistory(ctx, a) }); err != nil {
			return fmt.Errorf("failed to copy the %s: %w", a.history.label, err)
		}
	}
	return nil
}

// copyHistory copies the expired buckets, and compares them with what the target's view then shows.
func (m *migration) copyHistory(ctx context.Context, a *aggregate) error {
	w := m.workers[0]
	var err error
	begun := &step{label: "freezing of " + a.name}
	if m.journal.has(begun) { // discard the buckets of the earlier snapshot
		err = w.target.exec(ctx, "CALL pg_catalog.refresh_continuous_aggregate("+literal(a.name)+", NULL, NULL, thaw => true)")
	} else {
		err = m.journal.mark(ctx, begun)
	}
	if err != nil {
		return err
	}
	var inSource, inTarget checksum
	for _, r := range a.expired {
		where := fmt.Sprintf(" WHERE %s BETWEEN %s AND %s", a.bucket.name, literal(r.first), literal(r.last))
		rows := fmt.Sprintf("SELECT %s, %s, %s, ARRAY[%s] FROM %s", a.nameLiterals, literal(r.from), literal(r.to), a.texts, a.stored+where)
		if err := w.pipe(ctx, rows, "pg_catalog.fasti_frozen_rows"); err != nil {
			return err
		}
		if err := inSource.addQuery(ctx, w.source, "SELECT "+a.columns+" FROM "+a.stored+where); err != nil {
			return err
		}
		if err := inTarget.addQuery(ctx, w.target, "SELECT "+a.columns+" FROM "+a.name+where); err != nil {
			return err
		}
	}
	m.compare(a.history.label, inSource, inTarget)
	return nil
}

// pipe copies the result of a query on the source into a table of the target, in one transaction.
func (w *worker) pipe(ctx context.Context, query, table string) error {
	in, out := io.Pipe()
	var reader errgroup.Group
	reader.Go(func() error {
		_, err := w.source.CopyTo(ctx, out, "COPY ("+query+") TO STDOUT")
		out.CloseWithError(err)
		return err
	})
	_, err := w.target.CopyFrom(ctx, in, "COPY "+table+" FROM STDIN")
	in.CloseWithError(err)
	return cmp.Or(err, reader.Wait())
}
