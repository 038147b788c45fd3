SET TIME ZONE 'UTC';
SELECT count(*), sum(usage), min(ts), max(ts) FROM cpu;
SELECT host, max(ts), count(*) FROM cpu WHERE host IN (1, 3) GROUP BY host ORDER BY host;
SELECT count(*), sum(sum), min(hour), num_vals(rollup(stats)) FROM hourly;
SELECT delta(rollup(counter)), round(average(rollup(weight))::numeric, 6) FROM hourly WHERE host = 1;
SELECT sum(count), count(*) FROM hosts;
SELECT count(*) FROM show_chunks('cpu');
SELECT proc_name, schedule_interval FROM timescaledb_information.jobs WHERE proc_name LIKE 'policy_refresh%' ORDER BY 1;
