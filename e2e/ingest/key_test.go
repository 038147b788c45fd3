package ingest

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/internal/gotest"
)

// TestKeysAndDefaults sends each request twice to a table that a user has created. What a point
// stores must depend neither on the repetition nor on the other points of its request.
func TestKeysAndDefaults(t *testing.T) {
	gotest.Slow(t)
	server := start(t)
	var merged strings.Builder
	for i := range 12000 {
		fmt.Fprintf(&merged, "merged,host=h%d,core=%d v=%d 1\n", i%2, i, i)
	}
	for _, test := range []struct {
		table, columns, lines, refusal, query string
		want                                  []string
	}{
		{
			"serial_key", "id serial, v float8, PRIMARY KEY (id, time)", "serial_key v=1 1\nserial_key id=50i,v=2 1",
			`column \"id\" would get a new value`, "id, v",
			[]string{"50|2"},
		},
		{
			"random_key", "id uuid DEFAULT gen_random_uuid(), v float8, PRIMARY KEY (id, time)", "random_key v=1 1",
			"stored=0 dropped=1", "v", nil,
		},
		{
			"defaults", "host text DEFAULT 'none', v float8 NOT NULL DEFAULT 7, w float8, PRIMARY KEY (host, time)",
			"defaults,host=a v=1 1\ndefaults,host=b w=2 1\ndefaults v=3 1\ndefaults,host=a w=4 1", "", "host, v, w",
			[]string{"a|1|4", "b|7|2", "none|3|"},
		},
		{
			"merged", "host text, PRIMARY KEY (host, time)", "merged,host=h0,core=0 w=1 1\n" + merged.String(), "stored=3 dropped=11998", "host, core, v, w",
			[]string{"h0|0|0|1", "h1|1|1|"},
		},
		{
			"field_key", "sensor int, v float8, PRIMARY KEY (sensor, time)", "field_key sensor=1i,v=1 1\nfield_key sensor=2i,v=2 1\nfield_key sensor=1i,v=3 1",
			"", "sensor, v",
			[]string{"1|3", "2|2"},
		},
		{
			"decimals", "a numeric, b numeric(6,2), PRIMARY KEY (time)", "decimals a=-12345.00067,b=21.5 1\ndecimals a=1e-9,b=0 2\ndecimals a=1e20,b=1234.567 3",
			"", "a, b",
			[]string{"-12345.00067|21.50", "0.000000001|0.00", "100000000000000000000|1234.57"},
		},
	} {
		t.Run(test.table, func(t *testing.T) {
			c := client{t, server.http, server.sql}
			c.exec(fmt.Sprintf("CREATE TABLE %s (time timestamptz, %s)", test.table, test.columns))
			for range 2 {
				if test.refusal == "" {
					c.post(204, "/write?precision=s", test.lines)
				} else {
					require.Contains(t, c.post(400, "/write?precision=s", test.lines), test.refusal)
				}
				c.expect(fmt.Sprintf("SELECT %s FROM %s ORDER BY 1", test.query, test.table), test.want...)
			}
		})
	}
}

// TestUsualHypertables writes to tables without a primary key, with another time column and with typed tags.
func TestUsualHypertables(t *testing.T) {
	gotest.Slow(t)
	c := start(t)
	c.exec(`CREATE TYPE mood AS ENUM ('calm'); CREATE ROLE agent LOGIN;
		CREATE TABLE keyless (ts timestamptz NOT NULL, id serial, host text, v float8) WITH (tsdb.hypertable);
		CREATE TABLE typed (ts timestamptz NOT NULL, device int, id uuid, peer inet, mood mood, code char(2), v float8) WITH (tsdb.hypertable);
		CREATE UNIQUE INDEX ON typed (device, ts); GRANT INSERT ON typed TO agent`)
	c.post(204, "/write?precision=s", "keyless,host=a v=1 1\nkeyless,host=b v=2 1")
	c.expect("SELECT extract(epoch FROM ts)::int, host, v FROM keyless ORDER BY v", "1|a|1", "1|b|2")

	const id = "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11"
	const tags = "typed,device=7,id=" + id + ",peer=10.0.0.1,mood=calm,code=ab"
	c.post(204, "/write?precision=s", tags+" v=1 1")
	c.post(204, "/write?precision=s", tags+" v=2 1")
	c.post(400, "/write?precision=s&u=agent", tags+" v=3 1")
	require.Contains(t, c.post(400, "/write?precision=s", "typed,device=x v=4 1\ntyped,device=8,code=abc v=4 1\ntyped,device=9 v=5 1"), "stored=1 dropped=2")
	require.Contains(t, c.post(400, "/write?precision=s", "typed,device=7,peer=10.0.0.2 v=6 1\ntyped,device=9 v=7 1"), "other tags")
	c.expect("SELECT device, id, peer, mood, code, v FROM typed ORDER BY 1", "7|"+id+"|10.0.0.1|calm|ab|2", "9|||||7")
}

// TestPointWithoutTag sends a point that lacks a tag of the stored row, which the key lacks too. It belongs to another
// series, whereas a point that only lacks a field is merged.
func TestPointWithoutTag(t *testing.T) {
	gotest.Slow(t)
	c := start(t)
	for name, columns := range map[string]string{
		"texts": "core text", "defaults": "core text DEFAULT 'all'", "indexed": "core int", "hashed": "core float8, series_id bigint",
		"integers": "core int", "booleans": "core bool", "floats": "core float8", "documents": "core json",
	} {
		c.exec("CREATE TABLE " + name + " (time timestamptz, host text, v float8, n int, " + columns + ", PRIMARY KEY (host, time))")
		if name == "indexed" {
			c.exec("CREATE INDEX ON indexed (core)")
		}
		tagged := name + ",host=a,core=1"
		if name == "booleans" {
			tagged = name + ",host=a,core=true"
		}
		c.post(204, "/write?precision=s", tagged+" v=1,n=1i 1\n"+name+",host=b v=1,n=1i 1")
		c.post(204, "/write?precision=s", tagged+" v=2 1")
		require.Contains(t, c.post(400, "/write?precision=s", name+",host=a v=3 1\n"+name+",host=b v=3 1"), "stored=1 dropped=1")
		c.expect("SELECT host, v, n FROM "+name+" ORDER BY 1", "a|2|1", "b|3|1")
	}
}

// TestMarkOfTag checks that a tag's column keeps its comment, and that the tag is rejected if the role cannot mark it.
func TestMarkOfTag(t *testing.T) {
	gotest.Slow(t)
	c := start(t)
	c.exec(`CREATE TABLE m (time timestamptz, sensor int, rack int, PRIMARY KEY (sensor, time)); COMMENT ON COLUMN m.rack IS 'it''s a\b';
		CREATE ROLE agent LOGIN; GRANT SELECT, INSERT, UPDATE ON m TO agent`)
	answer := c.post(400, "/write?u=agent", "m,rack=1 sensor=1i 1\nm sensor=2i 1")
	require.Contains(t, answer, "[tag] in its column's comment")
	require.Contains(t, answer, "stored=1 dropped=1")
	c.post(204, "/write", "m,rack=1 sensor=1i 1")
	c.expect("SELECT col_description('m'::regclass, 3)", `it's a\b [tag]`)
	c.post(204, "/write?u=agent", "m,rack=1 sensor=1i 1\nm,rack=3 sensor=3i 1\nm sensor=2i 1")
	for _, line := range []string{"m sensor=1i 1", "m sensor=1i,rack=2i 1"} {
		require.Contains(t, c.post(400, "/write?u=agent", line), "other tags")
	}
	c.expect("SELECT sensor, rack FROM m ORDER BY 1", "1|1", "2|", "3|3")
}

// TestTagsWithOneValue sends two tags that their column takes for equal, in both orders and together, in the key and
// outside it. One point is stored, and the other is rejected.
func TestTagsWithOneValue(t *testing.T) {
	gotest.Slow(t)
	c := start(t)
	c.exec("CREATE EXTENSION citext; CREATE DOMAIN whole AS numeric(3,0)")
	for _, test := range [][3]string{
		{"numeric(3,0)", "1", "1.4"},
		{"whole", "1", "1.2"},
		{"numeric", "1.0", "1.00"},
		{"varchar(2)", "ab", `ab\ `},
		{"char(3)", "ab", `ab\ `},
		{"citext", "a", "A"},
		{"int", "7", "07"},
		{"bool", "true", "t"},
		{"real", "0.1", "0.10000000001"},
		{"date", "2026-01-01", "2026-01-01T10:00:00"},
	} {
		for _, key := range []string{"tag, time", "time"} {
			c.exec(fmt.Sprintf("DROP TABLE IF EXISTS m; CREATE TABLE m (time timestamptz, tag %s, v float8, PRIMARY KEY (%s))", test[0], key))
			line := func(i, second int) string { return fmt.Sprintf("m,tag=%s v=%d %d\n", test[i], i, second) }
			var stored []string
			for _, at := range [][2]int{{1, 1}, {2, 1}, {2, 2}, {1, 2}} {
				status, answer, err := c.send("POST", "/write?precision=s", line(at[0], at[1]))
				require.NoError(t, err)
				require.Contains(t, []int{204, 400}, status, answer)
				if status == 204 {
					stored = append(stored, fmt.Sprintf("%d|%d", at[1], at[0]))
				}
			}
			require.Len(t, stored, 2, "%v (%s)", test, key)
			c.expect("SELECT extract(epoch FROM time)::int, v FROM m ORDER BY 1", stored...)
			require.Contains(t, c.post(400, "/write?precision=s", line(1, 3)+line(2, 3)), "stored=1 dropped=1", test)
		}
	}
}

// TestFullTable repeats a request with a point for a table beyond its quota. The sender is told to keep its points,
// and none is doubled, although it lacks a timestamp or its table lacks a key.
func TestFullTable(t *testing.T) {
	gotest.Slow(t)
	server := start(t)
	for name, definition := range map[string]string{
		"keyed":       "keyed (time timestamptz PRIMARY KEY, v float8)",
		"keyless":     "keyless (time timestamptz, v float8)",
		"partitioned": "partitioned (time timestamptz, v float8) PARTITION BY LIST (v); CREATE TABLE part PARTITION OF partitioned DEFAULT",
	} {
		t.Run(name, func(t *testing.T) {
			c, full := client{t, server.http, server.sql}, name
			if name == "partitioned" {
				full = "part"
			}
			c.exec("DROP TABLE IF EXISTS cpu, log; CREATE TABLE log (time timestamptz, v float8) WITH (max_size = '1GB'); CREATE TABLE " + definition)
			c.post(204, "/write", name+" v=1")
			c.exec("ALTER TABLE " + full + " SET (max_size = '1B')")
			c.exec("ANALYZE") // publishes the size
			points := "cpu v=1\nlog v=1 1000\n" + name + " v=1 1000"
			for _, path := range []string{"/write", "/api/v3/write_lp?accept_partial=false"} {
				require.Contains(t, c.post(503, path, points), "max_size")
			}
			c.exec("ALTER TABLE " + full + " RESET (max_size)")
			c.post(204, "/write", points)
			c.expect("SELECT count(*), (SELECT count(*) FROM cpu), (SELECT count(*) FROM log) FROM "+name, "2|1|1")
		})
	}
}

// TestTableFillsDuringRequest sends requests of several transactions that meet a quota only after they have begun.
func TestTableFillsDuringRequest(t *testing.T) {
	gotest.Slow(t)
	c := start(t)
	c.exec(`CREATE TABLE log (time timestamptz, v float8); CREATE TABLE small (time timestamptz, v float8) WITH (max_size = '1kB');
		CREATE TABLE parted (time timestamptz, v float8) PARTITION BY LIST (v);
		CREATE TABLE one PARTITION OF parted FOR VALUES IN (1); CREATE TABLE two PARTITION OF parted FOR VALUES IN (2)`)
	many := func(table string) string {
		var lines strings.Builder
		for i := range 60000 {
			fmt.Fprintf(&lines, "%s v=1 %d000\n", table, i+1)
		}
		return lines.String()
	}
	c.post(204, "/write", many("small")+"parted v=1 1000")
	c.exec("ALTER TABLE one SET (max_size = '1B')")
	c.exec("ANALYZE") // publishes the sizes
	require.Contains(t, c.post(503, "/write", many("log")+"small v=1 1000"), "max_size")
	require.Contains(t, c.post(400, "/write", many("log")+"parted v=1 1000\nparted v=2 2000"), "stored=60001 dropped=1")
	c.expect("SELECT count(*), (SELECT count(*) FROM log), (SELECT count(*) FROM parted) FROM small", "60000|60000|2")
}

// TestOldPoints sends points that neither the table nor a continuous aggregate would keep. Only those are rejected.
func TestOldPoints(t *testing.T) {
	gotest.Slow(t)
	c := start(t)
	c.post(204, "/write", "cpu v=1")
	c.exec("ALTER TABLE cpu SET (retention = '7 days')")
	require.Contains(t, c.post(400, "/write?precision=s", "cpu v=1 1000\ncpu,host=a v=1"), "stored=1 dropped=1")
	c.exec("CREATE MATERIALIZED VIEW minutes WITH (timescaledb.continuous) AS SELECT time_bucket('1 min', time), sum(v) FROM cpu GROUP BY 1")
	c.post(204, "/write?precision=s", "cpu v=1 1000")
	c.exec("VACUUM cpu")
	require.Contains(t, c.post(400, "/write?precision=s", "cpu v=1 1001\ncpu v=1 90000"), "frozen bucket")
	c.expect("SELECT sum(sum) FROM minutes", "4")
}
