package load

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/dejaq/fasti/sql/sqlerr"
)

// session is the client's end of an in-process SQL connection. It is not a pgconn.PgConn, because
// that cannot run several COPY statements in one implicit transaction or act before their
// commit, and it takes settings from the process's environment.
//
// Errors of the server are of type *sqlerr.Error. After any other error the session is unusable.
type session struct {
	conn         net.Conn
	frontend     *pgproto3.Frontend
	stopWatching func() bool
	stream       copyStream
	// row is the last row that the server has returned.
	row []string
}

// openSession logs in. When ctx ends, the connection is closed, which cancels its statement.
func openSession(ctx context.Context, db Database, user, database string) (*session, error) {
	conn, err := db.Connect(user)
	if err != nil {
		return nil, err
	}
	s := &session{conn: conn, frontend: pgproto3.NewFrontend(conn, conn)}
	s.stopWatching = context.AfterFunc(ctx, func() { _ = conn.Close() })
	// These settings override the role's defaults, on which the statements must not depend.
	s.frontend.Send(&pgproto3.StartupMessage{ProtocolVersion: pgproto3.ProtocolVersion30, Parameters: map[string]string{
		"user": user, "database": database, "application_name": "fasti ingest", "client_encoding": "UTF8", "client_min_messages": "error",
		"default_transaction_isolation": "read committed", "copy_from_atomic": "on", "lock_timeout": "10s",
	}})
	if err := await[*pgproto3.ReadyForQuery](s); err != nil {
		s.close()
		return nil, err
	}
	return s, nil
}

// close returns when the server has ended the session. The sender's next request would otherwise
// find the role's connection limit still used up.
func (s *session) close() {
	s.frontend.Send(&pgproto3.Terminate{})
	if s.frontend.Flush() == nil {
		_, _ = io.Copy(io.Discard, s.conn)
	}
	s.stopWatching()
	_ = s.conn.Close()
}

// await sends the queued messages and reads replies up to one of type M. After an error of the
// server it reads up to ReadyForQuery instead, so the caller must have asked for that.
func await[M pgproto3.BackendMessage](s *session) error {
	if err := s.frontend.Flush(); err != nil {
		return err
	}
	var failure error
	for {
		message, err := s.frontend.Receive()
		if err != nil {
			return err
		}
		if _, ok := message.(M); ok {
			return failure
		}
		switch m := message.(type) {
		case *pgproto3.ErrorResponse:
			failure = &sqlerr.Error{Code: m.Code, Message: m.Message, Severity: m.Severity, Context: m.Where}
			if m.Severity == "FATAL" {
				return failure
			}
		case *pgproto3.DataRow:
			s.row = s.row[:0]
			for _, v := range m.Values {
				s.row = append(s.row, string(v))
			}
		case *pgproto3.ReadyForQuery:
			if failure == nil {
				return errors.New("the SQL session ended a statement early")
			}
			return failure
		}
	}
}

// exec runs statements in one transaction.
func (s *session) exec(sql string) error {
	s.frontend.Send(&pgproto3.Query{String: sql})
	return await[*pgproto3.ReadyForQuery](s)
}

// sendWhile calls send on another goroutine while receive reads the replies. Otherwise both
// directions of the connection could fill up, and each side would wait for the other.
func (s *session) sendWhile(send, receive func() error) error {
	sent := make(chan error, 1)
	go func() {
		err := send()
		if err != nil {
			_ = s.conn.Close() // ends receive
		}
		sent <- err
	}()
	err := receive()
	if sendErr := <-sent; sendErr != nil {
		return fmt.Errorf("send rows: %w", sendErr)
	}
	return err
}

// copyIn runs COPY statements in one transaction. send writes their data, and calls
// copyStream.endStatement between two statements. check is called when all statements hold the
// locks of their tables. If it fails, the transaction is rolled back.
func (s *session) copyIn(sql string, statements int, send func(*copyStream) error, check func() error) error {
	s.frontend.Send(&pgproto3.Query{String: sql})
	if err := s.frontend.Flush(); err != nil {
		return err
	}
	// The data does not wait for its statement to begin, which would cost a round trip for each
	// table. After an error, the server ignores the rest of it.
	err := s.sendWhile(func() error {
		s.stream.conn, s.stream.data = s.conn, s.stream.data[:0]
		s.stream.beginMessage()
		if err := send(&s.stream); err != nil {
			return err
		}
		return s.stream.flush()
	}, func() error {
		for range statements {
			if err := await[*pgproto3.CopyInResponse](s); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	if err := check(); err != nil {
		s.frontend.Send(&pgproto3.CopyFail{Message: err.Error()})
		_ = await[*pgproto3.ReadyForQuery](s) // the error is the echo of CopyFail
		return err
	}
	s.frontend.Send(&pgproto3.CopyDone{})
	return await[*pgproto3.ReadyForQuery](s)
}

// copyStream buffers CopyData messages. Rows are appended directly to data, to avoid a copy.
type copyStream struct {
	conn net.Conn
	data []byte
	// lengthAt is the position in data of the length of the open message.
	lengthAt int
}

func (c *copyStream) beginMessage() {
	c.data, c.lengthAt = append(c.data, 'd', 0, 0, 0, 0), len(c.data)+1
}

func (c *copyStream) endMessage() {
	binary.BigEndian.PutUint32(c.data[c.lengthAt:], uint32(len(c.data)-c.lengthAt))
}

// endStatement appends CopyDone.
func (c *copyStream) endStatement() {
	c.endMessage()
	c.data = append(c.data, 'c', 0, 0, 0, 4)
	c.beginMessage()
}

func (c *copyStream) flush() error {
	c.endMessage()
	_, err := c.conn.Write(c.data)
	c.data = c.data[:0]
	c.beginMessage()
	return err
}

// execEach runs statements with binary parameters in one transaction.
func (s *session) execEach(statements int, statement func(i int) (sql string, params [][]byte)) error {
	return s.sendWhile(func() error {
		sender := pgproto3.NewFrontend(io.LimitReader(nil, 0), s.conn)
		for i := range statements {
			sql, params := statement(i)
			sender.Send(&pgproto3.Parse{Query: sql})
			sender.Send(&pgproto3.Bind{ParameterFormatCodes: []int16{1}, Parameters: params})
			sender.Send(&pgproto3.Execute{})
		}
		sender.Send(&pgproto3.Sync{})
		return sender.Flush()
	}, func() error { return await[*pgproto3.ReadyForQuery](s) })
}
