package ingest

import (
	"cmp"
	"context"
	"net/http"
	"net/url"
	"strings"

	"github.com/dejaq/fasti/server/http/admin"
	"github.com/dejaq/fasti/server/prom/store"
	"github.com/dejaq/fasti/server/protocol/pgwire"
)

// isFromBrowser reports whether a web page has caused a request. Any page may POST to a loopback
// port, where roles without a password are trusted. Browsers add these headers to such a request,
// and the page cannot remove them.
func isFromBrowser(r *http.Request) bool {
	return len(r.Header.Values("Origin")) > 0 || len(r.Header.Values("Sec-Fetch-Site")) > 0
}

// authenticate logs a request in to a database.
func (h *Handler) authenticate(ctx context.Context, db Database, r *http.Request, database string) (attempt, error) {
	user, password, err := credentials(r)
	if err != nil {
		return attempt{}, err
	}
	client := admin.ClientOf(r)
	c := pgwire.Credentials{
		User: cmp.Or(user, admin.DefaultUser(r)), Password: password, Database: database,
		Client: client, IsForwarded: admin.IsForwarded(r), Encrypted: h.opts.IsEncrypted(r), Certificates: admin.CertificatesOf(r),
	}
	proof, err := db.Authenticate(ctx, c)
	if err != nil {
		return attempt{}, err
	}
	// A page can make its own domain resolve to a loopback address (DNS rebinding). Its requests
	// then name that domain as their host.
	if proof == pgwire.NoProof && client.Addr().IsLoopback() && !admin.IsOwnHost(r.Host) {
		return attempt{}, refuse(http.StatusForbidden, "a request without a password must be addressed to localhost or an IP address, not to %.100q", r.Host)
	}
	return attempt{db, store.Login{User: c.User, Database: database, Client: client}, db.View()}, nil
}

// urlParameter is r.URL.Query().Get without decoding the other parameters, which may be a long query.
func urlParameter(r *http.Request, name string) string {
	for pair := range strings.SplitSeq(r.URL.RawQuery, "&") {
		key, value, _ := strings.Cut(pair, "=")
		if key, err := url.QueryUnescape(key); err != nil || key != name || strings.Contains(value, ";") {
			continue
		}
		if value, err := url.QueryUnescape(value); err == nil {
			return value
		}
	}
	return ""
}

func credentials(r *http.Request) (user, password string, err error) {
	if user, password, ok := r.BasicAuth(); ok {
		return user, password, nil
	}
	switch scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " "); strings.ToLower(scheme) {
	case "":
		return urlParameter(r, "u"), urlParameter(r, "p"), nil
	case "token", "bearer":
		user, password, hasPassword := strings.Cut(token, ":")
		// Such a token is probably an InfluxDB secret. As the name of a role it would be logged.
		if !hasPassword && token != "" {
			return "", "", refuse(http.StatusUnauthorized, "the token must have the form user:password")
		}
		return user, password, nil
	}
	return "", "", refuse(http.StatusUnauthorized, "use basic authentication, or a token of the form user:password")
}
