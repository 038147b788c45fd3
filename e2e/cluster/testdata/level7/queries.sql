SELECT count(*), sum(id), md5(string_agg(due || body, ',' ORDER BY id)) FROM queue;
SELECT id, due, length(body) FROM queue ORDER BY due LIMIT 5;
