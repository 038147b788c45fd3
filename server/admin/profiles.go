package admin

import (
	"io"
	"net/http"
	"net/http/pprof"
	"net/netip"
	"os"
	"strings"

	"github.com/dejaq/fasti/server/config"
)

// Login reports whether user is a superuser who has this password. client is the address that
// the request came from.
type Login func(user, password, client string) bool

// protect lets requests from other machines through to next only with a superuser's login.
func (login Login) protect(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if client, err := netip.ParseAddrPort(r.RemoteAddr); err != nil || !client.Addr().IsLoopback() {
			if user, password, ok := r.BasicAuth(); !ok || !login(user, password, r.RemoteAddr) {
				w.Header().Set("WWW-Authenticate", `Basic realm="fasti", charset="UTF-8"`)
				http.Error(w, "profiles require the login of a superuser", http.StatusUnauthorized)
				return
			}
		}
		next.ServeHTTP(w, r)
	})
}

// profiles serves the routes of net/http/pprof.
func profiles() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("/debug/pprof/", pprof.Index)
	mux.HandleFunc("/debug/pprof/profile", pprof.Profile)
	mux.HandleFunc("/debug/pprof/trace", pprof.Trace)
	mux.HandleFunc("/debug/pprof/symbol", pprof.Symbol)
	// pprof.Cmdline would print the cluster's token.
	mux.HandleFunc("/debug/pprof/cmdline", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("X-Content-Type-Options", "nosniff")
		w.Header().Set("Content-Type", "text/plain; charset=utf-8")
		_, _ = io.WriteString(w, strings.Join(config.RedactArgs(os.Args), "\x00"))
	})
	return mux
}
