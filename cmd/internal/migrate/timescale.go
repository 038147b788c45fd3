package migrate

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
)

// The queries of TimescaleDB's catalogs read a column through to_jsonb if only some versions have it.

// fromChunks lists the chunks as c, each with its hypertable as parent.
const fromChunks = ` FROM pg_class c JOIN pg_inherits ON inhrelid = c.oid JOIN pg_class parent ON parent.oid = inhparent
	JOIN pg_namespace n ON n.oid = parent.relnamespace JOIN _timescaledb_catalog.hypertable h ON (h.schema_name, h.table_name) = (n.nspname, parent.relname)`

// hasCatalogColumn reports whether the source's version of TimescaleDB has a table with a column.
func (p *planner) hasCatalogColumn(ctx context.Context, table, column string) bool {
	return len(p.query(ctx, "SELECT 1 FROM pg_attribute WHERE attrelid = to_regclass("+literal("_timescaledb_catalog."+table)+") AND attname = "+literal(column))) > 0
}

// checkChunksAreReadable refuses a source on which TimescaleDB is switched off. Its compressed chunks
// would read as empty, also for the verification.
func (p *planner) checkChunksAreReadable(ctx context.Context) error {
	if on := p.query(ctx, `SELECT name FROM unnest(ARRAY['timescaledb.restoring', 'timescaledb.disable_load']) name
		WHERE nullif(current_setting(name, true), '')::bool`); len(on) > 0 {
		return fmt.Errorf("the source has %s on, which hides the rows of compressed chunks; turn it off", on[0][0])
	}
	return nil
}

// withoutTimescaleInternals removes what TimescaleDB has created in users' schemas: chunks with
// their indexes and privileges, triggers, and the rules of continuous aggregates.
func (p *planner) withoutTimescaleInternals(ctx context.Context, entries []entry) []entry {
	internal := map[string]bool{}
	for _, row := range p.query(ctx, `SELECT '`+relationClass+`' || c.oid`+fromChunks+`
		UNION ALL SELECT t.tableoid || '/' || t.oid FROM pg_trigger t WHERE tgname IN ('ts_insert_blocker', 'ts_cagg_invalidation_trigger')
		UNION ALL SELECT r.tableoid || '/' || r.oid FROM pg_rewrite r JOIN _timescaledb_catalog.continuous_agg
			ON ev_class = to_regclass(format('%I.%I', user_view_schema, user_view_name))`) {
		internal[row[0]] = true
	}
	removed := map[string]bool{}
	var kept []entry
	for _, e := range entries {
		// A user's view of a chunk stays, so that the trial reports it.
		isPart := !strings.HasSuffix(e.kind, "VIEW") && slices.ContainsFunc(e.needs, func(id string) bool { return removed[id] })
		if isPart || internal[e.catalog+"/"+e.oid] {
			removed[e.id] = e.kind != "RULE"
		} else {
			kept = append(kept, e)
		}
	}
	return kept
}

// addHypertables declares the dimensions and the sort order, and divides each hypertable at the
// bounds of its chunks. Reading through the hypertable decompresses them.
func (p *planner) addHypertables(ctx context.Context) {
	tables := map[*step]*table{}
	for _, t := range p.tables {
		tables[t.step] = t
	}
	p.hypertables = map[*step]*step{}
	follow := func(t *table, label, sql string, functionOIDs ...string) *step {
		s := p.add(&step{label: label + " " + t.name, sql: sql, needs: []*step{p.timeSeries(t.step)}, holder: t.step, isDefinition: true})
		t.step.followers = append(t.step.followers, s)
		for _, oid := range functionOIDs {
			if function := p.objects[functionClass+oid]; function != nil {
				s.needs = append(s.needs, function)
			}
		}
		return s
	}
	for _, row := range p.query(ctx, `SELECT to_regclass(format('%I.%I', schema_name, table_name))::oid, d.id, column_name, column_type,
			coalesce('number_partitions => ' || num_slices, 'chunk_time_interval => ' || interval_length),
			CASE WHEN partitioning_func_schema !~ '^_timescaledb_' THEN format('%I.%I', partitioning_func_schema, partitioning_func) END,
			now, to_regprocedure(now || '()')::oid,
			to_regprocedure(quote_ident(partitioning_func_schema) || '.' || quote_ident(partitioning_func) || '(' || column_type || ')')::oid
		FROM _timescaledb_catalog.hypertable h JOIN _timescaledb_catalog.dimension d ON hypertable_id = h.id,
			LATERAL (SELECT quote_ident(integer_now_func_schema) || '.' || quote_ident(integer_now_func)) f (now) ORDER BY d.id`) {
		t, column, function := tables[p.objects[relationClass+row[0]]], row[2], row[5]
		if t == nil {
			continue
		}
		arguments := literal(t.name) + ", " + literal(column) + ", " + row[4]
		if t.isHypertable {
			if function != "" {
				arguments += ", partitioning_func => " + literal(function)
			}
			follow(t, "dimension "+column+" of", "SELECT pg_catalog.add_dimension("+arguments+")")
			continue
		}
		t.isHypertable = true
		bounds := []int64{noStart}
		if function != "" {
			arguments += ", time_partitioning_func => " + literal(function)
		} else if t.time = newTimeColumn(column, row[3]); t.time != nil {
			for _, bound := range p.query(ctx, "SELECT DISTINCT unnest(ARRAY[range_start, range_end]) FROM _timescaledb_catalog.dimension_slice WHERE dimension_id = "+row[1]+" ORDER BY 1") {
				if n := p.integer(bound[0]); t.time.canPrint(n) {
					bounds = append(bounds, n)
				}
			}
		}
		t.divide(append(bounds, noEnd))
		p.hypertables[t.step] = follow(t, "hypertable", "SELECT pg_catalog.create_hypertable("+arguments+")", row[8])
		if row[6] != "" {
			follow(t, "integer_now function of", fmt.Sprintf("SELECT pg_catalog.set_integer_now_func(%s, %s)", literal(t.name), literal(row[6])), row[7])
		}
	}
	p.addChunks(ctx, tables)
	for _, row := range p.query(ctx, `SELECT to_regclass(format('%I.%I', hypertable_schema, hypertable_name))::oid,
			string_agg(quote_ident(attname), ', ' ORDER BY segmentby_column_index) FILTER (WHERE segmentby_column_index IS NOT NULL),
			string_agg(quote_ident(attname), ', ' ORDER BY orderby_column_index) FILTER (WHERE orderby_column_index IS NOT NULL)
		FROM timescaledb_information.compression_settings GROUP BY 1
		HAVING count(segmentby_column_index) > 0 OR count(orderby_column_index) > 1 ORDER BY 1`) {
		if t := tables[p.objects[relationClass+row[0]]]; t != nil {
			follow(t, "compression of", fmt.Sprintf("ALTER TABLE %s SET (timescaledb.compress, timescaledb.compress_segmentby = %s, timescaledb.compress_orderby = %s)",
				t.name, literal(row[1]), literal(row[2])))
		}
	}
}

// addChunks lists the chunks, and counts their rows where they are stored. With ONLY, a query of a chunk
// returns just its uncompressed rows. The others are in a second table, in batches that know their sizes.
func (p *planner) addChunks(ctx context.Context, tables map[*step]*table) {
	// Older versions list that table as another chunk, and newer ones name it in the chunk's settings.
	batches := `SELECT to_regclass(format('%I.%I', k.schema_name, k.table_name)), format('%I.%I', b.schema_name, b.table_name)
		FROM _timescaledb_catalog.chunk k JOIN _timescaledb_catalog.chunk b ON b.id = k.compressed_chunk_id`
	if p.hasCatalogColumn(ctx, "compression_settings", "compress_relid") {
		batches = "SELECT relid, compress_relid FROM _timescaledb_catalog.compression_settings"
	}
	for _, row := range p.query(ctx, "SELECT parent.oid, c.oid::regclass, batches.name, c.oid, c.relfilenode"+fromChunks+`
		LEFT JOIN (`+batches+`) batches (chunk, name) ON batches.chunk = c.oid AND c.relam = (SELECT oid FROM pg_am WHERE amname = 'heap')`) {
		t := tables[p.objects[relationClass+row[0]]]
		if t == nil {
			continue
		}
		c := &chunk{oid: uint32(p.integer(row[3])), file: row[4], heaps: []string{row[1]}, counts: []string{"SELECT count(*) FROM ONLY " + row[1]}}
		if row[2] != "" {
			c.heaps, c.counts = append(c.heaps, row[2]), append(c.counts, "SELECT coalesce(sum(_ts_meta_count), 0) FROM ONLY "+row[2])
		}
		t.chunks, t.counts = append(t.chunks, c), append(t.counts, c.counts...)
	}
}

// timeSeries returns the step after which a relation has the time dimension that it has on the source.
// Without that step, a retention would drop rows by whichever time column Fasti has guessed.
func (p *planner) timeSeries(relation *step) *step { return cmp.Or(p.hypertables[relation], relation) }

// jobsQuery returns the label, the relation and the statements of each job, whether it is scheduled,
// and whether it is a user's own. IDs below 1000 are TimescaleDB's jobs. A user's job is added as its
// owner, whose privileges it runs with.
//
// Every job arrives paused, because it may do more harm in Fasti than it did on the source.
const jobsQuery = `SELECT format('job %s (%s)', j.id, concat_ws(' of ', proc_name, relation)), relation::oid,
	format('%s SELECT pg_catalog.alter_job(%s, %s); RESET ROLE',
		CASE WHEN policy IS NULL THEN format(CASE pg_typeof(owner) WHEN 'name'::regtype THEN 'SET LOCAL ROLE %I;' ELSE 'SET LOCAL ROLE %s;' END, owner) END,
		coalesce(policy, format('pg_catalog.add_job(%L, %L::interval, config => %L::jsonb%s)', format('%I.%I', proc_schema, proc_name), schedule_interval, config,
			', check_config => ' || quote_literal(quote_ident(optional->>'check_schema') || '.' || quote_ident(optional->>'check_name')))),
		concat_ws(', ', format('schedule_interval => %L::interval, scheduled => false, max_retries => %s, retry_period => %L::interval',
				schedule_interval, max_retries, retry_period),
			CASE WHEN policy IS NULL THEN format('max_runtime => %L::interval', max_runtime) END,
			CASE WHEN optional->>'fixed_schedule' = 'true' THEN 'fixed_schedule => true, initial_start => ' || quote_literal(optional->>'initial_start') || '::timestamptz' END,
			(SELECT format('next_start => %L::timestamptz', next_start) FROM timescaledb_information.jobs WHERE job_id = j.id AND next_start > now()),
			'timezone => ' || quote_literal(optional->>'timezone'))),
	scheduled, policy IS NULL
FROM JOBS j LEFT JOIN _timescaledb_catalog.hypertable h ON h.id = j.hypertable_id
	LEFT JOIN _timescaledb_catalog.continuous_agg ON mat_hypertable_id = h.id,
	to_jsonb(j) optional,
	to_regclass(quote_ident(coalesce(user_view_schema, schema_name)) || '.' || quote_ident(coalesce(user_view_name, table_name))) relation,
	LATERAL (SELECT string_agg(key || ' => ' || CASE jsonb_typeof(value) WHEN 'string' THEN quote_literal(value #>> '{}') || '::interval' ELSE value::text END, ', ') AS ages
		FROM jsonb_each(CASE jsonb_typeof(config) WHEN 'object' THEN config END)
		WHERE key IN ('drop_after', 'drop_created_before', 'compress_after', 'compress_created_before', 'start_offset', 'end_offset')) a,
	LATERAL (SELECT CASE WHEN proc_schema ~ '^_timescaledb_' THEN CASE proc_name
		WHEN 'policy_retention' THEN format('pg_catalog.add_retention_policy(%L, %s)', relation, ages)
		WHEN 'policy_compression' THEN format('pg_catalog.add_compression_policy(%L, %s)', relation, ages)
		WHEN 'policy_reorder' THEN format('pg_catalog.add_reorder_policy(%L, %L)', relation, config->>'index_name')
		WHEN 'policy_refresh_continuous_aggregate' THEN format('pg_catalog.add_continuous_aggregate_policy(%L, %s, schedule_interval => %L::interval)', relation, ages, schedule_interval)
		END END AS policy) p
WHERE j.id >= 1000 ORDER BY j.id`

func (p *planner) addJobs(ctx context.Context) {
	var hasJobs, hasOwnJobs bool
	for _, catalog := range p.query(ctx, "SELECT coalesce(to_regclass('_timescaledb_catalog.bgw_job'), to_regclass('_timescaledb_config.bgw_job'))") {
		for _, row := range p.query(ctx, strings.Replace(jobsQuery, "JOBS", catalog[0], 1)) {
			s := p.add(&step{label: row[0], sql: row[2], phase: afterVerification})
			if relation := p.objects[relationClass+row[1]]; relation != nil {
				s.needs = []*step{p.timeSeries(relation)}
			}
			if row[3] == "f" {
				p.notes = append(p.notes, s.label+" is paused on the source too")
			}
			hasJobs, hasOwnJobs = true, hasOwnJobs || row[4] == "t"
		}
	}
	if hasJobs {
		p.notes = append(p.notes, "all jobs and policies arrive paused, also retention; find them in timescaledb_information.jobs, "+
			"and start each with SELECT alter_job(ID, scheduled => true)")
	}
	if hasOwnJobs && len(p.aggregates) > 0 {
		p.notes = append(p.notes, "do not start a job that deletes raw rows, because in Fasti that erases their history in a continuous aggregate; "+
			"let it call drop_chunks instead")
	}
}
