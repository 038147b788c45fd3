package pgwire

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"runtime/debug"
	"strings"
	"sync/atomic"
	"time"

	"github.com/jackc/pgproto3/v2"

	"github.com/dejaq/fasti/kv/base/admission"
	"github.com/dejaq/fasti/server/protocol/auth"
	"github.com/dejaq/fasti/server/protocol/socket"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// conn is one client connection. It belongs to its goroutine; only interrupt,
// drain, signal, terminate and wake may be called from others.
type conn struct {
	server  *Server
	net     net.Conn
	tls     *tls.Conn    // over net, nil for a plain connection; its deadlines are those of net
	binding auth.Binding // of the certificate that tls has shown
	frames  frames
	out     out
	handler Handler
	writer  Writer
	task    *admission.Task

	// These are the memory of the current message, of the unnamed portal's parameters, and of a line of COPY.
	message, portal, line charge

	pid, secret uint32
	// client is the address of the client, or zero if it has none. The client of a connection with
	// authenticated set is not the other end of net.
	client netip.AddrPort
	// endCause is the result of Startup.EndCause.
	endCause error
	// authenticated, unless empty, is a role that needs no password on this connection.
	authenticated string
	// isBackground becomes Startup.IsBackground if that role logs in.
	isBackground bool
	isInProcess  bool

	running   running
	draining  atomic.Bool
	ended     atomic.Bool // by signal: nothing is waited for any more
	idle      atomic.Bool // waiting for a message after ReadyForQuery
	streaming atomic.Bool // in CopyBoth
	// endReason, if set, replaces the error of a shutdown.
	endReason atomic.Pointer[sqlerr.Error]

	repetition repetition
	wakeup     wakeup
	// listening is set while notifications may be sent: the session listens on a channel, and the
	// last ReadyForQuery was outside a transaction.
	listening bool

	// skipping drops messages up to Sync after an error in the extended
	// protocol.
	skipping bool
	// unsynced says that a message of the extended protocol has come since the last
	// ReadyForQuery, so the client does not know the outcome of its statement yet.
	unsynced bool
	// failed says that a message since the last Sync or Query has failed.
	failed bool
	// owed: the client waits for what is in out.
	owed bool
	// patience is how long the client may be silent before its next message, 0 for ever,
	// and impatient what ends the connection then.
	patience  time.Duration
	impatient error
	// exit is the error that ends the connection because of exit_on_error.
	exit *sqlerr.Error
}

func newConn(s *Server, n net.Conn) *conn {
	c := &conn{server: s, net: n, client: end(n.RemoteAddr()), endCause: errPanicked}
	c.frames.r, c.frames.reserve = n, refuseLarge
	c.out.w, c.task = n, s.opts.Admission.NewTask()
	c.out.task, c.frames.task = c.task, c.task
	c.writer.c = c
	return c
}

// errPanicked is the cause of a session's end until another one is known.
var errPanicked = errors.New("the connection has panicked")

// serve runs the connection to its end. A panic ends this connection alone.
func (c *conn) serve() {
	defer func() { _ = c.net.Close() }()
	defer c.endTLS()
	defer c.task.StepAside()
	defer func() {
		if p := recover(); p != nil {
			c.server.opts.Logger.Error("connection panicked", slog.Any("panic", p), slog.String("stack", string(debug.Stack())))
			c.out.error(fatal(sqlerr.InternalError, "internal error: %v", p))
			_ = c.out.flush()
		}
	}()
	if err := c.begin(); err != nil {
		c.end(err)
		return
	}
	defer c.server.registry.remove(c)
	defer c.server.sessions.Add(-1)
	defer c.releaseMemory()
	defer c.handler.Close()
	defer c.running.close()
	c.frames.reserve = c.reserve
	err := c.loop()
	if reason := c.endReason.Load(); reason != nil && sqlerr.Code(err) == sqlerr.AdminShutdown {
		err = reason
	}
	if c.endCause = err; err != nil && !errors.As(err, new(*sqlerr.Error)) {
		c.endCause = sqlerr.New(sqlerr.ConnectionFailure, "connection to client lost")
	}
	c.end(err)
}

// begin does everything up to the first ReadyForQuery.
func (c *conn) begin() error {
	s := c.server
	if err := c.net.SetDeadline(time.Now().Add(s.opts.AuthenticationTimeout)); err != nil {
		return err
	}
	if err := s.registry.add(c); err != nil {
		return err
	}
	started := false
	defer func() {
		if !started {
			s.registry.remove(c)
		}
	}()
	startup, err := c.startup()
	if err != nil {
		if startup.User != "" {
			c.reportRefusal(&startup, err)
		}
		return err
	}
	isClient := !c.isInProcess && c.authenticated == ""
	if isClient && !s.opts.Admission.AdmitLogin(s.takingClients, func() bool { return socket.IsPeerGone(c.net) }) && !s.closing.Load() {
		return errSilent
	}
	if s.closing.Load() {
		return fatal(sqlerr.CannotConnectNow, "the database system is shutting down")
	}
	if err := c.login(&startup); err != nil {
		c.reportRefusal(&startup, err)
		return err
	}
	started = true
	c.out.message(&pgproto3.BackendKeyData{ProcessID: c.pid, SecretKey: c.secret})
	c.ready()
	return errors.Join(c.out.flush(), c.net.SetDeadline(time.Time{}))
}

// loop serves messages until the client leaves; it returns why.
func (c *conn) loop() error {
	for {
		typ, body, err := c.advance()
		refused, isRefused := errors.AsType[refusedError](err)
		isHandled := false
		switch {
		case isRefused && final(refused.reason):
			return refused.reason
		case isRefused:
			if !c.skipping {
				c.refuse(typ, refused.reason)
			}
		case errors.Is(err, errTooLong):
			if !c.skipping {
				c.refuse(typ, sqlerr.New(sqlerr.ProgramLimitExceeded, "message of %d bytes or more exceeds the limit", limit(typ)))
			}
		case err != nil:
			return err
		case typ == 'X':
			return c.out.flush() // what was withheld because of this message
		case c.skipping && typ != 'S':
			// Dropped, whatever it is: even a Query.
		default:
			if err := c.dispatch(typ, body); err != nil {
				return err
			}
			isHandled = !c.skipping
		}
		c.settle(typ, body, isHandled)
		c.passGate()
		if c.exit != nil {
			return c.exit
		}
		if err := c.pace(typ); err != nil {
			return err
		}
	}
}

// advance reads the next frame; while it waits, drain may end the connection.
func (c *conn) advance() (typ byte, body []byte, err error) {
	c.frames.shrink(bufferIdle)
	c.out.shrink(bufferIdle)
	if c.patience > 0 {
		// Before idle, so that drain has the last word.
		if err := c.net.SetReadDeadline(time.Now().Add(c.patience)); err != nil {
			return 0, nil, err
		}
		defer func() {
			c.patience = 0
			err = errors.Join(err, c.net.SetReadDeadline(time.Time{}))
		}()
	}
	if c.unsynced {
		// An Execute may have committed already. If the client got FATAL instead of ReadyForQuery,
		// it would retry the write, so a shutdown waits for the Sync. A connection that was told
		// to end at once still answers a Sync that has arrived.
		if c.ended.Load() && c.frames.next() != 'S' {
			return 0, nil, errShutdown()
		}
		typ, body, err = c.frames.advance()
	} else {
		typ, body, err = c.awaitStatement()
	}
	switch {
	case errors.Is(err, os.ErrDeadlineExceeded) && c.draining.Load():
		err = errShutdown()
	case errors.Is(err, os.ErrDeadlineExceeded) && c.patience > 0:
		err = c.impatient
	case errors.Is(err, errType):
		err = fatal(sqlerr.ProtocolViolation, "invalid frontend message type %d", typ)
	case errors.Is(err, errLength):
		err = fatal(sqlerr.ProtocolViolation, "invalid message length")
	}
	return typ, body, err
}

// awaitStatement reads the first frame after ReadyForQuery, unless the server shuts down.
func (c *conn) awaitStatement() (typ byte, body []byte, err error) {
	c.idle.Store(true)
	if c.listening && !c.draining.Load() {
		err = c.deliverWhileIdle()
	}
	if err == nil && !c.draining.Load() {
		typ, body, err = c.frames.advance()
	}
	c.idle.Store(false)
	// Look again, because drain may have seen idle and set a read deadline after the frame came.
	// That deadline would break the statement halfway.
	if c.draining.Load() {
		return 0, nil, errShutdown()
	}
	return typ, body, err
}

// dispatch handles one frame. It returns an error only to end the connection.
func (c *conn) dispatch(typ byte, body []byte) error {
	body, err := c.checked(typ, body)
	if err != nil {
		c.refuse(typ, err)
		return nil
	}
	switch typ {
	case 'Q':
		return c.query(body)
	case 'S':
		c.sync()
	case 'H':
		return c.out.flush()
	case 'd', 'c', 'f':
		// COPY messages outside COPY are what a client still sends after COPY
		// failed.
	case 'p':
		return fatal(sqlerr.ProtocolViolation, "unexpected message type 0x70")
	default:
		c.unsynced = true
		if err := c.repeatIfAsked(typ, c.extended(typ, body)); err != nil {
			switch {
			case final(err):
				return err
			case c.writer.lost:
				return errSync()
			}
			c.failExtended(err)
		}
	}
	return nil
}

// refuse answers a message that the session never sees.
func (c *conn) refuse(typ byte, err error) {
	if typ == 'Q' || typ == 'F' {
		c.fail(err)
		c.sync()
	} else {
		c.failExtended(err)
	}
}

// query serves a simple Query message.
func (c *conn) query(body []byte) error {
	var m pgproto3.Query
	if err := m.Decode(body); err != nil {
		return err
	}
	err := c.run(func(ctx context.Context) error {
		c.writer.reset(true)
		return c.handler.Query(ctx, m.String, &c.writer)
	})
	if final(err) {
		return err
	}
	if err != nil {
		c.fail(err)
	}
	if c.writer.lost {
		return errSync()
	}
	c.sync()
	return nil
}

// extended serves one message of the extended protocol.
func (c *conn) extended(typ byte, body []byte) error {
	switch typ {
	case 'P':
		var m pgproto3.Parse
		if err := m.Decode(body); err != nil {
			return errFormat()
		}
		err := c.run(func(ctx context.Context) error {
			return c.handler.Parse(ctx, m.Name, m.Query, m.ParameterOIDs, c.keepForRepeat(m.Name))
		})
		if err == nil {
			c.out.message(&pgproto3.ParseComplete{})
		}
		return err
	case 'B':
		var m pgproto3.Bind
		if err := m.Decode(body); err != nil {
			return errFormat()
		}
		err := c.run(func(ctx context.Context) error {
			return c.handler.Bind(ctx, Bind{
				Portal: m.DestinationPortal, Statement: m.PreparedStatement,
				Formats: m.ParameterFormatCodes, Values: m.Parameters, Results: m.ResultFormatCodes,
			})
		})
		if err == nil {
			c.out.message(&pgproto3.BindComplete{})
		}
		return err
	case 'D':
		return c.run(func(ctx context.Context) error { return c.describe(ctx, body[0], cstring(body[1:])) })
	case 'E':
		name := cstring(body)
		rows := binary.BigEndian.Uint32(body[len(body)-4:])
		return c.run(func(ctx context.Context) error {
			c.writer.reset(false)
			c.writer.syncFollows = c.frames.next() == 'S'
			return c.handler.Execute(ctx, name, rows, &c.writer)
		})
	case 'C':
		switch name := cstring(body[1:]); body[0] {
		case 'S':
			c.handler.CloseStatement(name)
		case 'P':
			c.handler.ClosePortal(name)
		default:
			return sqlerr.New(sqlerr.ProtocolViolation, "invalid CLOSE message subtype %d", body[0])
		}
		c.out.message(&pgproto3.CloseComplete{})
		return nil
	}
	return sqlerr.New(sqlerr.ProtocolViolation, "unexpected message type 0x%02x", typ)
}

func (c *conn) describe(ctx context.Context, kind byte, name string) error {
	var columns []Column
	var formats []int16
	switch kind {
	case 'S':
		params, cols, err := c.handler.DescribeStatement(ctx, name)
		if err != nil {
			return err
		}
		c.out.message(&pgproto3.ParameterDescription{ParameterOIDs: params})
		columns, formats = cols, make([]int16, len(cols))
	case 'P':
		var err error
		if columns, formats, err = c.handler.DescribePortal(ctx, name); err != nil {
			return err
		}
	default:
		return sqlerr.New(sqlerr.ProtocolViolation, "invalid DESCRIBE message subtype %d", kind)
	}
	if columns == nil {
		c.out.message(&pgproto3.NoData{})
	} else {
		c.out.rowDescription(columns, formats)
	}
	return nil
}

// sync ends the implicit transaction and says that we are ready.
func (c *conn) sync() {
	err := c.run(func(ctx context.Context) error {
		return c.handler.Sync(ctx, c.failed, &c.writer)
	})
	if err != nil {
		c.fail(err)
	}
	if c.skipping = false; c.exit == nil {
		c.ready()
	}
}

// run calls f, which may take long, with a context that a cancel request, a shutdown or
// the end of the server ends.
func (c *conn) run(f func(context.Context) error) error {
	ctx := c.running.begin(c.server.ctx)
	defer c.running.end()
	if c.ended.Load() {
		c.signal(true) // it may have come before running was set
	}
	return f(ctx)
}

// interrupt cancels the running statement, if there is one.
func (c *conn) interrupt(cause error) { c.running.interrupt(cause) }

// signal is Startup.Interrupt. Who waits for the client is woken: at once when it is
// silent, after a second when it does not read.
func (c *conn) signal(end bool) {
	if !end {
		c.interrupt(errCanceled())
		return
	}
	c.draining.Store(true)
	c.ended.Store(true)
	c.interrupt(cmp.Or(c.endReason.Load(), errShutdown()))
	now := time.Now()
	_ = c.net.SetReadDeadline(now)
	_ = c.net.SetWriteDeadline(now.Add(time.Second))
}

// terminate is Startup.Terminate.
func (c *conn) terminate(reason *sqlerr.Error) {
	reason.Severity = "FATAL"
	c.endReason.Store(reason)
	c.signal(true)
}

// drain ends the connection at its next idle moment.
func (c *conn) drain() {
	c.draining.Store(true)
	if c.streaming.Load() {
		c.signal(true)
	}
	if c.idle.Load() {
		_ = c.net.SetReadDeadline(time.Now())
	}
}

// fail answers an error.
func (c *conn) fail(err error) {
	c.failed = true
	e := asError(err)
	if c.handler.ExitsOnError() {
		e.Severity = "FATAL"
		c.exit = cmp.Or(c.exit, e)
		return
	}
	c.out.error(e)
}

// failExtended answers an error and drops what comes up to Sync, a Flush too.
func (c *conn) failExtended(err error) {
	c.fail(err)
	c.skipping, c.owed, c.frames.isKeeping = true, true, false
}

// ready appends ReadyForQuery.
func (c *conn) ready() {
	c.failed, c.unsynced = false, false
	status := c.handler.TxStatus()
	if status == 'I' {
		c.portal.shrinkTo(0) // portals end with their transaction
	}
	if c.listening = status == 'I' && c.handler.Listening(); c.listening {
		c.deliver()
	}
	c.out.message(&pgproto3.ReadyForQuery{TxStatus: status})
	c.patience, c.impatient = c.handler.Patience()
}

// pace writes the replies when the client waits for them, unless a whole further
// message is buffered: then after that one.
func (c *conn) pace(typ byte) error {
	if c.frames.isKeeping { // these replies may be taken back, and Execute follows at once
		return nil
	}
	c.owed = c.owed || typ == 'S' || typ == 'Q' || typ == 'F'
	if c.owed && c.frames.next() == 0 {
		c.owed = false
		return c.out.flush()
	}
	return c.out.spill()
}

// end tells the client why the connection ends, when it can still hear it.
func (c *conn) end(err error) {
	var e *sqlerr.Error
	if errors.As(err, &e) {
		c.out.error(e)
		_ = c.net.SetWriteDeadline(time.Now().Add(time.Second))
		_ = c.out.flush()
	} else if err != nil && !gone(err) {
		c.server.opts.Logger.Debug("connection lost", slog.Any("error", err))
	}
}

// asError turns any error into one for the client; a copy, so that the caller
// may change it.
func asError(err error) *sqlerr.Error {
	var e *sqlerr.Error
	if errors.As(err, &e) {
		c := *e
		return &c
	}
	return sqlerr.New(sqlerr.InternalError, "%v", err)
}

// final reports whether an error ends the connection.
func final(err error) bool {
	var e *sqlerr.Error
	return errors.As(err, &e) && e.Severity == "FATAL"
}

func errSync() *sqlerr.Error {
	return fatal(sqlerr.ProtocolViolation, "terminating connection because protocol synchronization was lost")
}

// cstring returns a copy of the C string at the head of b, which has one.
func cstring(b []byte) string {
	s, _, _ := strings.Cut(string(b), "\x00")
	return s
}
