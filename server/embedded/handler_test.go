package embedded_test

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/server/embedded"
)

// A program serves the node's routes on its own port, with the logins of the node's port.
func TestHandler(t *testing.T) {
	db := open(t, "", embedded.Options{})
	ask := func(from, method, path, body string) *httptest.ResponseRecorder {
		r := httptest.NewRequestWithContext(t.Context(), method, "http://localhost"+path, strings.NewReader(body))
		r.RemoteAddr = from
		w := httptest.NewRecorder()
		db.Handler().ServeHTTP(w, r)
		return w
	}
	const local, remote, unix = "127.0.0.1:1", "192.0.2.1:1", "@"
	for path, want := range map[string]string{"/": "/console/app.js", "/readyz": "ok", "/healthz": "ok", "/metrics": "fasti_"} {
		w := ask(remote, http.MethodGet, path, "")
		require.Equal(t, http.StatusOK, w.Code, path)
		require.Contains(t, w.Body.String(), want)
	}
	for from, want := range map[string]int{local: http.StatusNoContent, remote: http.StatusUnauthorized, unix: http.StatusUnauthorized} {
		require.Equal(t, want, ask(from, http.MethodPost, "/write", "cpu v=1").Code, from)
	}
	var rows int
	require.NoError(t, connect(t, db).QueryRow(t.Context(), "SELECT count(*) FROM cpu").Scan(&rows))
	require.Equal(t, 1, rows)

	require.NoError(t, db.Close())
	require.Equal(t, http.StatusServiceUnavailable, ask(local, http.MethodGet, "/metrics", "").Code)
}
