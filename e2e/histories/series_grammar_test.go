package histories

// seriesWorkloads has further workloads of TestOptimizations, with the forms of time-series SQL.
var seriesWorkloads = map[string][]string{
	"asof_searches": {
		`SELECT count(*), sum(m.v) FROM (SELECT * FROM cpu WHERE <period>) c ASOF {|LEFT} JOIN meter m ON m.host = c.host AND m.ts {<=|<|>=|>} c.ts {|TOLERANCE '{1 ms|5 min|1 day}'}`,
		`SELECT c.ts, c.host, m.v FROM cpu c ASOF LEFT JOIN meter m ON m.host = c.host AND m.ts <= c.ts AND m.v > <number> ORDER BY c.ts {|DESC} LIMIT <few>`,
	},
	"time_runs": {
		`SELECT host, round(average(time_weight('{locf|linear}', ts, v))::numeric, 6), num_resets(counter_agg(ts, v)), increase(v, ts) FROM <series> GROUP BY host`,
		`SELECT host, duration_in(state_agg(ts, (v > 12)::text), 'true'), median(v) FILTER (WHERE <some>) FROM cpu GROUP BY host`,
	},
	"series_ends": {`SELECT host, ts FROM (SELECT *, {row_number|rank}() OVER (PARTITION BY host ORDER BY ts {|DESC}) AS r FROM <series> WHERE <some>) x WHERE r <= <few>`},
	"group_leaps": {`SELECT DISTINCT box FROM mail`},
	"implied_bounds": {
		`SELECT count(*) FROM <series> WHERE {time_bucket('1 day', ts, 'Asia/Tokyo')|date_trunc('day', ts, 'America/Lima')|date_bin('5 hours', ts, '2025-01-01Z')} {=|<|>=} <moment>`,
	},
	"parallel_steps": {
		`SELECT host, open(c), high_time(c), close(c), vwap(c) FROM (SELECT host, candlestick_agg(ts, v, host) AS c FROM <series> WHERE <some> GROUP BY 1) x`,
		`SELECT host, uptime(heartbeat_agg(ts, '2025-01-01Z', '5 days', '{1|7} min')), distinct_count(hyperloglog(64, v)), lttb(ts, v, 9)::text FROM <series> WHERE <some> GROUP BY 1`,
	},
	"window_bounds": {
		`SELECT sum(x) FROM (SELECT ts, {median(v)|lag(nullif(v::int % 3, 0)) IGNORE NULLS|first_value(nullif(v::int % 3, 0)) IGNORE NULLS} OVER (PARTITION BY host ORDER BY ts ROWS 4 PRECEDING) AS x FROM <series>) w WHERE <period>`,
	},
}

// withSeriesWorkloads adds seriesWorkloads to others.
func withSeriesWorkloads(all map[string][]string) map[string][]string {
	for name, templates := range seriesWorkloads {
		all[name] = append(all[name], templates...)
	}
	return all
}
