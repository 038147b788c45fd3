SELECT count(*), sum(usage) FROM cpu;
SELECT host, count(*), sum(sum) FROM daily GROUP BY host ORDER BY host;
SELECT hypertable_name FROM timescaledb_information.hypertables;
SELECT reloptions, (SELECT count(*) FROM busy) FROM pg_class WHERE relname = 'busy';
SELECT count(*), md5(string_agg(jobs::text, ';' ORDER BY id)) FROM jobs;
SELECT * FROM jobs WHERE id IN (2, 4, 5, 501, 520, 560) ORDER BY id;
SELECT id FROM jobs WHERE name IN ('job2', 'job4', 'late1', 'late60') ORDER BY id;
SELECT id FROM jobs WHERE state = 'ready' AND attempts = 1 ORDER BY attempts, id LIMIT 3;
SELECT min(balance), max(balance), sum(balance) FROM accounts;
