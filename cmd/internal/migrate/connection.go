package migrate

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"golang.org/x/sync/errgroup"

	"github.com/dejaq/fasti/sql/sqlerr"
)

// commonSettings make both servers print a value as the same text, which the checksums rely on.
// With row_security off, a policy that would hide rows causes an error.
const commonSettings = `SET client_encoding = 'UTF8'; SET DateStyle = 'ISO, MDY'; SET IntervalStyle = 'postgres'; SET TimeZone = 'UTC';
SET extra_float_digits = 3; SET bytea_output = 'hex'; SET standard_conforming_strings = on; SET row_security = off;
SET statement_timeout = 0; SET idle_in_transaction_session_timeout = 0; SELECT pg_catalog.set_config('search_path', '', false);`

// sourceSettings also make a scan return its rows in the same order each time. With one of
// TimescaleDB's settings off, a scan would silently leave out compressed or tiered rows.
// The check of the connection releases our locks soon after the command is killed.
const sourceSettings = commonSettings + `SET default_transaction_read_only = on; SET lock_timeout = '1min';
SET synchronize_seqscans = off; SET max_parallel_workers_per_gather = 0; SET jit = off;
SELECT set_config(name, '0', false) FROM pg_settings WHERE name = 'idle_session_timeout';
SELECT set_config(name, '200', false) FROM pg_settings WHERE name = 'client_connection_check_interval' AND version() ~ 'linux';
SELECT set_config(name, 'on', false) FROM pg_settings
WHERE name ~ '^timescaledb\.enable_(optimizations|transparent_decompression|columnarscan|tiered_reads)$' AND setting = 'off'`

// targetSettings keep public in the path for the bodies of the functions that constraints call, and
// plan.searchPath adds the source's schemas.
// Our own statements therefore name pg_catalog, or they could call a function that came from the source.
const targetSettings = commonSettings + `SET check_function_bodies = off; SET idle_session_timeout = 0; SET lock_timeout = 0;
SET default_transaction_read_only = off; SET default_transaction_isolation = 'read committed'; SET search_path = public;
SET fasti.late_rows = 'discard'; SET fasti.erase_history = on`

// applicationName gets a random suffix on the source, by which a command knows its own sessions.
const applicationName = "fasti migrate"

type connection struct{ *pgconn.PgConn }

func connect(ctx context.Context, config *pgconn.Config, settings string) (connection, error) {
	config = config.Copy()
	if !strings.HasPrefix(config.RuntimeParams["application_name"], applicationName) {
		config.RuntimeParams["application_name"] = applicationName
	}
	config.ConnectTimeout = cmp.Or(config.ConnectTimeout, 30*time.Second)
	conn, err := pgconn.ConnectConfig(ctx, config)
	if err != nil {
		return connection{}, err
	}
	c := connection{conn}
	// This comes first and by itself, so that a short timeout cannot end the other settings.
	// PostgreSQL has the parameter only from version 17 on.
	if err := c.exec(ctx, "SET transaction_timeout = 0"); err != nil && !hasState(err, sqlerr.UndefinedObject) {
		return c, err
	}
	return c, c.exec(ctx, settings)
}

func (c connection) close(ctx context.Context) {
	if c.PgConn != nil {
		_ = c.Close(ctx) // the server rolls back either way
	}
}

// exec runs statements. Outside a transaction block, they commit together.
func (c connection) exec(ctx context.Context, sql string) error { return c.Exec(ctx, sql).Close() }

// attempt runs statements in an open transaction, which stays usable if the server refuses them.
func (c connection) attempt(ctx context.Context, sql string) error {
	// The savepoint is sent alone, because a syntax error would reject it together with the statements.
	if err := c.exec(ctx, "SAVEPOINT step"); err != nil {
		return err
	}
	err := c.exec(ctx, sql+"\n;RELEASE step")
	if refusalOf(err) != "" {
		return cmp.Or(c.exec(ctx, "ROLLBACK TO step; RELEASE step"), err)
	}
	return err
}

// query returns rows as text, with "" for NULL.
func (c connection) query(ctx context.Context, sql string) ([][]string, error) {
	var rows [][]string
	result := c.ExecParams(ctx, sql, nil, nil, nil, nil)
	for result.NextRow() {
		var row []string
		for _, v := range result.Values() {
			row = append(row, string(v))
		}
		rows = append(rows, row)
	}
	_, err := result.Close()
	return rows, err
}

// value returns the first value of a result, or "" if it has no rows.
func (c connection) value(ctx context.Context, sql string) (string, error) {
	rows, err := c.query(ctx, sql)
	if len(rows) == 0 {
		return "", err
	}
	return rows[0][0], err
}

// hasState reports whether err is a server's error whose SQLSTATE has one of the prefixes.
func hasState(err error, prefixes ...string) bool {
	if e, ok := errors.AsType[*pgconn.PgError](err); ok {
		for _, prefix := range prefixes {
			if strings.HasPrefix(e.Code, prefix) {
				return true
			}
		}
	}
	return false
}

func literal(s string) string { return "'" + strings.ReplaceAll(s, "'", "''") + "'" }

func identifier(s string) string { return `"` + strings.ReplaceAll(s, `"`, `""`) + `"` }

// A worker has a connection to each server. All source connections share one snapshot.
type worker struct {
	source, target connection
	batch          []byte
}

// inParallel gives each item to one of the workers, and stops at the first error.
func inParallel[T any](ctx context.Context, workers []*worker, items []T, do func(context.Context, *worker, T) error) error {
	group, ctx := errgroup.WithContext(ctx)
	var taken atomic.Int64
	for _, w := range workers {
		group.Go(func() error {
			for n := taken.Add(1); n <= int64(len(items)); n = taken.Add(1) {
				if err := do(ctx, w, items[n-1]); err != nil {
					return err
				}
			}
			return nil
		})
	}
	return group.Wait()
}
