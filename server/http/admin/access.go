package admin

import (
	"cmp"
	"net/http"
	"net/netip"
	"slices"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	dto "github.com/prometheus/client_model/go"

	"github.com/dejaq/fasti/server/protocol/auth"
)

// Access says who may read profiles and the names of tables, and how requests are logged.
type Access struct {
	// HasLogin reports whether a request has a valid login. Default: none has.
	HasLogin func(r *http.Request, needsSuperuser bool) bool
	// ChecksLoopback asks clients on this machine for a login too, if they want profiles.
	ChecksLoopback bool
	// Audit, unless nil, wraps the handler of all requests but health checks, which would fill the log.
	Audit func(http.Handler) http.Handler
}

// ClientOf returns the address that a request came from. If that does not parse, the result is the zero
// value, which is not loopback.
func ClientOf(r *http.Request) netip.AddrPort {
	client, _ := netip.ParseAddrPort(r.RemoteAddr)
	return client
}

// IsForwarded reports whether a proxy says that a request is not its own. Any client can send such a header,
// so it may only take trust away.
func IsForwarded(r *http.Request) bool {
	for name := range r.Header {
		if strings.HasPrefix(name, "X-Forwarded-") || slices.Contains(proxyHeaders, name) {
			return true
		}
	}
	return false
}

var proxyHeaders = []string{"Forwarded", "Via", "X-Real-Ip", "True-Client-Ip", "Cf-Connecting-Ip"}

// IsLocal reports whether a request began on this machine.
func IsLocal(r *http.Request) bool { return ClientOf(r).Addr().IsLoopback() && !IsForwarded(r) }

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
		if (a.ChecksLoopback || !IsLocal(r)) && !a.hasLogin(r, true) {
			w.Header().Set("WWW-Authenticate", `Basic realm="fasti", charset="UTF-8"`)
			http.Error(w, "profiles require the login of a superuser", http.StatusUnauthorized)
			return
		}
		next.ServeHTTP(w, r)
	})
}

func (a Access) hasLogin(r *http.Request, needsSuperuser bool) bool {
	return a.HasLogin != nil && a.HasLogin(r, needsSuperuser)
}

// metrics serves all metrics to a local client or after a login. Others get no names of tables.
func (a Access) metrics(all prometheus.Gatherer) http.HandlerFunc {
	// One faulty metric must not hide all others, and with them all alerts.
	options := promhttp.HandlerOpts{ErrorHandling: promhttp.ContinueOnError}
	named, nameless := promhttp.HandlerFor(all, options), promhttp.HandlerFor(withoutTableNames(all), options)
	return func(w http.ResponseWriter, r *http.Request) {
		if IsLocal(r) || a.hasLogin(r, false) {
			named.ServeHTTP(w, r)
		} else {
			nameless.ServeHTTP(w, r)
		}
	}
}

// withoutTableNames reduces each gauge with the label table to its highest value, so that alerts still fire.
func withoutTableNames(all prometheus.Gatherer) prometheus.GathererFunc {
	return func() ([]*dto.MetricFamily, error) {
		families, err := all.Gather()
		for _, f := range families {
			if len(f.Metric) > 0 && slices.ContainsFunc(f.Metric[0].Label, func(l *dto.LabelPair) bool { return l.GetName() == "table" }) {
				highest := slices.MaxFunc(f.Metric, func(a, b *dto.Metric) int { return cmp.Compare(a.GetGauge().GetValue(), b.GetGauge().GetValue()) })
				highest.Label, f.Metric = nil, []*dto.Metric{highest}
			}
		}
		return families, err
	}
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
