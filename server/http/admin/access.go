package admin

import (
	"net/http"
	"net/netip"
	"slices"

	"github.com/dejaq/fasti/server/protocol/auth"
)

// Access says who may read profiles, and how requests are logged.
type Access struct {
	// IsSuperuser reports whether a request has the login of a superuser.
	IsSuperuser func(*http.Request) bool
	// ChecksLoopback asks clients on this machine for that login too.
	ChecksLoopback bool
	// Audit, unless nil, wraps the handler of all requests but health checks, which would fill the log.
	Audit func(http.Handler) http.Handler
}

// ClientOf returns the address that a request came from. If that does not parse, the result is the zero
// value, which is not loopback. Headers such as X-Forwarded-For do not count, because any client can send them.
func ClientOf(r *http.Request) netip.AddrPort {
	client, _ := netip.ParseAddrPort(r.RemoteAddr)
	return client
}

// DefaultUser returns the role of a request that names none: the common name of its certificate, or else fasti.
// The name is not verified, like any other that a client sends.
func DefaultUser(r *http.Request) string {
	if chain := CertificatesOf(r); len(chain) > 0 && auth.CommonName(chain[0]) != "" {
		return auth.CommonName(chain[0])
	}
	return "fasti"
}

// protect lets requests through to next only with a superuser's login, or from loopback.
func (a Access) protect(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if (a.ChecksLoopback || !ClientOf(r).Addr().IsLoopback()) && !a.IsSuperuser(r) {
			w.Header().Set("WWW-Authenticate", `Basic realm="fasti", charset="UTF-8"`)
			http.Error(w, "profiles require the login of a superuser", http.StatusUnauthorized)
			return
		}
		next.ServeHTTP(w, r)
	})
}

func (a Access) observe(next http.Handler) http.Handler {
	if a.Audit == nil {
		return next
	}
	audited := a.Audit(next)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/metrics" && slices.Contains(probePaths(), r.URL.Path) {
			next.ServeHTTP(w, r)
		} else {
			audited.ServeHTTP(w, r)
		}
	})
}
