package console_test

import (
	"context"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestQuery(t *testing.T) {
	p := start(t)

	r := p.try("", "DROP TABLE IF EXISTS t; CREATE TABLE t (n int, s text); INSERT INTO t VALUES (1, ''), (2, NULL); SELECT * FROM t ORDER BY n")
	require.Empty(t, r.Error)
	require.Len(t, r.Results, 4)
	require.Contains(t, r.Notices[0].Message, "does not exist")
	require.Equal(t, "INSERT 0 2", r.Results[2].Tag)
	require.Equal(t, []struct{ Name, Type string }{{"n", "int4"}, {"s", "text"}}, r.Results[3].Columns)
	require.Equal(t, [][]any{{"1", ""}, {"2", nil}}, r.Results[3].Rows)

	r = p.call("query", object{"sql": "SELECT $1::text, $2::text, $3::text", "params": []any{"'; --<b>é", "", nil}})
	require.Equal(t, [][]any{{"'; --<b>é", "", nil}}, r.Results[0].Rows)

	r = p.try("", "SELECT 'é'; SELECT missing")
	require.Len(t, r.Results, 1)
	require.Equal(t, "42703", r.Error.Code)
	require.Equal(t, 20, r.Error.Position)

	require.Empty(t, p.try("", " -- nothing").Results)
	require.Equal(t, "42601", p.try("", "SELECT 'open").Error.Code)
	require.Contains(t, p.run("", "EXPLAIN (FORMAT JSON) SELECT * FROM t")[0][0], `"Plan"`)
	require.Equal(t, [][]any{{"1,"}}, p.run("", "COPY (SELECT 1, NULL) TO STDOUT (FORMAT csv)"))
	require.Equal(t, "57014", p.try("", "COPY t FROM STDIN").Error.Code)
	require.NotEmpty(t, p.call("query", object{"sql": "COPY t FROM STDIN", "params": []any{"1"}}).Error)

	r = p.try("", "BEGIN; DELETE FROM t")
	require.Equal(t, "idle", r.Transaction)
	require.Contains(t, r.Notices[0].Message, "rolled back")
	require.Equal(t, [][]any{{"2"}}, p.run("", "SELECT count(*) FROM t"))

	// The pages get UTC whatever the role prefers, and the editor gets the role's setting.
	p.run("", "ALTER ROLE fasti SET TimeZone = 'Asia/Tokyo'")
	require.Equal(t, [][]any{{"UTC"}}, p.run("", "SHOW TimeZone"))
	require.Equal(t, [][]any{{"Asia/Tokyo"}}, p.run(p.open(), "SHOW TimeZone"))

	for _, bad := range []any{"text", object{"sql": 1}, object{"sql": "SELECT 1\x00"}, object{"maxRows": -1}, object{"maxRows": 100_001}} {
		require.Equal(t, http.StatusBadRequest, p.call("query", bad).Status, bad)
	}
	require.Equal(t, http.StatusRequestEntityTooLarge, p.try("", strings.Repeat(" ", 1<<20)).Status)
}

func TestTruncation(t *testing.T) {
	p := start(t)
	session := p.open()
	p.run(session, "CREATE TABLE t (n int); BEGIN")
	for _, c := range []struct {
		sql       string
		truncated bool
	}{
		{"SELECT generate_series(1, 3)", false},
		{"SELECT generate_series(1, 4)", true},
		{"/* never ends unless it is stopped */ SELECT * FROM generate_series(1, 1000000000000);", true},
		{"SELECT generate_series(1, 9); SELECT 1", true},
		{"INSERT INTO t SELECT generate_series(1, 10) RETURNING n", true},
		{"WITH w AS (INSERT INTO t SELECT generate_series(1, 10) RETURNING n) SELECT * FROM w", true},
	} {
		r := p.call("query", object{"sql": c.sql, "session": session, "maxRows": 3})
		require.Empty(t, r.Error, c.sql)
		require.Len(t, r.Results[0].Rows, 3, c.sql)
		require.Equal(t, c.truncated, r.Results[0].Truncated, c.sql)
		require.Equal(t, "open", r.Transaction)
	}
	require.Equal(t, [][]any{{"20"}}, p.run(session, "COMMIT; SELECT count(*) FROM t"))

	r := p.try("", "SELECT repeat('x', 3000000) FROM generate_series(1, 4)")
	require.Len(t, r.Results[0].Rows, 2)
	require.True(t, r.Results[0].Truncated)

	r = p.try("", strings.Repeat("SELECT 1;", 1001))
	require.Len(t, r.Results, 1000)
	require.True(t, r.Truncated)

	require.Equal(t, "54000", p.try("", "SELECT s, s, s FROM repeat('x', 12000000) s").Error.Code)
}

func TestSessions(t *testing.T) {
	p := start(t)
	session := p.open()
	p.run(session, "CREATE TABLE t (n int); SET application_name = 'editor'")
	require.Equal(t, "open", p.try(session, "BEGIN; INSERT INTO t VALUES (1)").Transaction)
	require.Equal(t, [][]any{{"1", "editor"}}, p.run(session, "SELECT n, current_setting('application_name') FROM t"))
	require.Empty(t, p.run("", "TABLE t"))
	require.Equal(t, http.StatusGone, p.as("fasti", "").try(session, "COMMIT").Status, "another login")

	// At the limit the longest idle session makes way, unless it is in a transaction.
	oldest := p.open()
	var newest string
	for range 7 {
		newest = p.open()
		p.run(newest, "BEGIN")
	}
	require.Equal(t, http.StatusGone, p.try(oldest, "SELECT 1").Status)
	require.Equal(t, http.StatusTooManyRequests, p.call("open", object{}).Status)
	require.Equal(t, "failed", p.try(newest, "SELECT 1/0").Transaction)

	p.run(newest, "ROLLBACK; SET client_encoding = 'LATIN1'")
	require.Equal(t, [][]any{{"1"}}, p.run(newest, "SELECT length('é')"))

	p.call("close", object{"session": session})
	require.Equal(t, http.StatusGone, p.try(session, "COMMIT").Status)
	p.awaitSessions("0", "application_name = 'editor'")
	require.Empty(t, p.run("", "TABLE t"))

	p.run(newest, "SET application_name = 'victim'")
	p.run("", "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE application_name = 'victim'")
	p.awaitSessions("0", "application_name = 'victim'")
	require.NotEmpty(t, p.try(newest, "SELECT 1").Error)
	require.Equal(t, http.StatusGone, p.try(newest, "SELECT 1").Status)
}

func TestCancel(t *testing.T) {
	p := start(t)
	other := p.as("fasti", "")
	session := p.open()
	const sleeping = "state = 'active' AND query LIKE '%pg_sleep%'"
	sleep := func(ctx context.Context, session string) <-chan reply {
		request := p.request("query", object{"sql": "SELECT pg_sleep(3600)", "session": session, "id": "q"}).WithContext(ctx)
		done := make(chan reply, 1)
		go func() {
			r, _ := send(request) // a failure leaves the reply empty
			done <- r
		}()
		other.awaitSessions("1", sleeping)
		return done
	}

	done := sleep(t.Context(), session)
	require.Equal(t, http.StatusConflict, p.try(session, "SELECT 1").Status)
	other.call("cancel", object{"id": "q"})
	other.awaitSessions("1", sleeping)
	p.call("cancel", object{"id": "q"})
	require.Equal(t, "57014", (<-done).Error.Code)
	p.run(session, "SELECT 1")

	done = sleep(t.Context(), session)
	p.call("close", object{"session": session})
	require.NotEmpty(t, (<-done).Error)
	other.awaitSessions("0", sleeping)

	done = sleep(t.Context(), "")
	p.call("logout", object{})
	require.NotEmpty(t, (<-done).Error)
	other.awaitSessions("0", "application_name = 'fasti console'")

	p = p.as("fasti", "")
	ctx, disconnect := context.WithCancel(t.Context())
	sleep(ctx, "")
	disconnect()
	other.awaitSessions("0", sleeping)
}
