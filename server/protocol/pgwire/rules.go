package pgwire

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net/netip"
	"time"

	"github.com/dejaq/fasti/server/protocol/audit"
	"github.com/dejaq/fasti/server/protocol/auth"
	"github.com/dejaq/fasti/server/protocol/hba"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// This file decides who may log in and how, for this protocol (login.go) and for others (external.go).

// Credentials describes a client that logs in.
type Credentials struct {
	// Password is set only by protocols that send it.
	User, Password, Database string
	// Client is zero for a Unix socket.
	Client netip.AddrPort
	// IsForwarded says that Client is a proxy. Its own client may be anywhere, and so gets no trust for being local.
	IsForwarded bool
	// Encrypted says that the client has used TLS, and Certificates is the chain that it has shown there.
	Encrypted    bool
	Certificates []*x509.Certificate
}

// terms say what a client still has to prove.
type terms struct {
	// method is one of those of package hba.
	method string
	// verifier is nil if the client needs no password. If it is a decoy, whyDecoy has the reason for the log.
	verifier *auth.Verifier
	whyDecoy string
	// hasCertificate says that the client's certificate has been verified.
	hasCertificate bool
}

// refusal is a failed login.
type refusal struct {
	// err is for the client. reason, unless empty, replaces its message in the log.
	err    error
	reason string
	// delay is how long the client waits for the answer.
	delay time.Duration
}

func (r *refusal) Error() string { return r.err.Error() }
func (r *refusal) Unwrap() error { return r.err }

// termsFor applies Options.Rules, or the built-in rules if there are none.
func (s *Server) termsFor(c *Credentials, account auth.Account) (t terms, err error) {
	if s.opts.Rules == nil {
		return s.builtinTerms(c, account)
	}
	rule := s.opts.Rules.Match(hba.Client{
		User: c.User, Database: c.Database, Address: c.Client.Addr(), IsEncrypted: c.Encrypted,
		IsMember: func(role string) bool { return s.opts.IsMember(c.User, role) },
	})
	switch {
	case rule == nil:
		return t, fatal(sqlerr.InvalidAuthorization, "no pg_hba.conf entry for %s", describe(c))
	case rule.Method == hba.Reject:
		e := fatal(sqlerr.InvalidAuthorization, "pg_hba.conf rejects connection for %s", describe(c))
		return t, &refusal{err: e, reason: fmt.Sprintf("%s (line %d)", e.Message, rule.Line)}
	case rule.ClientCert != "":
		if err := s.checkCertificate(c, rule); err != nil {
			return t, err
		}
		t.hasCertificate = true
	}
	if t.method = rule.Method; t.method == hba.Trust && c.IsForwarded && c.Client.Addr().IsLoopback() && !t.hasCertificate {
		t.method = hba.SCRAM
	}
	if t.method == hba.SCRAM {
		t.verifier, t.whyDecoy = account.Challenge(c.User, true, s.opts.DecoyKey)
	}
	return t, nil
}

// builtinTerms asks for the password of a role that has one. A client on another machine needs one, and TLS.
func (s *Server) builtinTerms(c *Credentials, account auth.Account) (t terms, err error) {
	isGuarded := s.opts.Guard && c.Client.IsValid() && !c.Client.Addr().IsLoopback()
	if isGuarded && !c.Encrypted {
		return t, fatal(sqlerr.InvalidAuthorization, "connections from other machines must use TLS").WithHint("Connect with sslmode=require.")
	}
	t.method = hba.Trust
	if t.verifier, t.whyDecoy = account.Challenge(c.User, isGuarded || s.opts.Guard && c.IsForwarded, s.opts.DecoyKey); t.verifier != nil {
		t.method = hba.SCRAM
	}
	return t, nil
}

// describe names a client in PostgreSQL's words.
func describe(c *Credentials) string {
	host, encryption := "[local]", "no encryption"
	if c.Client.IsValid() {
		host = c.Client.Addr().String()
	}
	if c.Encrypted {
		encryption = "SSL encryption"
	}
	return fmt.Sprintf("host \"%s\", user \"%.63s\", database \"%.63s\", %s", host, c.User, c.Database, encryption)
}

func (s *Server) checkCertificate(c *Credentials, rule *hba.Rule) error {
	name, err := s.opts.Authority.Verify(c.Certificates)
	if err != nil {
		return &refusal{err: fatal(sqlerr.InvalidAuthorization, "connection requires a valid client certificate"), reason: err.Error()}
	}
	if rule.ClientCert == hba.VerifyCA || name == c.User && name != "" {
		return nil
	}
	e := errPassword(c.User)
	switch rule.Method {
	case hba.Cert:
		e = fatal(sqlerr.InvalidAuthorization, "certificate authentication failed for user \"%.63s\"", c.User)
	case hba.Trust:
		e = fatal(sqlerr.InvalidAuthorization, "\"trust\" authentication failed for user \"%.63s\"", c.User)
	}
	return &refusal{err: e, reason: fmt.Sprintf("the certificate is for %q", name)}
}

// checkPassword has the throttle decide whether a client may try a password, and learn the result.
// An error of check ends the attempt without a result.
func checkPassword(throttle *auth.Throttle, c *Credentials, t terms, check func() (isCorrect bool, err error)) error {
	if !throttle.Admits(c.Client.Addr(), c.User) {
		return errThrottled()
	}
	isCorrect, err := check()
	if err != nil {
		return &refusal{err: err, reason: t.whyDecoy}
	}
	switch delay, isAdmitted := throttle.Record(c.Client.Addr(), c.User, isCorrect); {
	case !isAdmitted:
		return errThrottled()
	case !isCorrect:
		return &refusal{err: errPassword(c.User), reason: t.whyDecoy, delay: delay}
	}
	return nil
}

// report logs a failed login, and returns when the client may be told. It does not log a client that hangs
// up when it is asked for a password, because psql does so before it prompts for one.
func (s *Server) report(ctx context.Context, who audit.Actor, err error) {
	r, ok := errors.AsType[*refusal](err)
	if !ok {
		r = &refusal{}
	}
	if e, ok := errors.AsType[*sqlerr.Error](err); ok {
		s.opts.Audit.LoginFailed(who, e, cmp.Or(r.reason, e.Message))
	} else if r.reason != "" {
		s.opts.Audit.LoginFailed(who, errPassword(who.User), r.reason)
	}
	if r.delay > 0 {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		defer context.AfterFunc(s.takingClients, cancel)()
		s.opts.Throttle.Wait(ctx, r.delay)
	}
}

func errPassword(user string) *sqlerr.Error {
	return fatal(sqlerr.InvalidPassword, "password authentication failed for user \"%.63s\"", user)
}

// errThrottled is not an error of authentication, because the password may be right. Senders then keep their data.
func errThrottled() error {
	return fatal(sqlerr.TooManyConnections, "too many failed logins from this address").WithHint("Try again in a few seconds.")
}
