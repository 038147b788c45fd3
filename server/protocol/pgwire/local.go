package pgwire

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"runtime/debug"

	"github.com/dejaq/fasti/sql/sqlerr"
)

// closedPipe is the connection of all sessions without a client. It ignores the deadlines that signals set.
var closedPipe = func() net.Conn {
	pipe, _ := net.Pipe()
	_ = pipe.Close()
	return pipe
}()

// RunLocal opens a session without a client and calls use with it, on the caller's goroutine. The
// caller has authenticated startup.User. The session takes a connection slot and a process ID, and
// canceling or terminating it ends the context that use gets. Its replies are discarded.
func (s *Server) RunLocal(ctx context.Context, startup Startup, use func(context.Context, Handler, *Writer) error) (err error) {
	s.accepting.Lock()
	if s.closing.Load() {
		s.accepting.Unlock()
		return fatal(sqlerr.CannotConnectNow, "the database system is shutting down")
	}
	s.conns.Add(1)
	s.accepting.Unlock()
	defer s.conns.Done()
	defer func() {
		if p := recover(); p != nil {
			s.opts.Logger.Error("connection panicked", slog.Any("panic", p), slog.String("stack", string(debug.Stack())))
			err = fatal(sqlerr.InternalError, "internal error: %v", p)
		}
	}()

	c := newConn(s, closedPipe)
	c.out.w, c.client, c.isBackground = io.Discard, startup.Client, !startup.Client.IsValid()
	if err := s.registry.add(c); err != nil {
		return err
	}
	defer s.registry.remove(c)
	if err := s.takeSlot(s.opts.Account(startup.User).Superuser); err != nil {
		return err
	}
	defer s.sessions.Add(-1)
	defer c.running.close()
	defer c.task.StepAside()
	return c.run(func(running context.Context) error {
		defer context.AfterFunc(ctx, func() { c.interrupt(context.Cause(ctx)) })()
		c.introduce(&startup)
		handler, err := s.open(running, startup, nil)
		if err != nil {
			// A write request tries to open further sessions, and does without them.
			if sqlerr.Code(err) != sqlerr.TooManyConnections {
				c.reportRefusal(&startup, err)
			}
			return err
		}
		defer handler.Close()
		err = use(running, handler, &c.writer)
		if c.endCause = nil; errors.As(err, new(*sqlerr.Error)) { // other errors are the caller's own
			c.endCause = err
		}
		return err
	})
}
