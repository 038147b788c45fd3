SET TimeZone = 'UTC';
SELECT 'rekeyed', count(*), md5(string_agg(t::text, '' ORDER BY id)) FROM rekeyed t;
SELECT 'converted', count(*), md5(string_agg(t::text, '' ORDER BY id)) FROM converted t;
SELECT 'wide', count(*), md5(string_agg(t::text, '' ORDER BY id)) FROM wide t;
SELECT 'future', count(*), md5(string_agg(t::text, '' ORDER BY id)) FROM future t;
SELECT relpersistence, obj_description('wide_pkey'::regclass) FROM pg_class WHERE relname = 'wide';
SELECT id FROM queue WHERE at <= now() ORDER BY at LIMIT 2;
