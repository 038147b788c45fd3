// Package admin is a node's HTTP door: health for supervisors, metrics for
// Prometheus, profiles for developers. It serves no data.
//
//	GET /healthz       200 while the process lives: "ok", or what an operator should look at,
//	                   a line each
//	GET /readyz        200 when the node serves SQL, else 503
//	GET /metrics       Prometheus text format
//	GET /debug/pprof/  Go's profiles
//
// Profiles show the inside of the process and can slow it down, so a client on another machine
// must log in for them as a superuser, with HTTP basic authentication.
package admin

import (
	"context"
	"errors"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
)

// Server is the HTTP server of a node.
type Server struct {
	http http.Server
	done chan error
}

// Serve answers on l, which it closes, until Close. ready says whether the node
// serves, troubles what is wrong with it, and login who may read profiles.
func Serve(l net.Listener, metrics prometheus.Gatherer, ready func() bool, troubles func() []string, login Login) *Server {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /healthz", func(w http.ResponseWriter, _ *http.Request) {
		lines := troubles()
		if len(lines) == 0 {
			lines = []string{"ok"}
		}
		_, _ = w.Write([]byte(strings.Join(lines, "\n") + "\n"))
	})
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, _ *http.Request) {
		if !ready() {
			http.Error(w, "not ready", http.StatusServiceUnavailable)
			return
		}
		_, _ = w.Write([]byte("ok\n"))
	})
	mux.Handle("GET /metrics", promhttp.HandlerFor(metrics, promhttp.HandlerOpts{}))
	mux.Handle("GET /debug/pprof/", login.protect(profiles()))
	s := &Server{
		http: http.Server{Handler: mux, ReadHeaderTimeout: 10 * time.Second, IdleTimeout: 2 * time.Minute, MaxHeaderBytes: 64 << 10},
		done: make(chan error, 1),
	}
	go func() { s.done <- s.http.Serve(l) }()
	return s
}

// Close stops the server, waiting at most until ctx ends for running requests.
func (s *Server) Close(ctx context.Context) error {
	err := s.http.Shutdown(ctx)
	if err != nil {
		err = s.http.Close()
	}
	if served := <-s.done; !errors.Is(served, http.ErrServerClosed) {
		err = errors.Join(err, served)
	}
	return err
}
