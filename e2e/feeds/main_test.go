package feeds

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
)

func TestMain(m *testing.M) { fastitest.Main(m) }

// client is a connection that ends with its test.
type client struct {
	*pgconn.PgConn
	t      *testing.T
	config *pgconn.Config
}

func connect(t *testing.T, dsn string) client {
	t.Helper()
	config, err := pgconn.ParseConfig(dsn)
	require.NoError(t, err)
	return client{t: t, config: config}.another("timezone", "UTC")
}

// another opens a connection like c, with further pairs of startup parameters and their values.
func (c client) another(parameters ...string) client {
	c.t.Helper()
	c.config = c.config.Copy()
	for i := 0; i < len(parameters); i += 2 {
		switch name, value := parameters[i], parameters[i+1]; name {
		case "user":
			c.config.User = value
		case "database":
			c.config.Database = value
		default:
			c.config.RuntimeParams[name] = value
		}
	}
	var err error
	c.PgConn, err = pgconn.ConnectConfig(c.t.Context(), c.config)
	require.NoError(c.t, err)
	c.t.Cleanup(c.close)
	return c
}

func (c client) replication(parameters ...string) client {
	c.t.Helper()
	return c.another(append(parameters, "replication", "database")...)
}

func (c client) close() { _ = c.Close(context.WithoutCancel(c.t.Context())) }

// newDatabase creates a database and connects to it.
func (c client) newDatabase(name string) client {
	c.t.Helper()
	c.run("CREATE DATABASE " + name)
	return c.another("database", name)
}

func cellText(cell []byte) string {
	if cell == nil {
		return "NULL"
	}
	return string(cell)
}

// try returns the rows of the last statement in a text.
func (c client) try(sql string) (rows []string, err error) {
	results, err := c.Exec(c.t.Context(), sql).ReadAll()
	if err != nil || len(results) == 0 {
		return nil, err
	}
	for _, row := range results[len(results)-1].Rows {
		var cells []string
		for _, cell := range row {
			cells = append(cells, cellText(cell))
		}
		rows = append(rows, strings.Join(cells, "|"))
	}
	return rows, nil
}

// run runs each text by itself, and returns the rows of the last one.
func (c client) run(texts ...string) (lines string) {
	c.t.Helper()
	for _, sql := range texts {
		rows, err := c.try(sql)
		require.NoError(c.t, err, sql)
		lines = strings.Join(rows, "\n")
	}
	return lines
}

func (c client) expect(want, sql string) {
	c.t.Helper()
	require.Equal(c.t, want, c.run(sql), sql)
}

// await repeats a query until it has the wanted result.
func (c client) await(want, sql string) {
	c.t.Helper()
	for began := time.Now(); ; fastitest.PollPause(began) {
		got := c.run(sql)
		if got == want {
			return
		}
		require.Less(c.t, time.Since(began), time.Minute, "%s returns %q instead of %q", sql, got, want)
	}
}

func (c client) fails(code, sql string) {
	c.t.Helper()
	_, err := c.try(sql)
	require.ErrorContains(c.t, err, "SQLSTATE "+code, sql)
}

// publishAll creates the publication p of all tables, the table that mark writes to, and a slot.
func (c client) publishAll(slot string) {
	c.t.Helper()
	c.run("CREATE TABLE marks (n int); CREATE PUBLICATION p FOR ALL TABLES")
	c.createSlot(slot)
}

func (c client) createSlot(name string) {
	c.t.Helper()
	c.run("SELECT pg_create_logical_replication_slot('" + name + "', 'pgoutput')")
}

// mark commits a change by which a consumer knows that it has received all earlier ones.
func (c client) mark() {
	c.t.Helper()
	c.run("INSERT INTO public.marks VALUES (0)")
}

func runFasti(t *testing.T, args ...string) {
	t.Helper()
	out, err := fastitest.Run(t, args...)
	require.NoError(t, err, out)
}
