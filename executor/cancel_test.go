package executor_test

import (
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/executor/operator/scan/scantest"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// Functions look for cancellation while they work on one long value: over one row, for which
// operators alone check a few times, each is cancelled at the tenth check.
func TestCancelWithinValue(t *testing.T) {
	d := &database{Mem: scantest.New(), tables: map[string]*schema.Table{}}
	for _, sql := range []string{
		"CREATE TABLE long (s text, hex text, a int[], few int[], other int[], t text, j jsonb, fewj jsonb, otherj jsonb, b bytea)",
		`INSERT INTO long VALUES (repeat('x,', 8000000), repeat('ab', 8000000), array_fill(1, ARRAY[12000000]),
			array_fill(1, ARRAY[4000]), array_fill(2, ARRAY[4000]), '[' || repeat('11, ', 4000000) || '1]',
			to_jsonb(array_fill(1234567, ARRAY[2000000])), to_jsonb(array_fill(1, ARRAY[4000])), to_jsonb(array_fill(2, ARRAY[4000])), repeat('x,', 8000000)::bytea)`,
	} {
		_, _, _, err := d.run(t, sql)
		require.NoError(t, err)
	}
	d.cancelAt = 10
	_, _, _, err := d.run(t, "SELECT s, a, t, j FROM long")
	require.NoError(t, err, "operators alone check less often")

	for _, call := range []string{
		"repeat(left(s, 100), 160000)", "lpad(left(s, 1), 16000000, 'ab')", "rpad(left(s, 1), 16000000, 'ab')",
		"upper(s)", "lower(s)", "initcap(s)", "reverse(s)", "replace(s, ',', ';')", "translate(s, ',', ';')",
		"translate(left(s, 8000), repeat('a', 4000), 'b')",
		"md5(s)", "sha224(b)", "sha256(b)", "sha384(b)", "sha512(b)",
		"encode(b, 'hex')", "encode(b, 'base64')", "encode(b, 'escape')",
		"decode(hex, 'hex')", "decode(hex, 'base64')", "decode(hex, 'escape')",
		"left(s, 12000) LIKE '%' || left(s, 6000) || 'b%c_'",
		"s ~ '[xy],?z'", "regexp_count(s, ',')", "regexp_replace(s, ',', ';', 'g')", "regexp_split_to_array(s, ',')",
		"string_to_array(s, ',')", "array_to_string(a, ',')", "array_fill(few[1], ARRAY[12000000])",
		"few && other", "a || a", "a || 1", "array_position(a, 2)", "array_positions(a, 2)",
		"array_remove(a, 2)", "array_replace(a, 1, 2)", "a[2:12000000]", "trim_array(a, 1)", "a::text", "a::int8[]",
		"translate(t, '[]', '{}')::int[]", "to_json(a)", "to_jsonb(a)",
		"t::json", "t::jsonb", "j::text", "jsonb_pretty(j)", "j || j", "j - 5", "json_array_length(t::json)", "fewj <@ (otherj || fewj)",
		"btrim(left(s, 100000), repeat('a', 10000) || ',x')", "quote_literal(s)", "quote_ident(s)", "quote_ident(hex)", "format('%I', s)", "s::bytea", "('\\x' || hex)::bytea", "split_part(s, ',', 100000000)", "s ILIKE '%xy%'",
		"convert_from(b, 'LATIN1')", "convert_to(s, 'LATIN1')", "normalize(s)", "s IS NORMALIZED",
		"concat(s, s)", "concat_ws(',', s, a)", "8 = ANY (a)", "to_char(1, s)", "to_char(now(), s)", "format('%16000000s', 1)", "format(s, 1)",
	} {
		t.Run(call, func(t *testing.T) {
			_, _, _, err := d.run(t, "SELECT "+call+" IS NULL FROM long")
			require.Equal(t, sqlerr.QueryCanceled, sqlerr.Code(err), "%v", err)
		})
	}
}

// Operators look for cancellation within one long value too, and while they add one to many rows:
// the few batches here have fewer checks.
func TestCancelWithinOperator(t *testing.T) {
	d := &database{Mem: scantest.New(), tables: map[string]*schema.Table{}}
	for _, sql := range []string{
		"CREATE TABLE long (n int, j jsonb)",
		"INSERT INTO long SELECT n, to_jsonb(array_fill(n, ARRAY[2000000])) FROM generate_series(1, 2) n",
	} {
		_, _, _, err := d.run(t, sql)
		require.NoError(t, err)
	}
	d.cancelAt = 60
	_, _, _, err := d.run(t, "SELECT n, j FROM long")
	require.NoError(t, err)
	for _, sql := range []string{
		"SELECT j FROM long GROUP BY j", "SELECT count(DISTINCT j) FROM long", "SELECT DISTINCT ON (j) n FROM long",
		"SELECT count(*) FROM long a JOIN long b USING (j)", "SELECT n FROM long ORDER BY j",
		"SELECT count(*) FROM long a, long b WHERE a.j < b.j",
		"SELECT sum(repeat('9', 100000)::numeric) FROM generate_series(1, 8000)",
	} {
		t.Run(sql, func(t *testing.T) {
			_, _, _, err := d.run(t, sql)
			require.Equal(t, sqlerr.QueryCanceled, sqlerr.Code(err), "%v", err)
		})
	}
}

// Aggregates that keep their rows take little more memory than the statement may have before they
// fail: a few times the limit in all that is ever allocated.
func TestAggregatesAskBeforeTheyGrow(t *testing.T) {
	const limit = 32 << 20
	d := &database{Mem: scantest.New(), tables: map[string]*schema.Table{}}
	d.options.MemoryLimit = limit
	for _, call := range []string{
		"array_agg(x)", "array_agg(repeat('x', 1000000))", "string_agg(repeat('x', 1000000), '')", "string_agg(x::text, ',')",
		"string_agg(repeat('x', 1000000), '' ORDER BY x)", "jsonb_agg(repeat('x', 1000000))", "json_agg(x)",
	} {
		t.Run(call, func(t *testing.T) {
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			_, _, _, err := d.run(t, "SELECT "+call+" IS NULL FROM generate_series(1, 3000000) x")
			runtime.ReadMemStats(&after)
			require.Equal(t, sqlerr.OutOfMemory, sqlerr.Code(err), "%v", err)
			require.Less(t, after.TotalAlloc-before.TotalAlloc, uint64(8*limit))
		})
	}
}

// Converting a numeric takes more than linear time, so casts check for cancellation after each long
// value. Over one batch of such values, each cast is cancelled at the tenth check.
func TestCancelWithinNumericCast(t *testing.T) {
	d := &database{Mem: scantest.New(), tables: map[string]*schema.Table{}}
	for _, sql := range []string{
		"CREATE TABLE long (s text, n numeric)",
		"INSERT INTO long SELECT s, s::numeric FROM (SELECT '0.' || repeat('9', 16000) || i AS s FROM generate_series(1, 50) i) digits",
	} {
		_, _, _, err := d.run(t, sql)
		require.NoError(t, err)
	}
	d.cancelAt = 10
	for _, cast := range []string{"s::numeric", "n::text", "n::numeric(10,2)"} {
		t.Run(cast, func(t *testing.T) {
			_, _, _, err := d.run(t, "SELECT "+cast+" IS NULL FROM long")
			require.Equal(t, sqlerr.QueryCanceled, sqlerr.Code(err), "%v", err)
		})
	}
}
