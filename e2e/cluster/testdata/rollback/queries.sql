-- TestRollBack compares the answers to these queries in each schema. Each returns one value.
SELECT md5(string_agg(t::text, '' ORDER BY id)) FROM filled t
SELECT md5(string_agg(t::text, '' ORDER BY id)) FROM unlogged t
SELECT md5(string_agg(t::text, '' ORDER BY id)) FROM rewritten t
SELECT md5(string_agg(t::text, '' ORDER BY id)) FROM queue t
SELECT md5(string_agg(t::text, '' ORDER BY id)) FROM past t
SELECT md5(string_agg(t::text, '' ORDER BY id)) FROM future t
SELECT md5(string_agg(t::text, '' ORDER BY id)) FROM readings t
SELECT md5(string_agg(t::text, '' ORDER BY hour)) FROM hourly t
SELECT md5(string_agg(t::text, '' ORDER BY id)) FROM orders t
SELECT md5(string_agg(t::text, '' ORDER BY id)) FROM scratch t
SELECT md5(string_agg(t::text, '' ORDER BY id)) FROM undone t
SELECT md5(string_agg(t::text, '' ORDER BY n)) FROM log t
SELECT note FROM filled WHERE id = 199
SELECT sum(id) FROM rewritten WHERE kind = 1
SELECT sum(id) FROM rewritten WHERE tags @> '{t1}'
SELECT sum(id) FROM (SELECT id FROM queue WHERE at < '2025-01-01' ORDER BY at LIMIT 20) due
SELECT sum(kind) FROM packed WHERE id IN (7, 2400)
SELECT sum(id) FROM packed WHERE kind = 7
SELECT count(*) FROM past WHERE id IN (1, 5, 45, 199)
SELECT count(*) FROM future WHERE at BETWEEN '2124-02-01 05:00' AND '2124-02-01 09:00'
SELECT count(*) FROM show_chunks('past')
SET ROLE @; SELECT sum(id) FROM filled WHERE at > now() - interval '100 years' AND id % 2 = 0; RESET ROLE
