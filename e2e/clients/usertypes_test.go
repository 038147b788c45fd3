package clients

import (
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// userTypes is a schema whose names sort against its dependencies, so pg_dump must follow pg_depend.
const userTypes = `
CREATE DOMAIN z_count AS int DEFAULT 1 CHECK (VALUE > 0);
CREATE DOMAIN y_code AS varchar(4) COLLATE "C" NOT NULL;
CREATE TYPE x_item AS (n z_count, code y_code, price numeric(6,2));
CREATE TABLE w_orders (id z_count PRIMARY KEY, item x_item, more x_item[]);
CREATE TYPE v_change AS (old w_orders, at date);
CREATE DOMAIN u_large AS x_item CONSTRAINT large CHECK ((VALUE).price > 10.5);
CREATE TABLE t_log (change v_change, large u_large);
CREATE VIEW s_codes AS SELECT id, (item).code, NULL::v_change AS change FROM w_orders;
INSERT INTO w_orders VALUES (1, (2, 'a,"b', 1.5), '{"(3,c,)"}');
INSERT INTO t_log SELECT (o, '2024-01-01')::v_change, (1, 'x', 11)::u_large FROM w_orders o;
ALTER DOMAIN y_code ADD CONSTRAINT short CHECK (length(VALUE) < 9) NOT VALID;
COMMENT ON DOMAIN z_count IS 'positive';
COMMENT ON CONSTRAINT large ON DOMAIN u_large IS 'more than ten';
COMMENT ON COLUMN x_item.n IS 'how many';
`

// TestUserTypesDump carries composite types and domains to PostgreSQL and back with pg_dump, and
// compares what psql shows on the way.
func TestUserTypesDump(t *testing.T) {
	gotest.Slow(t)
	first, second, postgres := fastitest.Start(t, "--in-memory").DSN(), fastitest.Start(t, "--in-memory").DSN(), fastitest.StartPostgres(t)
	restore(t, first, userTypes)
	restore(t, postgres, "CREATE ROLE fasti SUPERUSER;"+dump(t, first))
	restore(t, second, dumpPostgres(t, postgres))
	describe := func(dsn string) string {
		script := "\\dD+\n\\dT\n\\d+ x_item\n\\d v_change\n\\d t_log\n\\d s_codes\nTABLE w_orders; TABLE t_log; TABLE s_codes;"
		return printed(t, script, fastitest.PostgresProgram("psql"), "-X", "-A", "-v", "ON_ERROR_STOP=1", dsn)
	}
	want := describe(postgres)
	require.Equal(t, want, describe(first))
	require.Equal(t, want, describe(second))
}

// TestUserTypesInDriver sends and receives rows in the binary format, and checks that parameters and
// COPY cannot bypass a domain.
func TestUserTypesInDriver(t *testing.T) {
	gotest.Slow(t)
	ctx, dsn := t.Context(), fastitest.Start(t, "--in-memory").DSN()
	restore(t, dsn, userTypes)
	conn, err := pgx.Connect(ctx, dsn)
	require.NoError(t, err)
	defer conn.Close(ctx)
	for _, name := range []string{"z_count", "y_code", "x_item", "_x_item"} {
		typ, err := conn.LoadType(ctx, name)
		require.NoError(t, err, name)
		conn.TypeMap().RegisterType(typ)
	}
	type item struct {
		N     int32
		Code  string
		Price float64
	}
	const insert = "INSERT INTO w_orders VALUES ($1, $2, $3) RETURNING item, more"
	sent := item{5, "é(", 2.25}
	var one item
	var more []item
	require.NoError(t, conn.QueryRow(ctx, insert, 2, sent, []item{sent, sent}).Scan(&one, &more))
	require.Equal(t, sent, one)
	require.Equal(t, []item{sent, sent}, more)

	violates := func(err error) {
		t.Helper()
		var e *pgconn.PgError
		require.ErrorAs(t, err, &e)
		require.Equal(t, []string{"23514", "z_count", "z_count_check"}, []string{e.Code, e.DataTypeName, e.ConstraintName})
	}
	for _, row := range [][]any{{0, sent, nil}, {3, item{}, nil}, {3, sent, []item{sent, {}}}} {
		_, err = conn.Exec(ctx, insert, row...)
		violates(err)
		_, err = conn.CopyFrom(ctx, pgx.Identifier{"w_orders"}, []string{"id", "item", "more"}, pgx.CopyFromRows([][]any{row}))
		violates(err)
	}
	_, err = conn.PgConn().CopyFrom(ctx, strings.NewReader("3\t(0,a,)\t\\N\n"), "COPY w_orders FROM STDIN")
	violates(err)
	violates(conn.PgConn().ExecParams(ctx, "SELECT $1", [][]byte{[]byte("0")}, []uint32{oidOf(t, conn, "z_count")}, nil, nil).Read().Err)
}

func oidOf(t *testing.T, conn *pgx.Conn, typ string) (oid uint32) {
	require.NoError(t, conn.QueryRow(t.Context(), "SELECT $1::text::regtype::oid", typ).Scan(&oid))
	return oid
}

// TestDomainPlans checks that tables with domains get the plans of tables with their base types.
func TestDomainPlans(t *testing.T) {
	gotest.Slow(t)
	dsn := fastitest.Start(t, "--in-memory").DSN()
	plans := func(instant, label string) string {
		script := strings.NewReplacer("INSTANT", instant, "LABEL", label).Replace(`
			CREATE TABLE m (ts INSTANT NOT NULL, host LABEL, v int) WITH (time_column = ts);
			CREATE TABLE k (name LABEL PRIMARY KEY, owner LABEL UNIQUE);
			EXPLAIN (COSTS OFF) SELECT host, max(v) FROM m WHERE ts >= '2024-01-01' AND ts < '2024-01-02' GROUP BY host;
			EXPLAIN (COSTS OFF) SELECT * FROM m ORDER BY ts DESC LIMIT 1;
			EXPLAIN (COSTS OFF) SELECT * FROM k WHERE name = 'a';
			EXPLAIN (COSTS OFF) SELECT * FROM k WHERE owner = 'a';
			EXPLAIN (COSTS OFF) DELETE FROM k WHERE name = 'a';
			DROP TABLE m, k;`)
		return printed(t, script, "psql", "-X", "-q", "-v", "ON_ERROR_STOP=1", dsn)
	}
	restore(t, dsn, "CREATE DOMAIN instant AS timestamptz CHECK (VALUE > '2000-01-01'); CREATE DOMAIN label AS text CHECK (VALUE <> '')")
	require.Equal(t, plans("timestamptz", "text"), plans("instant", "label"))
}
