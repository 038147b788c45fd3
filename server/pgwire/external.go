package pgwire

import (
	"cmp"
	"context"
	"net"
	"net/netip"

	"github.com/dejaq/fasti/server/audit"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// Credentials is a login that has arrived by another protocol.
type Credentials struct {
	User, Password, Database string
	Client                   netip.AddrPort
	// Encrypted says that the client has used TLS.
	Encrypted bool
}

// Authenticate checks a login by the rules for SQL clients, and logs it if it fails. provedPassword
// is false if the client is trusted without a password. Opening a session checks the rest, such as
// the role's LOGIN attribute.
func (s *Server) Authenticate(ctx context.Context, c Credentials) (provedPassword bool, err error) {
	audit.Identify(ctx, c.User, c.Database)
	guarded := s.opts.Guard && !c.Client.Addr().IsLoopback()
	if guarded && !c.Encrypted {
		return false, s.refuse(c, asError(errPlain()), "")
	}
	if s.opts.BeforeLogin != nil {
		if err := s.opts.BeforeLogin(ctx); err != nil {
			return false, err
		}
	}
	verifier, refusal := s.opts.Account(c.User).Challenge(c.User, guarded, s.opts.DecoyKey)
	if verifier != nil && !s.passwords.Matches(verifier, c.Password) {
		return false, s.refuse(c, errPassword(c.User), cmp.Or(refusal, "wrong password"))
	}
	return verifier != nil, nil
}

// CheckSuperuser reports whether a client on another machine could log in as a superuser with
// this password. It logs a failure.
func (s *Server) CheckSuperuser(ctx context.Context, c Credentials) bool {
	audit.Identify(ctx, c.User, c.Database)
	account := s.opts.Account(c.User)
	verifier, refusal := account.Challenge(c.User, s.opts.Guard, s.opts.DecoyKey)
	switch {
	case verifier != nil && !verifier.Matches(c.Password):
		_ = s.refuse(c, errPassword(c.User), cmp.Or(refusal, "wrong password"))
	case !account.Superuser:
		_ = s.refuse(c, fatal(sqlerr.InsufficientPrivilege, "the role is not a superuser"), "")
	default:
		return true
	}
	return false
}

// refuse logs a failed login and returns its error. reason is empty if the error says all.
func (s *Server) refuse(c Credentials, e *sqlerr.Error, reason string) error {
	s.opts.Audit.LoginFailed(audit.Actor{User: c.User, Database: c.Database, Client: c.Client.String()}, e, cmp.Or(reason, e.Message))
	return e
}

// ServeProgram is ServeConn for a connection of the program that embeds the node, which logs in like
// any local client. reword, unless nil, changes the hints that advise raising one of the node's limits.
func (s *Server) ServeProgram(c net.Conn, reword func(string) string) {
	conn := newConn(s, c)
	conn.isInProcess, conn.out.reword = true, reword
	s.conns.Go(conn.serve)
}

// ServeAuthenticated is ServeConn for an in-process connection on which user, whom Authenticate has
// accepted, logs in without a password. The session belongs to the client with the given address.
func (s *Server) ServeAuthenticated(c net.Conn, user string, client netip.AddrPort) {
	s.serveInProcess(c, user, client, false)
}

// ServeBackground is ServeAuthenticated for the server's own work; see Startup.IsBackground.
func (s *Server) ServeBackground(c net.Conn, user string) {
	s.serveInProcess(c, user, netip.AddrPort{}, true)
}

func (s *Server) serveInProcess(c net.Conn, user string, client netip.AddrPort, isBackground bool) {
	s.accepting.Lock()
	defer s.accepting.Unlock()
	if s.closing.Load() { // Close may have stopped waiting for connections already
		_ = c.Close()
		return
	}
	conn := newConn(s, c)
	conn.authenticated, conn.client, conn.isBackground = user, client, isBackground
	s.conns.Go(conn.serve)
}
