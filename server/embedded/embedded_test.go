package embedded_test

import (
	"context"
	"database/sql"
	"fmt"
	"net"
	"net/http"
	"path/filepath"
	"reflect"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/dejaq/fasti/internal/gotest"
	"github.com/dejaq/fasti/server/config"
	"github.com/dejaq/fasti/server/embedded"
	"github.com/dejaq/fasti/server/node"
)

// patience bounds waits that take a moment on an idle machine.
const patience = 2 * time.Minute

func open(t *testing.T, dir string, o embedded.Options) *embedded.DB {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel() // the database must outlive the context of Open
	db, err := embedded.Open(ctx, dir, o)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, db.Close()) })
	return db
}

func connect(t *testing.T, db *embedded.DB) *pgx.Conn {
	t.Helper()
	conn, err := pgx.ConnectConfig(t.Context(), db.ConnConfig())
	require.NoError(t, err)
	t.Cleanup(func() { _ = conn.Close(context.Background()) })
	return conn
}

func run(t *testing.T, conn *pgx.Conn, statement string, args ...any) {
	t.Helper()
	_, err := conn.Exec(t.Context(), statement, args...)
	require.NoError(t, err, statement)
}

func value(t *testing.T, conn *pgx.Conn, query string) (text string) {
	t.Helper()
	require.NoError(t, conn.QueryRow(t.Context(), "SELECT ("+query+")::text").Scan(&text), query)
	return text
}

func awaitDone(t *testing.T, db *embedded.DB) {
	t.Helper()
	select {
	case <-db.Done():
	case <-time.After(patience):
		t.Fatal("the database has not stopped")
	}
}

func TestDriversAndReopen(t *testing.T) {
	// The program may use these for another server.
	t.Setenv("PGUSER", "nobody")
	t.Setenv("PGSSLMODE", "require")
	t.Setenv("PGOPTIONS", "-c default_transaction_read_only=on")
	t.Setenv("PGTARGETSESSIONATTRS", "standby")
	dir := t.TempDir()
	var c config.Config
	db := open(t, dir, embedded.Options{Configure: func(defaults *config.Config) { c = *defaults }})
	require.Empty(t, c.SQL+c.HTTP+c.RPC+c.Socket, "listeners")
	require.EqualValues(t, 128<<20, c.Cache)
	require.NoError(t, db.Err())

	db.ConnConfig().User = "a change to a copy"
	conn := connect(t, db)
	run(t, conn, "CREATE TABLE drivers (name text PRIMARY KEY)")

	standard := sql.OpenDB(db.Connector())
	_, err := standard.ExecContext(t.Context(), "INSERT INTO drivers VALUES ($1)", "database/sql")
	require.NoError(t, err)
	require.NoError(t, standard.Close())

	poolConfig, err := pgxpool.ParseConfig("")
	require.NoError(t, err)
	poolConfig.ConnConfig = db.ConnConfig()
	pool, err := pgxpool.NewWithConfig(t.Context(), poolConfig)
	require.NoError(t, err)
	_, err = pool.Exec(t.Context(), "INSERT INTO drivers VALUES ($1)", "pgxpool")
	require.NoError(t, err)
	pool.Close()

	_, err = embedded.Open(t.Context(), dir, embedded.Options{})
	require.ErrorContains(t, err, dir, "the directory is in use")

	require.NoError(t, db.Close())
	awaitDone(t, db)
	require.ErrorIs(t, db.Err(), embedded.ErrClosed)
	require.Error(t, conn.Ping(t.Context()))
	_, err = pgx.ConnectConfig(t.Context(), db.ConnConfig())
	require.ErrorIs(t, err, embedded.ErrClosed)

	conn = connect(t, open(t, dir, embedded.Options{}))
	require.Equal(t, "database/sql pgxpool", value(t, conn, "SELECT string_agg(name, ' ' ORDER BY name) FROM drivers"))
}

func TestBadOptions(t *testing.T) {
	_, err := embedded.Open(t.Context(), "", embedded.Options{Cache: 1})
	require.ErrorContains(t, err, "at least 8MiB")
	_, err = embedded.Open(t.Context(), "", embedded.Options{RPC: "127.0.0.1:0", Join: []string{freeAddress(t)}, Token: node.NewToken()})
	require.ErrorContains(t, err, "needs a data directory")
	_, err = embedded.Open(t.Context(), t.TempDir(), embedded.Options{Gateway: true})
	require.ErrorContains(t, err, "Options.Gateway needs Options.Join")
	for option, o := range map[string]embedded.Options{
		"Options.Cache": {Cache: 1}, "Options.Memory": {Memory: 1}, "Options.Zone": {Zone: "\n"}, "Options.Advertise": {Advertise: "x"},
		"Options.Token": {RPC: "127.0.0.1:0", Join: []string{freeAddress(t)}, Token: "x"}, "Options.Replace": {Replace: 1 << 20},
	} {
		_, err = embedded.Open(t.Context(), t.TempDir(), o)
		require.ErrorContains(t, err, option)
		require.NotContains(t, err.Error(), "--")
	}
	small := embedded.Options{Configure: func(c *config.Config) { c.MaxTxnBytes = 1 << 20 }}
	_, err = connect(t, open(t, "", small)).Exec(t.Context(), "CREATE TABLE t (v text); INSERT INTO t SELECT md5(g::text) FROM generate_series(1, 99999) g RETURNING 1")
	var refused *pgconn.PgError
	require.ErrorAs(t, err, &refused)
	require.Contains(t, refused.Hint, "Config.MaxTxnBytes")
}

func TestRegisterer(t *testing.T) {
	registry := prometheus.NewPedanticRegistry()
	registry.MustRegister(collectors.NewGoCollector())
	labelled := func(name string) embedded.Options {
		return embedded.Options{Registerer: prometheus.WrapRegistererWith(prometheus.Labels{"db": name}, registry)}
	}
	sessions := func() map[string]float64 {
		families, err := registry.Gather()
		require.NoError(t, err)
		byDB := map[string]float64{}
		for _, family := range families {
			if family.GetName() == "fasti_pgwire_sessions" {
				for _, m := range family.GetMetric() {
					byDB[m.GetLabel()[0].GetValue()] = m.GetGauge().GetValue()
				}
			}
		}
		return byDB
	}
	a, b := open(t, "", labelled("a")), open(t, "", labelled("b"))
	connect(t, b)
	_, err := embedded.Open(t.Context(), "", labelled("a"))
	require.ErrorContains(t, err, "register metrics")
	require.Equal(t, map[string]float64{"a": 0, "b": 1}, sessions())

	require.NoError(t, a.Close())
	require.Equal(t, map[string]float64{"b": 1}, sessions())
	open(t, "", labelled("a"))
	require.Len(t, sessions(), 2)
}

func freeAddress(t *testing.T) string {
	t.Helper()
	l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	require.NoError(t, err)
	require.NoError(t, l.Close())
	return l.Addr().String()
}

func TestCluster(t *testing.T) {
	gotest.Slow(t)
	t.Parallel()
	dir := t.TempDir()
	first := open(t, dir, embedded.Options{RPC: "127.0.0.1:0", Zone: "a"})
	conn, address := connect(t, first), first.RPC()
	require.Equal(t, address+" a", value(t, conn, "SELECT rpc || ' ' || zone FROM fasti.nodes"))
	run(t, conn, "CREATE TABLE shared AS SELECT 42 AS answer")
	token, err := node.Token(dir)
	require.NoError(t, err)

	joining := embedded.Options{RPC: "127.0.0.1:0", Join: []string{address}, Token: token}
	member := open(t, t.TempDir(), joining)
	joining.Gateway = true
	gateway := open(t, t.TempDir(), joining)
	for _, db := range []*embedded.DB{member, gateway} {
		require.Equal(t, "42", value(t, connect(t, db), "SELECT answer FROM shared"))
	}
	require.Equal(t, "data,meta data,meta gateway", value(t, conn, "SELECT string_agg(roles::text, ' ' ORDER BY node_id) FROM fasti.nodes"))

	// Every node runs the same script at its start. The transactions overlap, and the later ones wait.
	const script = "CREATE SCHEMA IF NOT EXISTS s; CREATE TABLE IF NOT EXISTS s.t (id serial PRIMARY KEY); CREATE TABLE IF NOT EXISTS u AS SELECT 1 AS one"
	run(t, conn, "BEGIN; "+script)
	var scripts errgroup.Group
	for _, db := range []*embedded.DB{member, gateway} {
		other := connect(t, db)
		pid := other.PgConn().PID()
		scripts.Go(func() error { _, err := other.Exec(t.Context(), script); return err })
		require.Eventually(t, func() bool { return value(t, conn, fmt.Sprintf("pg_blocking_pids(%d)", pid)) != "{}" }, patience, 10*time.Millisecond)
	}
	run(t, conn, "COMMIT")
	require.NoError(t, scripts.Wait())

	require.Eventually(t, func() bool {
		leader, err := embedded.Leader(t.Context(), conn, "u", nil)
		return err == nil && strconv.Itoa(leader) == value(t, conn, "SELECT min(leader) FROM fasti.shards WHERE table_name = 'u'")
	}, patience, 10*time.Millisecond)

	// A drained program is not ready, but still gets into its database.
	require.True(t, member.Ready())
	run(t, connect(t, member), "SELECT fasti.drain_node($1)", member.NodeID())
	require.False(t, member.Ready())
	run(t, connect(t, member), "SELECT fasti.undrain_node($1)", member.NodeID())
	require.Eventually(t, member.Ready, patience, 10*time.Millisecond)

	// A gateway without a directory leaves when it closes, and the next one gets its ID.
	for range 2 {
		visitor := open(t, "", joining)
		require.Equal(t, 4, visitor.NodeID())
		require.Equal(t, "42", value(t, connect(t, visitor), "SELECT answer FROM shared"))
		require.NoError(t, visitor.Close())
		require.False(t, visitor.Ready())
		require.Eventually(t, func() bool { return value(t, conn, "SELECT state FROM fasti.nodes WHERE node_id = 4") == "dead" }, patience, 10*time.Millisecond)
	}

	// This takes the same path as a full disk: the node asks to be stopped.
	run(t, conn, "SELECT fasti.decommission_node(3)")
	awaitDone(t, gateway)
	require.ErrorIs(t, gateway.Err(), node.ErrLeftCluster)
}

// TestDefaultServeMux checks who has registered handlers on http.DefaultServeMux. The manual lists
// those of our dependencies, so it must change when this list does.
func TestDefaultServeMux(t *testing.T) {
	open(t, "", embedded.Options{Configure: func(c *config.Config) { c.HTTP = "127.0.0.1:0" }})
	registrants := map[string]string{}
	findPatterns(reflect.ValueOf(http.DefaultServeMux), registrants)
	want := map[string]string{
		"GET /debug/pprof/": "net/http/pprof/", "GET /debug/pprof/cmdline": "net/http/pprof/", "GET /debug/pprof/profile": "net/http/pprof/",
		"GET /debug/pprof/symbol": "net/http/pprof/", "GET /debug/pprof/trace": "net/http/pprof/",
		"GET /debug/vars": "expvar/", "/debug/requests": "/trace/trace.go", "/debug/events": "/trace/trace.go",
	}
	for pattern, file := range registrants {
		require.Contains(t, want, pattern, "registered by %s", file)
		require.Contains(t, file, want[pattern])
	}
	require.Len(t, registrants, len(want))
}

// A node leaves the rates of the profiles as its program has set them, even if it serves /debug/pprof.
func TestProfileRatesStay(t *testing.T) {
	defer runtime.SetMutexProfileFraction(runtime.SetMutexProfileFraction(7))
	open(t, "", embedded.Options{Configure: func(c *config.Config) { c.HTTP = "127.0.0.1:0" }})
	require.Equal(t, 7, runtime.SetMutexProfileFraction(-1))
	<-time.After(200 * time.Millisecond) // fasti start would sample this wait
	waits, _ := runtime.BlockProfile(nil)
	require.Zero(t, waits)
}

// findPatterns maps each pattern of a ServeMux to the source line that registered it. ServeMux has no
// method for that, so it searches the private routing tree.
func findPatterns(v reflect.Value, found map[string]string) {
	switch kind := v.Kind(); {
	case kind == reflect.Pointer && !v.IsNil():
		findPatterns(v.Elem(), found)
	case kind == reflect.Slice:
		for i := range v.Len() {
			findPatterns(v.Index(i), found)
		}
	case kind == reflect.Map:
		for _, element := range v.Seq2() {
			findPatterns(element, found)
		}
	case kind == reflect.Struct && v.Type().String() == "http.pattern":
		found[v.FieldByName("str").String()] = v.FieldByName("loc").String()
	case kind == reflect.Struct && strings.HasPrefix(v.Type().String(), "http."):
		for _, field := range v.Fields() {
			findPatterns(field, found)
		}
	}
}

// TestScheduledBackup lets an embedded node back itself up, although the oldest superuser cannot log in.
func TestScheduledBackup(t *testing.T) {
	gotest.Slow(t)
	place := t.TempDir()
	conn := connect(t, open(t, "", embedded.Options{}))
	run(t, conn, "ALTER ROLE postgres NOLOGIN PASSWORD 'unknown'")
	run(t, conn, "SELECT fasti.schedule_backups($1, '1 day', '1 week')", place)
	var id string
	require.Eventually(t, func() bool {
		return conn.QueryRow(t.Context(), "SELECT coalesce(error, backup_id) FROM fasti.backup_runs").Scan(&id) == nil
	}, patience, 20*time.Millisecond)
	require.FileExists(t, filepath.Join(place, "backups", id+".manifest"))
}
