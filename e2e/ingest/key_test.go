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

// TestTagsWithOneValue sends two spellings of a tag, in the key and outside it. They are one series if they are
// the same value, and the second is rejected if its column would round it.
func TestTagsWithOneValue(t *testing.T) {
	gotest.Slow(t)
	c := start(t)
	c.exec("CREATE EXTENSION citext; CREATE DOMAIN whole AS numeric(3,0)")
	for _, test := range []struct {
		typ, first, second string
		status             int
	}{
		{"numeric(3,0)", "1", "1.4", 400},
		{"whole", "1", "1.2", 400},
		{"varchar(2)", "ab", `ab\ `, 400},
		{"real", "0.1", "0.10000000001", 400},
		{"date", "2026-01-01", "2026-01-01T10:00:00", 400},
		{"numeric", "1.0", "1.00", 204},
		{"numeric(3,2)", "1.5", "1.50", 204},
		{"char(3)", "ab", `ab\ `, 204},
		{"citext", "a", "A", 204},
		{"int", "7", "07", 204},
		{"bool", "true", "True", 204},
		{"uuid", "0a1b2c3d-0000-4000-8000-00000000000f", "0A1B2C3D-0000-4000-8000-00000000000F", 204},
	} {
		for _, key := range []string{"tag, time", "time"} {
			c.exec(fmt.Sprintf("DROP TABLE IF EXISTS m; CREATE TABLE m (time timestamptz, tag %s, v float8, w float8, PRIMARY KEY (%s))", test.typ, key))
			line := func(tag, field string, second int) string {
				return fmt.Sprintf("m,tag=%s %s=1 %d\n", tag, field, second)
			}
			c.post(204, "/write?precision=s", line(test.first, "v", 1))
			c.post(test.status, "/write?precision=s", line(test.second, "w", 1))
			c.post(test.status, "/write?precision=s", line(test.first, "v", 2)+line(test.second, "w", 2))
			c.expect("SELECT count(*), count(v), count(w) FROM m", map[int]string{204: "2|2|2", 400: "2|2|0"}[test.status])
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
	request := many("log") + "parted v=1 1000\nparted v=2 2000"
	require.Contains(t, c.post(503, "/write", request), "max_size")
	c.exec("ALTER TABLE one RESET (max_size)")
	c.post(204, "/write", request)
	c.expect("SELECT count(*), (SELECT count(*) FROM log), (SELECT count(*) FROM parted) FROM small", "60000|60000|3")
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
