package pgwire

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/jackc/pgproto3/v2"

	"github.com/dejaq/fasti/sql/sqlerr"
)

// CopyBoth exchanges CopyData messages in both directions, as streaming replication does. It calls send, which
// writes with CopyRow and Flush until its context ends. Meanwhile another goroutine passes the client's messages
// to receive. The result is nil after the client's CopyDone. Any error ends the connection.
func (w *Writer) CopyBoth(ctx context.Context, receive func(message []byte) error, send func(context.Context) error) (err error) {
	c := w.c
	// A stream never finishes by itself, so a shutdown does not wait for it.
	c.streaming.Store(true)
	defer c.streaming.Store(false)
	if c.draining.Load() {
		return errShutdown()
	}
	c.out.message(&pgproto3.CopyBothResponse{})
	w.Flush()
	// A read or write that is interrupted cannot be resumed. The second is for the error message.
	interrupt := func() {
		_ = c.net.SetReadDeadline(time.Now())
		_ = c.net.SetWriteDeadline(time.Now().Add(time.Second))
	}
	keep := context.AfterFunc(ctx, interrupt)
	sending, stop := context.WithCancelCause(ctx)
	var reader sync.WaitGroup
	reader.Go(func() {
		reason := c.receiveCopies(receive)
		if stop(reason); !errors.Is(reason, errCopyDone) {
			interrupt()
		}
	})
	defer func() {
		stop(cmp.Or[error](err, errSync()))
		if err = nil; !keep() || !errors.Is(context.Cause(sending), errCopyDone) {
			interrupt()
			failure := asError(cmp.Or(context.Cause(ctx), context.Cause(sending)))
			failure.Severity, err = "FATAL", failure
		} else {
			w.CopyDone()
		}
		reader.Wait()
	}()
	return send(sending)
}

var errCopyDone = errors.New("the client has ended the stream")

// receiveCopies reads until the stream ends, and returns why.
func (c *conn) receiveCopies(receive func([]byte) error) error {
	f := &c.frames
	reserve := f.reserve
	f.reserve = refuseLarge
	defer func() { f.reserve = reserve }()
	for {
		typ, _, err := f.advance()
		if err == nil && f.data <= smallMax {
			err = f.fill(f.data)
		}
		switch _, isRefused := errors.AsType[refusedError](err); {
		case errors.Is(err, errLength) || f.data > smallMax:
			return fatal(sqlerr.ProtocolViolation, "invalid message length")
		case typ == 'X' || err != nil && !isRefused && !errors.Is(err, errType) && !errors.Is(err, errTooLong):
			return fatal(sqlerr.ConnectionFailure, "the client has closed the replication connection")
		case typ == 'c':
			return errCopyDone
		case typ != 'd':
			return fatal(sqlerr.ProtocolViolation, "invalid standby message type 0x%02x", typ)
		}
		message, _ := f.copyData() // it is all in the buffer
		if err := receive(message); err != nil {
			return err
		}
	}
}
