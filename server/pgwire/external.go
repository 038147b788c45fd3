package pgwire

import (
	"cmp"
	"context"
	"net"
	"net/netip"

	"github.com/dejaq/fasti/sql/sqlerr"
)

// Credentials is a login that has arrived by another protocol.
type Credentials struct {
	User, Password string
	Client         netip.AddrPort
	// Encrypted says that the client has used TLS.
	Encrypted bool
}

// Authenticate checks a login by the rules for SQL clients, and logs it if it fails. provedPassword
// is false if the client is trusted without a password. Opening a session checks the rest, such as
// the role's LOGIN attribute.
func (s *Server) Authenticate(ctx context.Context, c Credentials) (provedPassword bool, err error) {
	guarded := s.opts.Guard && !c.Client.Addr().IsLoopback()
	if guarded && !c.Encrypted {
		err := errPlain()
		s.logRefusal(c.User, c.Client.String(), asError(err).Message)
		return false, err
	}
	if s.opts.BeforeLogin != nil {
		if err := s.opts.BeforeLogin(ctx); err != nil {
			return false, err
		}
	}
	verifier, refusal := s.opts.Account(c.User).Challenge(c.User, guarded, s.opts.DecoyKey)
	if verifier != nil && !s.passwords.Matches(verifier, c.Password) {
		s.logRefusal(c.User, c.Client.String(), cmp.Or(refusal, "wrong password"))
		return false, fatal(sqlerr.InvalidPassword, "password authentication failed for user \"%.63s\"", c.User)
	}
	return verifier != nil, nil
}

// ServeProgram is ServeConn for a connection of the program that embeds the node, which logs in like
// any local client. reword, unless nil, changes the hints that advise raising one of the node's limits.
func (s *Server) ServeProgram(c net.Conn, reword func(string) string) {
	conn := newConn(s, c)
	conn.isInProcess, conn.out.reword = true, reword
	s.conns.Go(conn.serve)
}

// ServeAuthenticated is ServeConn for an in-process connection on which user, whom Authenticate has
// accepted, logs in without a password.
func (s *Server) ServeAuthenticated(c net.Conn, user string) { s.serveInProcess(c, user, false) }

// ServeBackground is ServeAuthenticated for the server's own work; see Startup.IsBackground.
func (s *Server) ServeBackground(c net.Conn, user string) { s.serveInProcess(c, user, true) }

func (s *Server) serveInProcess(c net.Conn, user string, isBackground bool) {
	s.accepting.Lock()
	defer s.accepting.Unlock()
	if s.closing.Load() { // Close may have stopped waiting for connections already
		_ = c.Close()
		return
	}
	conn := newConn(s, c)
	conn.authenticated, conn.isBackground = user, isBackground
	s.conns.Go(conn.serve)
}
