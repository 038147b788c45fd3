package node

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"log/slog"
	"net/http"

	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/server/http/admin"
	"github.com/dejaq/fasti/server/protocol/auth"
	"github.com/dejaq/fasti/server/protocol/hba"
	"github.com/dejaq/fasti/server/protocol/pgwire"
)

// maxDelayedLogins bounds the failed logins that wait for their answers.
const maxDelayedLogins = 64

// access decides who may connect. It outlives the coordinators.
type access struct {
	rules     *hba.File       // nil for the built-in rules
	authority *auth.Authority // nil without --tls-client-ca
	throttle  *auth.Throttle
	// serverFiles describes --tls-cert, and authorityFile --tls-client-ca.
	serverFiles, authorityFile renewalState
}

// openAccess reads the rules and the clients' authority. n.tls must have been set.
func (n *Node) openAccess() (err error) {
	c := &n.opts.Config
	// Delayed logins get a quarter of the sockets that sessions cannot use, and of those of the HTTP port.
	n.access.throttle = auth.NewThrottle(min(maxDelayedLogins, (n.files.SQLSockets-n.files.Sessions)/4, n.maxHTTPConnections()/4))
	if c.TLSClientCA != "" {
		if n.access.authority, err = auth.OpenAuthority(c.TLSClientCA); err != nil {
			return fmt.Errorf("--tls-client-ca: %w", err)
		}
		n.watchRenewals("--tls-client-ca", n.access.authority, &n.access.authorityFile)
		if c.HBAFile == "" {
			n.log.Warn("--tls-client-ca has no effect without a rule in --hba-file that asks for a certificate")
		} else {
			n.tls.ClientAuth = tls.RequestClientCert // the authority verifies it if a rule says so
		}
	}
	if c.HBAFile == "" {
		return nil
	}
	rules, err := hba.Open(hba.Options{
		Path: c.HBAFile, HasTLS: n.tls != nil, HasAuthority: c.TLSClientCA != "", HasSocket: c.Socket != "",
		Logger: n.log.With(slog.String("component", "hba")),
	})
	if err != nil {
		return err
	}
	n.access.rules = rules
	n.startJobs(&n.closers, vital("connection_rules", hba.PollEvery, func(context.Context) { rules.Poll() }))
	return nil
}

// Reload reads the file of Config.HBAFile at once, if there is one. If that is invalid, the node logs the
// error and keeps its rules. It notices a changed file by itself too, within about a second.
func (n *Node) Reload() error {
	if n.access.rules == nil {
		return nil
	}
	return n.access.rules.Reload()
}

// httpAccess returns how the HTTP port protects profiles and logs requests.
func (n *Node) httpAccess() admin.Access {
	return admin.Access{HasLogin: n.hasLogin, ChecksLoopback: n.access.rules != nil, Audit: n.auditRequests}
}

// hasLogin checks a login for profiles or metrics. It refuses everybody while the node has no coordinator.
func (n *Node) hasLogin(r *http.Request, needsSuperuser bool) bool {
	c := n.coordinator.Load()
	user, password, hasLogin := r.BasicAuth()
	return c != nil && (hasLogin || needsSuperuser && n.access.rules != nil) && c.wire.CheckInspector(r.Context(), pgwire.Credentials{
		User: cmp.Or(user, admin.DefaultUser(r)), Password: password, Database: catalog.DefaultDatabase,
		Client: admin.ClientOf(r), IsForwarded: admin.IsForwarded(r), Encrypted: admin.IsEncrypted(r), Certificates: admin.CertificatesOf(r),
	}, needsSuperuser)
}
