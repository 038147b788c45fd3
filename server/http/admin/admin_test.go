package admin

import (
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// TestServe asks each path once, before and after the node is ready.
func TestServe(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	reg := prometheus.NewRegistry()
	count := prometheus.NewCounter(prometheus.CounterOpts{Name: "fasti_test_total"})
	reg.MustRegister(count)
	ready := false
	var troubles []string
	s := Serve(l, NewRoutes(reg, func() bool { return ready }, func() []string { return troubles }, Access{}))

	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	get := func(path string) (int, string) {
		r, err := client.Get("http://" + l.Addr().String() + path)
		require.NoError(t, err)
		defer func() { require.NoError(t, r.Body.Close()) }()
		body, err := io.ReadAll(r.Body)
		require.NoError(t, err)
		return r.StatusCode, string(body)
	}
	code, body := get("/healthz")
	require.Equal(t, 200, code)
	require.Equal(t, "ok\n", body)
	troubles = []string{"the disk is nearly full", "the disk stalls"}
	_, body = get("/healthz")
	require.Equal(t, "the disk is nearly full\nthe disk stalls\n", body)
	code, _ = get("/readyz")
	require.Equal(t, 503, code)
	ready = true
	code, _ = get("/readyz")
	require.Equal(t, 200, code)
	_, body = get("/metrics")
	require.Contains(t, body, "fasti_test_total 0")
	code, _ = get("/debug/pprof/heap")
	require.Equal(t, 200, code, "loopback needs no login")
	code, _ = get("/nothing")
	require.Equal(t, 404, code)
	require.NoError(t, s.Close(t.Context()))
}

// TestProfileLogin calls the handler with requests that claim to come from another machine.
func TestProfileLogin(t *testing.T) {
	handler := Access{HasLogin: func(r *http.Request, _ bool) bool {
		user, password, _ := r.BasicAuth()
		return user == "admin" && password == "right"
	}}.protect(profiles())
	for _, path := range []string{"", "cmdline", "symbol", "goroutine"} {
		for password, want := range map[string]int{"": 401, "wrong": 401, "right": 200} {
			r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/debug/pprof/"+path, nil)
			if password != "" {
				r.SetBasicAuth("admin", password)
			}
			w := httptest.NewRecorder()
			handler.ServeHTTP(w, r)
			require.Equal(t, want, w.Code, "%q with password %q", path, password)
		}
	}
}
