package pgwire

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"slices"

	"github.com/jackc/pgproto3/v2"

	"github.com/dejaq/fasti/server/audit"
	"github.com/dejaq/fasti/server/auth"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// saslMax is PostgreSQL's PG_MAX_SASL_MESSAGE_LENGTH.
const saslMax = 1024

// login authenticates the client, takes a connection slot and opens the session. It logs why a
// login failed, which the client is not always told.
func (c *conn) login(startup *Startup) error {
	refusal, err := c.admit(startup)
	c.logRefusal(startup, err, refusal)
	return err
}

// logRefusal logs a failed login. A client that hangs up when it is asked for a password is not logged
// without a reason, because psql does so before it prompts for one.
func (c *conn) logRefusal(startup *Startup, err error, reason string) {
	if e, ok := errors.AsType[*sqlerr.Error](err); ok {
		reason = cmp.Or(reason, e.Message)
	} else {
		err = sqlerr.New(sqlerr.InvalidAuthorization, "the client has left")
	}
	if reason != "" {
		c.server.opts.Audit.LoginFailed(audit.Actor{User: startup.User, Database: startup.Database, Client: c.origin()}, err, reason)
	}
}

// origin returns Startup.Origin.
func (c *conn) origin() string {
	switch {
	case c.client.IsValid():
		return c.client.String()
	case c.isBackground:
		return audit.Background
	case c.isInProcess:
		return audit.InProcess
	}
	return audit.UnixSocket
}

// admit does the work of login. refusal is set if the client was given a decoy to prove.
func (c *conn) admit(startup *Startup) (refusal string, err error) {
	s := c.server
	guarded := c.guarded()
	if guarded && c.tls == nil {
		return "", errPlain()
	}
	if s.opts.BeforeLogin != nil {
		if err := s.opts.BeforeLogin(s.ctx); err != nil {
			return "", err
		}
	}
	startup.Database = s.opts.ResolveDatabase(startup.Database, startup.User)
	account := s.opts.Account(startup.User)
	verifier, refusal := account.Challenge(startup.User, guarded, s.opts.DecoyKey)
	switch {
	case startup.User == c.authenticated:
	case verifier == nil:
		startup.Method = "trust"
	default:
		startup.Method = "scram-sha-256"
		if err := c.authenticate(startup.User, verifier); err != nil {
			return refusal, err
		}
	}
	// The slot is taken after the proof, so that clients without a password cannot use them up.
	if err := s.takeSlot(account.Superuser); err != nil {
		return "", err
	}
	c.out.message(&pgproto3.AuthenticationOk{})
	startup.IsInProcess = c.isInProcess
	startup.IsBackground = c.isBackground && startup.User == c.authenticated
	if c.handler, err = s.open(s.ctx, *startup, c.out.status); err != nil {
		s.sessions.Add(-1)
		e := asError(err)
		e.Severity = "FATAL"
		return "", e
	}
	c.out.encoding = c.handler.Encoding
	if text := s.opts.LoginWarning; text != "" {
		c.out.notice(&sqlerr.Error{Severity: "WARNING", Code: sqlerr.Warning, Message: text})
	}
	return "", nil
}

// authenticate runs the SCRAM exchange in which the client proves its password.
func (c *conn) authenticate(user string, verifier *auth.Verifier) error {
	offered := c.binding.Mechanisms()
	c.out.message(&pgproto3.AuthenticationSASL{AuthMechanisms: offered})
	body, err := c.sasl()
	if err != nil {
		return err
	}
	mechanism, first, err := saslInitial(body, offered)
	if err != nil {
		return err
	}
	proof, err := verifier.Begin(mechanism, c.binding)
	if err != nil {
		return err
	}
	reply, _, err := proof.Step(string(first))
	if err != nil {
		return saslError(err, user)
	}
	c.out.message(&pgproto3.AuthenticationSASLContinue{Data: []byte(reply)})
	if body, err = c.sasl(); err != nil {
		return err
	}
	reply, proved, err := proof.Step(string(body))
	if err != nil || !proved {
		return saslError(err, user)
	}
	c.out.message(&pgproto3.AuthenticationSASLFinal{Data: []byte(reply)})
	return nil
}

// sasl sends what is due and returns the body of the client's next message.
func (c *conn) sasl() ([]byte, error) {
	if err := c.out.flush(); err != nil {
		return nil, err
	}
	typ, body, err := c.frames.advance()
	switch {
	case err != nil:
		return nil, errors.Join(errSilent, err) // a client that has no password just leaves
	case typ != 'p':
		return nil, fatal(sqlerr.ProtocolViolation, "expected SASL response, got message type %d", typ)
	case len(body) > saslMax:
		return nil, fatal(sqlerr.ProtocolViolation, "invalid message length")
	}
	return body, nil
}

// saslInitial decodes a SASLInitialResponse: the mechanism's name, a length, and that many bytes.
func saslInitial(body []byte, offered []string) (mechanism string, data []byte, err error) {
	i := bytes.IndexByte(body, 0)
	if i < 0 || len(body) < i+5 {
		return "", nil, fatal(sqlerr.ProtocolViolation, "invalid message format")
	}
	if mechanism = string(body[:i]); !slices.Contains(offered, mechanism) {
		return "", nil, fatal(sqlerr.ProtocolViolation, "client selected an invalid SASL authentication mechanism")
	}
	data = body[i+5:]
	if int64(int32(binary.BigEndian.Uint32(body[i+1:]))) != int64(len(data)) {
		return "", nil, fatal(sqlerr.ProtocolViolation, "invalid message format")
	}
	return mechanism, data, nil
}

func saslError(err error, user string) error {
	switch {
	case err == nil, errors.Is(err, auth.ErrFailed):
		return errPassword(user)
	case errors.Is(err, auth.ErrChannelBinding):
		return fatal(sqlerr.InvalidAuthorization, "SCRAM channel binding check failed")
	}
	return fatal(sqlerr.ProtocolViolation, "malformed SCRAM message")
}

func errPassword(user string) *sqlerr.Error {
	return fatal(sqlerr.InvalidPassword, "password authentication failed for user \"%.63s\"", user)
}
