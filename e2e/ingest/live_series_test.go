package ingest

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/tidwall/gjson"
	"golang.org/x/sync/errgroup"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// expectPods checks which series of m have a sample in the five minutes up to a time, by a plain selector, a
// range and a list of values. Each of want is a pod and its last value. The list comes first, because it
// brings the node's index up to date.
func (c client) expectPods(user string, second int64, want ...string) {
	c.t.Helper()
	var listed, pods []string
	for _, pod := range gjson.Get(c.get(200, fmt.Sprintf("label/pod/values?u=%s&start=%d&end=%d", user, second-299, second)), "data").Array() {
		listed = append(listed, pod.Str)
	}
	for _, pair := range want {
		pod, _, _ := strings.Cut(pair, "=")
		pods = append(pods, pod)
	}
	require.Equal(c.t, pods, listed)
	for _, query := range []string{"m", "last_over_time(m[5m])"} {
		var got []string
		for _, r := range gjson.Get(c.get(200, instant(query, second)+"&u="+user), "data.result").Array() {
			got = append(got, r.Get("metric.pod").Str+"="+r.Get("value.1").Str)
		}
		require.Equal(c.t, want, got, query)
	}
}

// TestLiveSeriesFollowChanges changes the tables in every way after a node has indexed their series. It
// reads on the node that writes, and through a gateway that sees none of the writes.
func TestLiveSeriesFollowChanges(t *testing.T) {
	gotest.Slow(t)
	t.Run("one node", func(t *testing.T) {
		s := fastitest.Start(t, "--in-memory")
		checkLiveSeries(t, s, s)
	})
	t.Run("gateway", func(t *testing.T) {
		nodes := fastitest.StartNodes(t, fastitest.NodeSpec{}, fastitest.NodeSpec{Roles: "gateway"}).Nodes
		checkLiveSeries(t, nodes[0].Server, nodes[1].Server)
	})
}

func checkLiveSeries(t *testing.T, writing, reading *fastitest.Server) {
	const now = 1_000_000
	c, reader := connect(t, writing), connect(t, reading)
	expect := func(want ...string) {
		t.Helper()
		reader.expectPods("fasti", now, want...)
	}
	c.push(at(now-100, 1, "m", "pod", "a"), at(1, 2, "m", "pod", "b"), at(1, 3, "m", "pod", "c"), at(1, 4, "m", "pod", "d"))
	expect("a=1")
	reading.AwaitScrape(t, "an index", func(metrics map[string]float64) bool { return metrics["fasti_series_index_bytes"] > 0 })
	c.push(at(now-200, 5, "m", "pod", "b"), at(now+1, 6, "m", "pod", "later"))
	expect("a=1", "b=5")
	for _, step := range [][]string{
		{"INSERT INTO prometheus.samples VALUES (3, to_timestamp(999990), 7), (99, to_timestamp(999990), 8)", "a=1", "b=5", "c=7"},
		{"VACUUM prometheus.samples", "a=1", "b=5", "c=7"},
		{"UPDATE prometheus.samples SET series_id = 4 WHERE value = 7", "a=1", "b=5", "d=7"},
		{"UPDATE prometheus.samples SET time = to_timestamp(1000000) WHERE value = 3", "a=1", "b=5", "c=3", "d=7"},
		{"DELETE FROM prometheus.samples WHERE value IN (3, 7); UPDATE prometheus.samples SET value = 9 WHERE value = 5", "a=1", "b=9"},
		{`INSERT INTO prometheus.series VALUES (99, 0, '{"__name__": "m", "pod": "e"}')`, "a=1", "b=9", "e=8"},
		{`SET session_replication_role = replica; UPDATE prometheus.series SET labels = labels || '{"pod": "f"}' WHERE id = 99; RESET ALL`, "a=1", "b=9", "f=8"},
		{"DELETE FROM prometheus.series WHERE id = 99", "a=1", "b=9"},
	} {
		c.exec(step[0])
		expect(step[1:]...)
	}

	// Whichever role has built the index, each sees its own series.
	c.exec(`CREATE ROLE viewer LOGIN; GRANT USAGE ON SCHEMA prometheus TO viewer; GRANT SELECT ON ALL TABLES IN SCHEMA prometheus TO viewer;
		CREATE POLICY own ON prometheus.series USING (labels ->> 'pod' = 'b'); CREATE POLICY own ON prometheus.samples USING (value > 1)`)
	for _, table := range []string{"series", "samples"} {
		c.exec("ALTER TABLE prometheus." + table + " ENABLE ROW LEVEL SECURITY")
		for range 20 {
			reader.expectPods("viewer", now, "b=9")
		}
		expect("a=1", "b=9")
		reader.expectPods("viewer", now, "b=9")
		c.exec("ALTER TABLE prometheus." + table + " DISABLE ROW LEVEL SECURITY; REVOKE SELECT ON prometheus." + table + " FROM viewer")
		expect("a=1", "b=9")
		reader.get(403, instant("m", now)+"&u=viewer")
		c.exec("GRANT SELECT ON prometheus." + table + " TO viewer")
	}

	// A slice that is dropped and written again reports only the new write as a change.
	for i, drop := range []string{"SELECT 1", "SELECT drop_chunks('prometheus.samples', now())", "TRUNCATE prometheus.samples"} {
		c.exec(drop)
		c.push(at(now-int64(i), float64(i), "m", "pod", "z"))
		expect([][]string{{"a=1", "b=9", "z=0"}, {"z=1"}, {"z=2"}}[i]...)
	}
}

// TestLiveSeriesUnderLoad lets several clients create series and read at once. Each must see all of its own.
func TestLiveSeriesUnderLoad(t *testing.T) {
	gotest.Slow(t)
	s := fastitest.Start(t, "--in-memory")
	c := connect(t, s)
	c.push(at(1000, 1, "m"))
	s.AwaitScrape(t, "an index that small selectors have asked for", func(metrics map[string]float64) bool {
		c.expectScalar("m + m + m", 1000, "3")
		return metrics["fasti_series_index_bytes"] > 0
	})
	var clients errgroup.Group
	for _, own := range []string{"a", "b", "c", "d"} {
		clients.Go(func() error {
			for n := range int64(60) {
				if _, _, err := c.send(http.MethodPost, api+"write", compress(at(1000-n*37%200, 1, "m", "own", own, "n", fmt.Sprint(n)))); err != nil {
					return err
				}
				_, text, err := c.send(http.MethodGet, api+instant("sum(m{own='"+own+"'})", 1000), "")
				if gjson.Get(text, "data.result.0.value.1").Int() != n+1 {
					return errors.Join(err, fmt.Errorf("after %d series: %s", n+1, text))
				}
			}
			return nil
		})
	}
	require.NoError(t, clients.Wait())
}

// TestEndedSeriesCostNothing counts the rows that an alert reads beside many ended series. A role that
// cannot use the index must still get its answer, although all their labels exceed its memory.
func TestEndedSeriesCostNothing(t *testing.T) {
	gotest.Slow(t)
	const now = 1_000_000
	c := connect(t, fastitest.Start(t, "--data", t.TempDir(), "--max-memory", "256MiB"))
	c.push(at(now, 1, "m", "pod", "first"))
	for first := 2; first < 20_000; first += 1000 {
		c.exec(fmt.Sprintf(`INSERT INTO prometheus.series SELECT n, 0, jsonb_build_object('__name__', 'm', 'pod', n || repeat('x', 3000))
			FROM generate_series(%d, %d) n`, first, first+999))
	}
	c.exec(`INSERT INTO prometheus.samples SELECT id, to_timestamp(CASE id WHEN 19000 THEN 1000000 ELSE 1 END), 1 FROM prometheus.series;
		CREATE ROLE narrow LOGIN; GRANT USAGE ON SCHEMA prometheus TO narrow; GRANT SELECT ON prometheus.state, prometheus.samples TO narrow;
		GRANT SELECT (id, labels) ON prometheus.series TO narrow; CREATE ROLE ruler LOGIN SUPERUSER`)
	alert := instant("sum(sum_over_time(m[5m]))", now) + "&u="
	require.Contains(t, c.get(200, alert+"narrow"), `,"2"]`)
	require.Contains(t, c.get(200, alert+"fasti"), `,"2"]`)
	require.Contains(t, c.get(200, alert+"ruler"), `,"2"]`)
	c.expect("SELECT sum(rows) BETWEEN 2 AND 10 FROM pg_stat_statements WHERE userid = 'ruler'::regrole", "t")
}

// TestIndexFollowsWrites asks after a further scrape. The background job must have read its samples, so that the
// alert runs no statement over the samples of all series.
func TestIndexFollowsWrites(t *testing.T) {
	gotest.Slow(t)
	// Other jobs could change the shards, after which a query reads the last minute again.
	c := connect(t, fastitest.Start(t, "--in-memory", "--hold-work", "all"))
	c.push(at(1000, 1, "m", "pod", "a"))
	c.exec("CREATE ROLE ruler LOGIN SUPERUSER")
	c.expectPods("ruler", 1010, "a=1")
	const scans = `SELECT sum(calls) FROM pg_stat_statements WHERE userid = 'ruler'::regrole AND query LIKE '%samples WHERE "time"%'`
	c.expect(scans, "1")
	countScans := func() (n int) {
		require.NoError(t, c.sql.QueryRow(t.Context(), scans).Scan(&n))
		return n
	}
	// The metadata of a new shard can still change after the write, so the first scrapes may not show the effect.
	for scrape := int64(1); ; scrape++ {
		require.Less(t, scrape, int64(10), "every alert has read the new samples")
		before, seconds := countScans(), 1000+15*scrape
		c.push(at(seconds, float64(scrape), "m", "pod", "a"), at(seconds, 3, "m", "pod", "b"))
		c.exec("SELECT fasti.run_work('series_index')")
		if c.expectPods("ruler", seconds+5, fmt.Sprintf("a=%d", scrape), "b=3"); countScans() == before {
			return
		}
	}
}

// TestPolicyUsesTheIndex asks once as a role that sees one series. Its policy could hide any number of ended
// ones, so the query must not take itself for a small one.
func TestPolicyUsesTheIndex(t *testing.T) {
	gotest.Slow(t)
	s := fastitest.Start(t, "--in-memory")
	c := connect(t, s)
	c.push(at(1000, 1, "m", "pod", "a"), at(1000, 2, "m", "pod", "b"))
	c.exec(`CREATE ROLE viewer LOGIN; GRANT USAGE ON SCHEMA prometheus TO viewer; GRANT SELECT ON ALL TABLES IN SCHEMA prometheus TO viewer;
		CREATE POLICY own ON prometheus.series USING (labels ->> 'pod' = 'b'); ALTER TABLE prometheus.series ENABLE ROW LEVEL SECURITY`)
	require.Contains(t, c.get(200, instant("sum(m)", 1000)+"&u=viewer"), `,"2"]`)
	s.AwaitScrape(t, "an index", func(metrics map[string]float64) bool { return metrics["fasti_series_index_bytes"] > 0 })
}
