package histories

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
)

// This file cancels statements. A cancelled statement must have no effect, so it runs again, and
// PostgreSQL sees only that second attempt.

var (
	isDDL       = regexp.MustCompile(`^(CREATE|ALTER|DROP|TRUNCATE|GRANT|REVOKE|REASSIGN|REFRESH|VACUUM|CALL) `)
	dropsChunks = regexp.MustCompile(`^SELECT drop_chunks\(.* /\* (.*) by (.*) \*/$`)
)

// cancelOdds is how many DDL statements there are for each that is cancelled.
const cancelOdds = 5

// askFasti runs a statement on Fasti. Outside a transaction block it may try to cancel a first attempt.
func (h *history) askFasti(conn *pgconn.PgConn, sql string) outcome {
	sql = strings.TrimSpace(sql)
	var first outcome
	switch drop := dropsChunks.FindStringSubmatch(sql); {
	// As in TimescaleDB, a continuous aggregate is committed before its first refresh.
	case conn.TxStatus() != 'I', strings.Contains(sql, "timescaledb.continuous") && !strings.Contains(sql, "WITH NO DATA"):
		return ask(h.ctx, conn, sql)
	case drop != nil:
		first = h.cancelDrop(conn, sql, drop[1], drop[2])
	case isDDL.MatchString(sql) && h.timing.IntN(cancelOdds) == 0:
		first = askAndCancel(h.ctx, conn, sql, h.randomPause())
	default:
		return ask(h.ctx, conn, sql)
	}
	// An earlier release reports a cancelled drop_chunks with another code.
	if first.code != "57014" && !strings.Contains(first.message, "cancel") {
		return first
	}
	h.cancelled++
	h.script = append(h.script, "-- The next statement was cancelled once.")
	return ask(h.ctx, conn, sql)
}

// randomPause returns a function that waits for up to 16 ms. Short pauses are more likely, because
// most statements are short.
func (h *history) randomPause() func(ended context.Context) {
	pause := time.Duration(h.timing.Int64N(int64(250*time.Microsecond) << h.timing.IntN(7)))
	return func(ended context.Context) {
		select {
		case <-ended.Done():
		case <-time.After(pause):
		}
	}
}

// askAndCancel runs a statement, and cancels it when wait returns. The context of wait ends with the statement.
func askAndCancel(ctx context.Context, conn *pgconn.PgConn, sql string, wait func(ended context.Context)) outcome {
	ended, end := context.WithCancel(ctx)
	sent := make(chan error)
	go func() {
		if wait(ended); ended.Err() != nil {
			sent <- nil
			return
		}
		sent <- conn.CancelRequest(ctx)
	}()
	o := ask(ctx, conn, sql)
	// The server has handled the request when it closes that connection, so the next statement is safe.
	if end(); <-sent != nil {
		return outcome{code: "XX000", message: "the cancel request has failed"}
	}
	return o
}

// cancelDrop cancels a call of drop_chunks, usually as soon as a row is gone. Afterwards each instant must
// have all its rows or none, because they are in one slice.
func (h *history) cancelDrop(conn *pgconn.PgConn, sql, table, timeColumn string) outcome {
	watcher := connect(h.t, h.nodes[0], h.database)
	defer func() { _ = watcher.Close(h.ctx) }()
	count := "SELECT count(*) FROM " + table
	instants := fmt.Sprintf("SELECT %s, count(*) FROM %s GROUP BY 1", timeColumn, table)
	rows, before := ask(h.ctx, watcher, count), ask(h.ctx, watcher, instants)
	wait := h.randomPause()
	if h.timing.IntN(4) > 0 {
		wait = func(ended context.Context) {
			for ended.Err() == nil && slices.Equal(rows.lines, ask(h.ctx, watcher, count).lines) {
				time.Sleep(time.Millisecond)
			}
		}
	}
	o := askAndCancel(h.ctx, conn, sql, wait)
	after := ask(h.ctx, watcher, instants)
	isTorn := func(line string) bool {
		return !strings.HasPrefix(line, "SELECT") && !slices.Contains(before.lines, line)
	}
	if after.internal() || slices.ContainsFunc(after.lines, isTorn) {
		h.failure = fmt.Sprintf("%s\nwas cancelled, and has left a part of a slice: %.300s", sql, after.beyond(before))
	}
	return o
}
