// Package admin is a node's HTTP door: health for supervisors, metrics for
// Prometheus, profiles for developers. It serves no data, but other packages may add routes.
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
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// Server is the HTTP server of a node.
type Server struct {
	http http.Server
	done chan error
}

// WithOptionalTLS returns a listener for Serve that accepts HTTPS in addition to HTTP. It returns
// l itself if config is nil.
func WithOptionalTLS(l net.Listener, config *tls.Config) net.Listener {
	if config == nil {
		return l
	}
	return optionalTLSListener{l, config}
}

// Routes has all routes of a node, for Serve or for another server.
type Routes struct {
	mux    *http.ServeMux
	access Access
}

// NewRoutes returns the routes of this package, and those that routes add. ready says whether the node
// serves, and troubles what is wrong with it.
func NewRoutes(metrics prometheus.Gatherer, ready func() bool, troubles func() []string, access Access, routes ...func(*http.ServeMux)) Routes {
	mux := http.NewServeMux()
	for _, add := range routes {
		add(mux)
	}
	mux.HandleFunc("GET /healthz", func(w http.ResponseWriter, _ *http.Request) {
		lines := troubles()
		if len(lines) == 0 {
			lines = []string{"ok"}
		}
		_, _ = w.Write([]byte(strings.Join(lines, "\n") + "\n"))
	})
	Probe("/readyz", ready)(mux)
	mux.Handle("GET /metrics", access.metrics(metrics))
	mux.Handle("GET /debug/pprof/", access.protect(profiles()))
	return Routes{mux, access}
}

// Handler returns the routes for a server of the caller's own, which then has to limit its connections.
func (r Routes) Handler() http.Handler { return r.access.observe(r.mux) }

// Serve answers on l, which it closes, until Close.
func Serve(l net.Listener, routes Routes) *Server {
	mux, access := routes.mux, routes.access
	s := &Server{
		http: http.Server{Handler: mux, ReadHeaderTimeout: 10 * time.Second, IdleTimeout: 2 * time.Minute, MaxHeaderBytes: maxHeaderBytes},
		done: make(chan error, 1),
	}
	s.http.ConnContext = func(ctx context.Context, c net.Conn) context.Context { return context.WithValue(ctx, connKey{}, c) }
	if limited, ok := l.(*limiter); ok {
		s.http.Handler, s.http.ConnState = limited.protect(mux), limited.track
	}
	s.http.Handler = access.observe(s.http.Handler)
	go func() { s.done <- s.http.Serve(l) }()
	return s
}

// Probe returns a route for Serve that answers 200 while ready returns true, and otherwise 503.
func Probe(path string, ready func() bool) func(*http.ServeMux) {
	return func(mux *http.ServeMux) {
		mux.HandleFunc("GET "+path, func(w http.ResponseWriter, _ *http.Request) {
			if !ready() {
				http.Error(w, "not ready", http.StatusServiceUnavailable)
				return
			}
			_, _ = w.Write([]byte("ok\n"))
		})
	}
}

// Abort closes the listener and all connections, which frees the handlers that wait for a client. Close must follow.
func (s *Server) Abort() { _ = s.http.Close() }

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

// maxHeaderBytes has room for a URL with the thousands of values of a dashboard's variable, because Grafana
// asks for the values of labels with GET.
const maxHeaderBytes = 512 << 10
