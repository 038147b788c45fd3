package executor_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/executor/base/op/optest"
	"github.com/dejaq/fasti/executor/operator/lock"
	"github.com/dejaq/fasti/planner"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/syntax/parse"
)

// randomRelation returns a query with the columns a and b. Each join key is followed by a #.
func randomRelation(r *rand.Rand, depth int) string {
	pick := func(all ...string) string { return all[r.IntN(len(all))] }
	if depth == 0 {
		return pick("SELECT id a, v b FROM k", "SELECT id a, id / 2 b FROM k WHERE v = 3",
			"SELECT nullif(n % 50, 3)::bigint a, n b FROM r WHERE n < 90", "SELECT n a, n / 7 b FROM r WHERE host = 'h2'")
	}
	x, y := "("+randomRelation(r, depth-1)+") x", "("+randomRelation(r, r.IntN(depth))+") y"
	on := pick("x.a# = y.a#", "x.a# = y.b#", "x.a# = y.a# AND x.b <> y.b", "x.a# = y.a# AND x.b# = y.b#")
	join := fmt.Sprintf("SELECT %s a, %s b FROM %s %s JOIN %s ON %s",
		pick("x.a", "y.a"), pick("x.b", "y.b"), x, pick("", "", "LEFT", "RIGHT", "FULL"), y, on)
	return pick(join, join, join,
		fmt.Sprintf("SELECT * FROM %s WHERE %s EXISTS (SELECT FROM %s WHERE %s)", x, pick("", "NOT"), y, on),
		"SELECT a, count(b) b FROM "+x+" GROUP BY a",
		"SELECT * FROM "+x+" UNION ALL SELECT * FROM "+y,
		"SELECT * FROM "+x+" ORDER BY b, a LIMIT 30")
}

// Keys that are expressions filter no scans, so they give the reference.
func TestKeyFiltersChangeNoResult(t *testing.T) {
	d, r := readings(t), rand.New(rand.NewPCG(5, 6))
	sites := d.cluster
	d.options.BatchRows = 16
	for i := range 200 {
		sql := fmt.Sprintf("SELECT count(*), sum(x.a), sum(x.b) FROM (%s) x WHERE x.a# IN (SELECT id FROM k WHERE v = 3)", randomRelation(r, 1+i%3))
		d.cluster = nil
		want := d.text(t, strings.ReplaceAll(sql, "#", " * 1"))
		require.NotContains(t, want, "ERROR")
		if i%4 == 0 {
			d.cluster = sites
		}
		require.Equal(t, want, d.text(t, strings.ReplaceAll(sql, "#", "")), sql)
	}
}

func TestKeyFiltersSpareDecoding(t *testing.T) {
	d := readings(t)
	d.cluster, d.options.BatchRows = nil, 16
	for _, sql := range []string{
		"SELECT sum(f), sum(m) FROM r JOIN k ON n = id WHERE v = 3",
		"SELECT sum(f), sum(m) FROM r WHERE host IN (SELECT max(host) FROM h)",
		"SELECT * FROM (SELECT n, sum(f) f, sum(m) m FROM r GROUP BY n) g WHERE n IN (SELECT id FROM k WHERE v = 3)",
		"SELECT * FROM k WHERE v = 3 AND NOT EXISTS (SELECT FROM r WHERE n = id AND f + m <> v)",
	} {
		d.Decoded[2].Store(0) // the third column that a scan reads is m
		require.NotContains(t, d.text(t, sql), "ERROR")
		require.Positive(t, d.Decoded[2].Load(), sql)
		require.Less(t, d.Decoded[2].Load(), int64(150), sql)
	}
}

// A filter that is left out for some batches would make groups of fewer than 20 rows here.
func TestKeyFiltersKeepGroupsWhole(t *testing.T) {
	d := readings(t)
	d.cluster, d.options.BatchRows = nil, 3
	require.Equal(t, "3\n", d.text(t, `SELECT sum(one) FROM (SELECT v, 1 / (count(*) / 20) one FROM k GROUP BY v) g
		WHERE v IN (VALUES (1), (2), (7))`))
}

func TestSemiJoinsBuildTheSmallerSide(t *testing.T) {
	d := readings(t)
	d.options.Spool, d.options.BatchRows = optest.Space(t, -1), 16
	for not, only := range map[string]physical.RightRows{"": physical.Matched, "NOT": physical.Unmatched} {
		for _, on := range []string{"id = n", "v = nullif(n % 13, 2) AND id / 199 <> n % 2", "v = m AND id + n > 500"} {
			sql := fmt.Sprintf("SELECT n FROM r WHERE host = 'h2' AND %s EXISTS (SELECT FROM k WHERE %s)", not, on)
			_, p, _, err := d.run(t, sql)
			require.NoError(t, err)
			require.Equal(t, only, topJoin(p.Plan).Only, sql)
			d.options.WorkMem = 0
			want := d.text(t, strings.Replace(sql, on, "("+on+") IS TRUE", 1))
			require.Equal(t, want, d.text(t, sql), sql)
			d.options.WorkMem = 1000
			require.Equal(t, want, d.text(t, sql), sql)
		}
	}
}

func topJoin(n physical.Node) *physical.Join {
	if j, ok := n.(*physical.Join); ok {
		return j
	}
	return topJoin(n.Inputs()[0])
}

func TestEndlessOuterSideIsNotBuilt(t *testing.T) {
	d := readings(t)
	d.cancelAt = 100000
	require.Equal(t, "1\n2\n", d.text(t, `WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c)
		SELECT i FROM c WHERE EXISTS (SELECT FROM k WHERE id = i) LIMIT 2`))
}

func TestBuiltOuterSideKeepsLookupsAndCursors(t *testing.T) {
	d := readings(t)
	plan := func(rest string) physical.Node {
		st, err := parse.Parse("SELECT id FROM k WHERE v = 3 AND EXISTS (SELECT FROM r WHERE n = id) "+rest, parse.Options{})
		require.NoError(t, err)
		p, err := planner.Plan(st[0].AST, planner.Options{Catalog: d})
		require.NoError(t, err)
		return p.Plan
	}
	locking := plan("FOR UPDATE")
	require.Equal(t, physical.Matched, topJoin(locking).Only)
	require.True(t, lock.Resumable(locking))

	above := topJoin(plan("AND id IN (VALUES (3), (4))"))
	require.Equal(t, physical.Matched, topJoin(above.Left).Only)
	require.NotNil(t, above.Feed)
}

// The left scan of a join with an empty right side does not start, even if workers share it.
func TestUnreadScanBelowGatherDoesNotStart(t *testing.T) {
	d := readings(t)
	d.cluster, d.Specs = nil, nil
	_, _, _, err := d.run(t, "SELECT count(*), sum(f) FROM r JOIN h USING (host) WHERE rack = 9")
	require.NoError(t, err)
	require.NotEmpty(t, d.Specs)
	for _, s := range d.Specs {
		require.Equal(t, "h", s.Table.Name)
	}
}
