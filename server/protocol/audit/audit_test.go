package audit

import (
	"bytes"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"unicode"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/dejaq/fasti/sql/sqlerr"
)

// TestTextCannotForgeLines puts random text into every field of every line, and counts the lines of
// both formats. Their level is below that of the logger.
func TestTextCannotForgeLines(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		text := strings.Join(rapid.SliceOf(rapid.SampledFrom([]string{"\n", "\r", "\x1b", "\u2028", "\xff", `"`, `\`, " ", "a=b"})).Draw(t, "text"), "")
		var out bytes.Buffer
		options := &slog.HandlerOptions{Level: slog.LevelError}
		for _, h := range []slog.Handler{slog.NewTextHandler(&out, options), slog.NewJSONHandler(&out, options)} {
			log, actor := New(slog.New(h)), Actor{User: text, Database: text, Client: UnixSocket}
			log.LoginFailed(actor, sqlerr.New(sqlerr.InvalidPassword, "%s", text), text)
			s := log.Session(actor, 1)
			s.ActAs(text+"r", text)
			s.Connected("trust")
			s.Statement(&Statement{Text: text, Prepared: text})
			s.RolledBack()
			s.Disconnected(0, nil)
		}
		breaksLine := func(r rune) bool { return unicode.IsControl(r) || r == '\u2028' }
		require.Len(t, strings.FieldsFunc(out.String(), breaksLine), 10)
	})
}

// TestStatementDoesNotAllocate measures the usual line of log_statement.
func TestStatementDoesNotAllocate(t *testing.T) {
	s := New(slog.New(slog.NewTextHandler(io.Discard, nil))).Session(Actor{User: "u"}, 1) //nolint:sloglint // the formatting is what is measured
	// The race detector makes the handler's pool drop some of its buffers.
	require.LessOrEqual(t, testing.AllocsPerRun(100, func() {
		s.ActAs("u", "psql")
		s.Statement(&Statement{Text: "SELECT 1", Rows: 1000})
	}), 1.0)
}

// TestRequests serves one request under each policy, and compares the line.
func TestRequests(t *testing.T) {
	const line = `user=u client=192.0.2.1:1234 database=d outcome=error status=403 duration_ms=\S+ method=GET path=/query`
	for policy, want := range map[Policy]string{{Statements: Mod}: "^$", {Connections: true}: line + "\n$", {Statements: All}: line + " query=up\n$"} {
		var out bytes.Buffer
		serve := func(w http.ResponseWriter, r *http.Request) {
			Identify(r.Context(), "u", "d")
			SetQuery(r.Context(), "up")
			w.WriteHeader(http.StatusForbidden)
		}
		h := New(slog.New(slog.NewTextHandler(&out, nil))).Requests(http.HandlerFunc(serve), func(user, database string) Policy {
			require.Equal(t, "u d", user+" "+database)
			return policy
		})
		h.ServeHTTP(httptest.NewRecorder(), httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/query?p=sesame", nil))
		require.Regexp(t, want, out.String())
	}
}
