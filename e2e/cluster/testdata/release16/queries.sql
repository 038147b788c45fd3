SET TimeZone = 'UTC';
SELECT 'packed', count(*), md5(string_agg(t::text, '' ORDER BY id)) FROM packed t;
SELECT 'zoned', count(*), md5(string_agg(t::text, '' ORDER BY id)) FROM zoned t;
SELECT 'bulk', count(*), sum(id), sum(length(body)) FROM bulk;
SELECT * FROM packed WHERE id IN (1, 507, 2400, 4001) ORDER BY id;
SELECT string_agg(id::text, ' ' ORDER BY id) FROM packed WHERE kind = 7;
SELECT id, seen FROM zoned WHERE seen = '2024-02-01 02:07:30+01';
