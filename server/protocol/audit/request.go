package audit

import (
	"cmp"
	"context"
	"log/slog"
	"net/http"
	"time"

	"github.com/dejaq/fasti/sql/syntax/redact"
)

// requestKey is the context key of a *request.
type requestKey struct{}

// request collects what the handler of an HTTP request finds out about it.
type request struct {
	http.ResponseWriter
	actor  Actor
	query  string
	status int
}

// WriteHeader implements http.ResponseWriter.
func (r *request) WriteHeader(status int) {
	r.status = status
	r.ResponseWriter.WriteHeader(status)
}

// Unwrap lets http.ResponseController set deadlines.
func (r *request) Unwrap() http.ResponseWriter { return r.ResponseWriter }

// Identify names the role and the database of the HTTP request that ctx belongs to, if there is one.
// Only the goroutine of the request's handler may call it.
func Identify(ctx context.Context, user, database string) {
	if r, ok := ctx.Value(requestKey{}).(*request); ok {
		r.actor.User, r.actor.Database = user, database
	}
}

// SetQuery is like Identify, for the request's query in a language other than SQL.
func SetQuery(ctx context.Context, query string) {
	if r, ok := ctx.Value(requestKey{}).(*request); ok {
		r.query = query
	}
}

// Requests returns a handler that records a request after next has served it, if the policy of its role
// and database logs connections or all statements. Both names are empty for a request without a login.
func (l *Log) Requests(next http.Handler, policyOf func(user, database string) Policy) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		began, served := time.Now(), &request{ResponseWriter: w, actor: Actor{Client: r.RemoteAddr}}
		next.ServeHTTP(served, r.WithContext(context.WithValue(r.Context(), requestKey{}, served)))
		policy := policyOf(served.actor.User, served.actor.Database)
		if !policy.Connections && policy.Statements != All {
			return
		}
		outcome, status := "ok", cmp.Or(served.status, http.StatusOK)
		if status >= http.StatusBadRequest {
			outcome = "error"
		}
		line := slog.NewRecord(time.Now(), slog.LevelInfo, "http request", 0)
		line.AddAttrs(served.actor.attrs()...)
		// The URL's parameters are left out, because InfluxDB's clients send their password there.
		line.AddAttrs(slog.String("outcome", outcome), slog.Int("status", status), milliseconds(time.Since(began)),
			slog.String("method", Shorten(r.Method, maxNameBytes)), slog.String("path", Shorten(r.URL.Path, maxTextBytes)))
		if served.query != "" && policy.Statements == All {
			line.AddAttrs(slog.String("query", redact.Text(served.query)))
		}
		write(l.handler, &line)
	})
}
