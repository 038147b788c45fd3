package pgwire

import (
	"cmp"
	"context"
	"net"
	"net/netip"

	"github.com/dejaq/fasti/server/protocol/audit"
	"github.com/dejaq/fasti/server/protocol/auth"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// Proof is the strongest evidence that a client of another protocol has given.
type Proof uint8

// The proofs.
const (
	NoProof Proof = iota // the client is trusted
	CertificateProof
	PasswordProof
)

// Authenticate checks a login that has arrived by another protocol, by the rules for SQL clients. It logs a
// failure, and may delay it. Opening a session checks the rest, such as the role's LOGIN attribute.
func (s *Server) Authenticate(ctx context.Context, c Credentials) (Proof, error) {
	audit.Identify(ctx, c.User, c.Database)
	if s.opts.BeforeLogin != nil {
		if err := s.opts.BeforeLogin(ctx); err != nil {
			return NoProof, err
		}
	}
	proof, err := s.prove(&c, s.opts.Account(c.User))
	return proof, s.reportExternal(ctx, &c, err)
}

// Recheck returns an error unless the present rules admit a client on the proof that it has given earlier.
func (s *Server) Recheck(ctx context.Context, c Credentials, proof Proof) error {
	t, err := s.termsFor(&c, s.opts.Account(c.User))
	if err == nil && t.verifier != nil && proof != PasswordProof {
		err = fatal(sqlerr.InvalidAuthorization, "database \"%.63s\" requires a login with a password", c.Database)
	}
	return s.reportExternal(ctx, &c, err)
}

// CheckInspector is Authenticate for a role that wants to inspect the node. It works without a majority of
// the cluster, and the built-in rules do not ask it for TLS.
func (s *Server) CheckInspector(ctx context.Context, c Credentials, needsSuperuser bool) bool {
	audit.Identify(ctx, c.User, c.Database)
	c.Encrypted = c.Encrypted || s.opts.Rules == nil
	account := s.opts.Account(c.User)
	_, err := s.prove(&c, account)
	switch {
	case err != nil:
	case !account.Exists || account.NoLogin:
		err = fatal(sqlerr.InvalidAuthorization, "the role may not log in")
	case needsSuperuser && !account.Superuser:
		err = fatal(sqlerr.InsufficientPrivilege, "the role is not a superuser")
	}
	return s.reportExternal(ctx, &c, err) == nil
}

// prove checks the credentials of a client that has sent its password.
func (s *Server) prove(c *Credentials, account auth.Account) (Proof, error) {
	t, err := s.termsFor(c, account)
	switch {
	case !c.Client.IsValid(): // it would pass for a client of the Unix socket
		return NoProof, fatal(sqlerr.InvalidAuthorization, "the address of the client is unknown")
	case err != nil:
		return NoProof, err
	case t.verifier == nil && t.hasCertificate:
		return CertificateProof, nil
	case t.verifier == nil:
		return NoProof, nil
	case c.Password == "":
		// This is no guess. Many HTTP clients send their password only after they have been refused without it.
		return NoProof, &refusal{err: errPassword(c.User), reason: cmp.Or(t.whyDecoy, "the client has sent no password")}
	}
	if err := checkPassword(s.opts.Throttle, c, t, func() (bool, error) { return s.passwords.Matches(t.verifier, c.Password), nil }); err != nil {
		return NoProof, err
	}
	return PasswordProof, nil
}

// reportExternal is report for the result of a login, which it returns.
func (s *Server) reportExternal(ctx context.Context, c *Credentials, err error) error {
	if err != nil {
		s.report(ctx, audit.Actor{User: c.User, Database: c.Database, Client: c.Client.String()}, err)
	}
	return err
}

// ServeProgram is ServeConn for a connection of the program that embeds the node, which logs in by the
// built-in rules for local clients. reword, unless nil, changes the hints that advise raising one of the node's limits.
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
