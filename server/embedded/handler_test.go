package embedded_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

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

// Close does not wait for an upload, whose sender is then asked to repeat it.
func TestCloseDuringUpload(t *testing.T) {
	db := open(t, "", embedded.Options{})
	body, upload := io.Pipe()
	r, w, served := httptest.NewRequestWithContext(t.Context(), http.MethodPost, "http://localhost/write", body), httptest.NewRecorder(), make(chan struct{})
	r.RemoteAddr = "127.0.0.1:1"
	go func() {
		defer close(served)
		db.Handler().ServeHTTP(w, r)
	}()
	_, err := io.WriteString(upload, "cpu v=1") // returns once the handler has read it
	require.NoError(t, err)
	began := time.Now()
	require.NoError(t, db.Close())
	require.Less(t, time.Since(began), 9*time.Second)
	require.NoError(t, upload.Close())
	<-served
	require.Equal(t, http.StatusServiceUnavailable, w.Code)
}
