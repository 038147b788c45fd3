package histories

// This file has the templates of TestIndexHistories. They use the generator's {a|b} and <number>.

// indexLayouts end the definition of the table. Consecutive seeds take them in turn.
var indexLayouts = []string{
	`) WITH (`,
	`, PRIMARY KEY ({host, ts|ts, id|id, ts})) WITH (`,
	`) WITH (order_by = 'host, ts', {|partitions = 2, partition_by = 'host',}`,
	`{, PRIMARY KEY (ts, host)|, UNIQUE (host, ts)}) WITH ({|order_by = 'host, ts',}`,
	`, PRIMARY KEY (id)) WITH (`,
}

const (
	indexedColumns = `CREATE TABLE t (id int NOT NULL, ts timestamptz NOT NULL, host int NOT NULL,
		n int, s text, u uuid, d numeric, a int2, b text, added int, other int`
	indexedOptions = ` time_column = 'ts', slice = '1 hour', origin = '2024-01-01')`

	// indexedRows makes a row for each number g. They fill 50 slices of one block, which is enough to merge.
	// The first slice gets a fifth of them. Texts have long common prefixes, and numerics several scales.
	indexedRows = `INSERT INTO t (id, ts, host, n, s, u, d, a, b, added)
		SELECT g, timestamptz '2024-01-01' + greatest(g % 61 - 11, 0) * interval '1 hour' + g * interval '1 ms', g % 7,
			CASE WHEN g % 53 > 0 THEN g * 37 % 301 - 150 END, CASE WHEN g % 59 > 0 THEN concat(repeat('é', g % 3 * 20), nullif(g % 100, 0)) END,
			CASE WHEN g % 67 > 0 THEN md5((g / 2)::text)::uuid END, CASE WHEN g % 71 > 0 THEN trim_scale((g % 401 - 200) / 8.0) END,
			nullif(g % 41, 0), nullif(g % 9, 0), g % 97 FROM (SELECT nextval('ids')::int FROM generate_series(1, `
	// firstRows are enough for a segment.
	firstRows = indexedRows + `2600)) s (g)`
	moreRows  = indexedRows + `{1|20|300})) s (g)`

	someRows   = `{id = 1<number><number>|id % 97 = <number>|id % 11 = <number> AND id < 900|n = <number>|a = 1<number>|s = '1<number>'}`
	updateRows = `UPDATE t SET {n = n + 1|n = -n, d = -d|n = NULL, u = NULL|s = concat(s, 'x'), b = NULL|u = md5(id::text)::uuid, a = a + 1|
		other = <number>|n = n, s = s|added = id % 89|host = host + 1|ts = ts + interval '1 hour'|id = -id} WHERE ` + someRows
	deleteRows = `DELETE FROM t WHERE {` + someRows + `|date_trunc('hour', ts) = '2024-01-01 1<number>:00'}`
	writeRows  = `{` + updateRows + `|` + updateRows + `|` + deleteRows + `|` + moreRows + `}`

	direction = `{||DESC|DESC NULLS LAST|NULLS FIRST}`
	// packRows also packs a block with too few rows for VACUUM.
	packRows = `SELECT compress_chunk(c) FROM (SELECT show_chunks('t') LIMIT 1) s (c)`
)

// indexKeys define the indexes. Each is named after its first column, with which no other one begins.
// None ends with the time, because it would become the sort order and store nothing.
var indexKeys = []string{
	`n ` + direction + `{||, id DESC}`, `s ` + direction, `u ` + direction, `d ` + direction,
	`a ` + direction + `, b ` + direction + `{|, ts DESC, id}`, `added`,
}

// indexSteps work in any state. Their statements are separated by &&, and the indexes are compared
// at each ++ and at the end. The words in lower case are instructions for indexHistory.perform.
var indexSteps = []string{
	updateRows + ` && ` + deleteRows + ` && ` + moreRows,
	// A row gets its packed value back, or its key is used again.
	`UPDATE t SET n = -n, a = -a WHERE id % 13 = 0 && UPDATE t SET n = -n, a = -a WHERE id % 26 = 0 &&
		CREATE TEMP TABLE gone AS SELECT * FROM t WHERE id % 17 = <number> && DELETE FROM t WHERE id IN (SELECT id FROM gone) &&
		UPDATE gone SET d = d + id % 2 && INSERT INTO t TABLE gone && DROP TABLE gone`,
	`BEGIN {|ISOLATION LEVEL SERIALIZABLE} && ` + updateRows + ` && ` + writeRows + ` ++ {COMMIT|ROLLBACK}`,
	`BEGIN ISOLATION LEVEL REPEATABLE READ && SELECT count(*) FROM t && elsewhere ` + writeRows + ` && elsewhere VACUUM t ++ COMMIT`,
	writeRows + ` && VACUUM {|ANALYZE|FULL} t`,
	`recreate && recreate`,
	`recreate CONCURRENTLY`,
	`REINDEX {TABLE t|INDEX t_s|INDEX CONCURRENTLY t_n}`,
	`ALTER TABLE t {ALTER n TYPE {int|int8} USING n + 0|ALTER s TYPE {text|varchar}|SET (slice = '{1 hour|50 minutes}')}`,
	`ALTER TABLE t DROP added && ALTER TABLE t ADD added int {|DEFAULT 5} && CREATE INDEX {|CONCURRENTLY} t_added ON t (added) ++
		UPDATE t SET added = id % 89 WHERE id % {3|50} = 0`,
	`ALTER TABLE t DROP other && ALTER TABLE t ADD other int DEFAULT <number> && ` + writeRows,
	`reorder {host, ts|id, ts} ++ VACUUM t`,
	`ALTER TABLE t SET (merge_after = '1 day') && VACUUM t ++ ` + writeRows,
	`expire 2024-01-01 0{1|2}:00 && ` + moreRows,
	`move`,
	`restore`,
	`DROP TABLE t && SELECT fasti.undrop('t')`,
	writeRows + ` && kill {SELECT 1|VACUUM t|VACUUM t|REINDEX TABLE t}`,
}

// indexConditions are about the first column of an index, $x. $1 and $2 are values that it has, with
// few rows between them: a scan that expects many entries would read the rows instead.
var indexConditions = map[string]string{
	"equality": `{$x = $1|$x = $1|$x IN ($1, $2)} {|||AND ts >= '2024-01-01 0<number>:00:01'}`,
	"range":    `$x {>|>=} $1 AND $x {<|<=} $2`,
	"null":     `$x IS NULL`,
}

// secondKeyCondition is about the index on (a, b).
const secondKeyCondition = `a = $1 AND b {= '<number>'|> '<number>'|<= '<number>'|IS NULL}`
