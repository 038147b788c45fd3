-- Many small commits make the shard busy, so its rows are in journal pages. A third of them have bodies.
CREATE TABLE IF NOT EXISTS queue (id int PRIMARY KEY, due int, body text) WITH (partitions = 1);
CREATE INDEX IF NOT EXISTS queue_due ON queue (due);
SELECT format('INSERT INTO queue VALUES (%s, %1$s, repeat(md5(%1$L), %s))', n, n % 3 * 20),
	format('UPDATE queue SET due = -due WHERE id = %s', n / 2),
	format('DELETE FROM queue WHERE id = %s', n / 5)
FROM generate_series(:first, :first + 149) n \gexec
