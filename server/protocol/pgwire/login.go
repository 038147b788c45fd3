package pgwire

import (
	"bytes"
	"encoding/binary"
	"errors"
	"slices"

	"github.com/jackc/pgproto3/v2"

	"github.com/dejaq/fasti/server/protocol/audit"
	"github.com/dejaq/fasti/server/protocol/auth"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// saslMax is PostgreSQL's PG_MAX_SASL_MESSAGE_LENGTH.
const saslMax = 1024

// login authenticates the client, takes a connection slot and opens the session.
func (c *conn) login(startup *Startup) error {
	s := c.server
	if s.opts.BeforeLogin != nil {
		if err := s.opts.BeforeLogin(s.ctx); err != nil {
			return err
		}
	}
	// The rules must see the database that the session will really use. For a client that has authenticated
	// elsewhere, they have seen it already.
	if c.authenticated == "" || c.isBackground {
		startup.Database = s.opts.ResolveDatabase(startup.Database)
	}
	account := s.opts.Account(startup.User)
	var err error
	if startup.User != c.authenticated {
		if startup.Method, err = c.authenticate(startup, account); err != nil {
			return err
		}
	}
	// The slot is taken after the proof, so that clients without a password cannot use them up.
	if err := s.takeSlot(account.Superuser); err != nil {
		return err
	}
	c.out.message(&pgproto3.AuthenticationOk{})
	if c.tls != nil {
		startup.Encryption = auth.DescribeEncryption(new(c.tls.ConnectionState()), s.opts.Authority)
	}
	startup.IsInProcess = c.isInProcess
	startup.IsBackground = c.isBackground && startup.User == c.authenticated
	if c.handler, err = s.open(s.ctx, *startup, c.out.status); err != nil {
		s.sessions.Add(-1)
		e := asError(err)
		e.Severity = "FATAL"
		return e
	}
	c.out.encoding = c.handler.Encoding
	return nil
}

// reportRefusal is Server.report for this connection.
func (c *conn) reportRefusal(startup *Startup, err error) {
	c.server.report(c.server.ctx, audit.Actor{User: startup.User, Database: startup.Database, Client: c.origin()}, err)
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

// authenticate has the client prove what the rules ask for, and returns Startup.Method.
func (c *conn) authenticate(startup *Startup, account auth.Account) (method string, err error) {
	s := c.server
	client := &Credentials{User: startup.User, Database: startup.Database, Client: c.client, Encrypted: c.tls != nil}
	if c.tls != nil {
		client.Certificates = c.tls.ConnectionState().PeerCertificates
	}
	termsFor, throttle := s.termsFor, s.opts.Throttle
	if c.isInProcess { // neither a file nor other clients may lock a program out of its own database
		termsFor, throttle = s.builtinTerms, auth.NewThrottle(0)
	}
	t, err := termsFor(client, account)
	if err != nil || t.verifier == nil {
		return t.method, err
	}
	var final string
	err = checkPassword(throttle, client, t, func() (isCorrect bool, err error) {
		final, isCorrect, err = c.exchangeProof(t.verifier)
		return isCorrect, err
	})
	if err == nil {
		c.out.message(&pgproto3.AuthenticationSASLFinal{Data: []byte(final)})
	}
	return t.method, err
}

// exchangeProof runs SCRAM up to the server's final message, which it returns without sending it.
func (c *conn) exchangeProof(verifier *auth.Verifier) (final string, isCorrect bool, err error) {
	offered := c.binding.Mechanisms()
	c.out.message(&pgproto3.AuthenticationSASL{AuthMechanisms: offered})
	body, err := c.sasl()
	if err != nil {
		return "", false, err
	}
	mechanism, first, err := saslInitial(body, offered)
	if err != nil {
		return "", false, err
	}
	proof, err := verifier.Begin(mechanism, c.binding)
	if err != nil {
		return "", false, err
	}
	reply, _, err := proof.Step(string(first))
	if err != nil {
		return "", false, saslError(err)
	}
	c.out.message(&pgproto3.AuthenticationSASLContinue{Data: []byte(reply)})
	if body, err = c.sasl(); err != nil {
		return "", false, err
	}
	final, isCorrect, err = proof.Step(string(body))
	return final, isCorrect, saslError(err)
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

// saslError returns the error for a step of SCRAM. A wrong password is none.
func saslError(err error) error {
	switch {
	case err == nil, errors.Is(err, auth.ErrFailed):
		return nil
	case errors.Is(err, auth.ErrChannelBinding):
		return fatal(sqlerr.InvalidAuthorization, "SCRAM channel binding check failed")
	}
	return fatal(sqlerr.ProtocolViolation, "malformed SCRAM message")
}
