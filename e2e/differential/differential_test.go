package differential

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/executor/base/hash"
	"github.com/dejaq/fasti/internal/gotest"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value"
)

var (
	queries = flag.Int("queries", 1500, "how many queries to compare")
	seed    = flag.Uint64("seed", 1, "of the random numbers")
	spill   = flag.Bool("spill", false, "let Fasti use temporary files wherever it can")
)

// queriesPerSchema is how many queries the tables of one schema serve.
const queriesPerSchema = 100

func TestMain(m *testing.M) { fastitest.Main(m) }

// TestDifferential runs random queries on both servers and compares the results.
func TestDifferential(t *testing.T) {
	gotest.Slow(t)
	servers, theirs := fastitest.StartSuite(t, "--in-memory"), connect(t, fastitest.StartPostgres(t))
	// In a cluster one node creates the tables, and the queries take turns among all nodes.
	nodes := make([]*pgconn.PgConn, servers.Nodes())
	for i := range nodes {
		nodes[i] = connect(t, servers.DSN())
		if *spill {
			_, err := nodes[i].Exec(t.Context(), "SET fasti.spill = on").ReadAll()
			require.NoError(t, err)
		}
	}
	ours := nodes[0]
	_, err := theirs.Exec(t.Context(), "SET log_min_messages = panic; SET log_min_error_statement = panic").ReadAll()
	require.NoError(t, err)
	known := map[string]bool{}
	for _, row := range run(t, theirs, "SELECT proname FROM pg_proc UNION SELECT oprname FROM pg_operator").rows {
		known[row[0]] = true
	}
	var compared, failed, open, excused, differences int
	unsupported := map[string]int{}
	for n := 0; n < *queries; n += queriesPerSchema {
		r := rand.New(rand.NewPCG(*seed, uint64(n)))
		tables, statements := newSchema(r)
		isAged, aging := *onlyAged || n/queriesPerSchema%5 == 4, []string(nil)
		if isAged {
			tables, statements = newTimedSchema(r)
		}
		for _, c := range []*pgconn.PgConn{ours, theirs} {
			for _, s := range statements {
				_, err := c.Exec(t.Context(), s).ReadAll()
				require.NoError(t, err, s)
			}
		}
		if isAged {
			aging = ageTables(t, r, servers, ours, tables)
		}
		g := newGenerator(r, tables, known)
		for i := range min(queriesPerSchema, *queries-n) {
			q := g.query()
			want, got := run(t, theirs, q.sql), run(t, nodes[i%len(nodes)], q.sql)
			switch compare(q, &want, &got) {
			case same:
				compared++
				if want.code != "" {
					failed++
				}
			case undefined:
				open++
			case listed:
				excused++
			case missing:
				unsupported[got.message]++
			case different:
				if differences++; differences <= 20 {
					t.Errorf("-- PostgreSQL: %s\n-- Fasti:      %s\n%s;\n%s;", want, got, strings.Join(append(used(statements, tables, q.sql), aging...), ";\n"), q.sql)
				}
			}
		}
		for _, c := range []*pgconn.PgConn{ours, theirs} {
			for _, table := range tables {
				_, err := c.Exec(t.Context(), "DROP TABLE "+table.name).ReadAll()
				require.NoError(t, err)
			}
		}
	}
	for message, n := range unsupported {
		t.Logf("%d times: %s", n, message)
	}
	t.Logf("%d queries gave the same, %d of them an error; %d may give either; %d differ as listed, %d more", compared, failed, open, excused, differences)
}

// used returns the statements for the tables that a query names.
func used(statements []string, tables []table, query string) (some []string) {
	for _, s := range statements {
		for _, t := range tables {
			if strings.Contains(query, t.name+" AS") && (strings.Contains(s, " "+t.name+" (") || s == "VACUUM "+t.name) {
				some = append(some, s)
			}
		}
	}
	return some
}

func connect(t *testing.T, dsn string) *pgconn.PgConn {
	config, err := pgconn.ParseConfig(dsn)
	require.NoError(t, err)
	config.RuntimeParams["timezone"] = "UTC"
	config.RuntimeParams["statement_timeout"] = "20s"
	c, err := pgconn.ConnectConfig(t.Context(), config)
	require.NoError(t, err)
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		_ = c.Close(ctx)
	})
	return c
}

// result is what a server answered.
type result struct {
	code, message string
	oids          []uint32
	rows          [][]string // "NULL" for NULL
	from          int        // the first row to show
}

// data reports whether r is an error that values cause. PostgreSQL has one under
// a code of another class.
func (r result) data() bool {
	return strings.HasPrefix(r.code, "22") ||
		r.code == "0A000" && (strings.HasPrefix(r.message, "cannot convert") || strings.Contains(r.message, "multidimensional arrays"))
}

// size returns the bytes of all values.
func (r result) size() (n int) {
	for _, row := range r.rows {
		for _, v := range row {
			n += len(v)
		}
	}
	return n
}

func (r result) String() string {
	if r.code != "" {
		return "error " + r.code + " " + r.message
	}
	shown := r.rows[min(r.from, len(r.rows)):]
	more := ""
	if len(shown) > 8 {
		shown, more = shown[:8], " …"
	}
	return fmt.Sprintf("%d rows %v%s", len(r.rows), shown, more)
}

func run(t *testing.T, c *pgconn.PgConn, sql string) (r result) {
	results, err := c.Exec(t.Context(), sql).ReadAll()
	var e *pgconn.PgError
	switch {
	case errors.As(err, &e):
		return result{code: e.Code, message: e.Message}
	case err != nil:
		require.NoError(t, err, sql)
	}
	for _, f := range results[0].FieldDescriptions {
		r.oids = append(r.oids, f.DataTypeOID)
	}
	for _, row := range results[0].Rows {
		values := make([]string, len(row))
		for i, v := range row {
			if values[i] = string(v); v == nil {
				values[i] = "NULL"
			}
		}
		r.rows = append(r.rows, values)
	}
	return r
}

type verdict int

const (
	same verdict = iota
	undefined
	listed  // among known
	missing // Fasti says that it cannot
	different
)

// reasons holds the forms of queries whose results differ, and why.
var reasons = map[*regexp.Regexp]string{
	regexp.MustCompile(`NULLIF\(.*, NULL::.*(CUBE|ROLLUP|GROUPING SETS)`):                                       "PostgreSQL 15 folds NULLIF(x, NULL) to x late, and then takes one grouping key for the other (mended in 18)",
	regexp.MustCompile(`NULLIF\((a?(sin|cos|tan)[dh]?|atan2d?|cotd?)\(`):                                        "the last digit is that of the system's mathematical library, and NULLIF tells whether it is the same",
	regexp.MustCompile(`(CASE WHEN (true|false|NULL::boolean) |COALESCE\([('\d]).*(CUBE|ROLLUP|GROUPING SETS)`): "PostgreSQL 15 takes a grouping key that it folds to a constant for one where a set makes it NULL, too: it does not sort by it",
}

// compare says what to think of two results; they show the first row that differs.
func compare(q output, want, got *result) verdict {
	v := compareResults(q, want, got)
	if v == different {
		if lacksInfiniteInterval(got) {
			return listed
		}
		for form := range reasons {
			if form.MatchString(q.sql) {
				return listed
			}
		}
	}
	return v
}

func compareResults(q output, want, got *result) verdict {
	if want.code != "" || got.code != "" {
		w, g := want.data(), got.data()
		switch {
		case want.code == sqlerr.QueryCanceled: // a busy machine
			return undefined
		case got.code == sqlerr.QueryCanceled && want.size() > 1<<28: // round(1.0, 2147483647) in 78,400 rows
			return undefined
		case want.code == got.code, w && g:
			return same
		case q.unsure && (w && got.code == "" || want.code == "" && g):
			return undefined
		case got.code == "0A000":
			return missing
		}
		return different
	}
	if !slices.Equal(want.oids, got.oids) || len(want.rows) != len(got.rows) {
		return different
	}
	anyEqual := extremes.MatchString(q.sql)
	if !q.ordered {
		rounded := func(t types.ID) bool { return t == types.Float8 || t == types.Numeric && anyEqual }
		for _, rows := range [][][]string{want.rows, got.rows} {
			slices.SortFunc(rows, func(a, b []string) int {
				return cmp.Or(slices.Compare(keys(q, a, rounded), keys(q, b, rounded)), slices.CompareFunc(a, b, compareFloats), slices.Compare(a, b))
			})
		}
	}
	for i := range want.rows {
		for c, a := range want.rows[i] {
			b := got.rows[i][c]
			nothing := 1e-20
			switch {
			case strings.Contains(q.sql, "stddev"), strings.Contains(q.sql, "covar_"), strings.Contains(q.sql, "regr_s"):
				nothing = 1e-5 // products that cancel each other, or the root of what follows
			case strings.Contains(q.sql, "corr("):
				nothing = 1e-15 // of at most 1
			case strings.Contains(q.sql, "var_"), strings.Contains(q.sql, "variance"):
				nothing = 1e-10 // the variance of equal values of 10 digits
			}
			alike := false
			switch q.types[c] {
			case types.Float8:
				alike = near(a, b, nothing)
			case types.Float4:
				alike = near(a, b, nothing) || strings.Contains(q.sql, "sum(") && sameFloat4(a, b)
			case types.Numeric:
				alike = anyEqual && near(a, b, 0)
			case types.Interval:
				alike = anyEqual && equalIntervals(a, b)
			case types.Bpchar:
				alike = anyEqual && strings.TrimRight(a, " ") == strings.TrimRight(b, " ")
			}
			if a != b && !alike {
				want.from, got.from = i, i
				return different
			}
		}
	}
	return same
}

// keys returns a row with some types rounded, so that rows of both sides sort alike.
func keys(q output, row []string, rounded func(types.ID) bool) []string {
	k := slices.Clone(row)
	for i, t := range q.types {
		if rounded(t) {
			if f, err := strconv.ParseFloat(k[i], 64); err == nil {
				k[i] = strconv.FormatFloat(f, 'g', 9, 64)
			}
		}
	}
	return k
}

// compareFloats orders values whose keys are the same.
func compareFloats(a, b string) int {
	x, _ := strconv.ParseFloat(a, 64)
	y, _ := strconv.ParseFloat(b, 64)
	return cmp.Compare(x, y)
}

// extremes finds the aggregates that take any of several equal values. Those of an
// interval print differently, those of a bpchar have spaces of their own at the end, those of a
// numeric scales, from which that of an average follows.
var extremes = regexp.MustCompile(`\b(max|min)\(|\(DISTINCT `)

// equalIntervals reports whether two intervals are as long, as 60 days and 2 months are.
func equalIntervals(a, b string) bool {
	x, errX := value.Parse(types.Of(types.Interval), a, value.Default())
	y, errY := value.Parse(types.Of(types.Interval), b, value.Default())
	return errX == nil && errY == nil && hash.IntervalKey(x.W) == hash.IntervalKey(y.W)
}

// sameFloat4 is near for sums of float4, which have 6 digits.
func sameFloat4(a, b string) bool {
	x, errX := strconv.ParseFloat(a, 32)
	y, errY := strconv.ParseFloat(b, 32)
	return errX == nil && errY == nil && math.Abs(x-y) <= 1e-5*max(math.Abs(x), math.Abs(y))
}

// near reports whether two floats are the same but for rounding: to 12 digits, or less than
// nothing apart.
func near(a, b string, nothing float64) bool {
	x, errX := strconv.ParseFloat(a, 64)
	y, errY := strconv.ParseFloat(b, 64)
	return errX == nil && errY == nil && (x == y || math.Abs(x-y) <= max(1e-12*max(math.Abs(x), math.Abs(y)), nothing))
}

// lacksInfiniteInterval reports whether Fasti has refused to subtract infinite times. The result is an infinite
// interval, which PostgreSQL has since version 17.
func lacksInfiniteInterval(got *result) bool {
	return got.message == "cannot subtract infinite timestamps"
}
