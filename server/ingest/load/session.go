package load

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/dejaq/fasti/sql/sqlerr"
)

// session is the client's end of an in-process SQL connection. It is not a pgconn.PgConn, because
// that cannot run several COPY statements in one implicit transaction or act between the start of
// a COPY and its data, and it takes settings from the process's environment.
//
// Errors of the server are of type *sqlerr.Error. After any other error the session is unusable.
type session struct {
	conn     net.Conn
	frontend *pgproto3.Frontend
	// row is the last row that the server has returned.
	row []string
}

// openSession logs in on a connection on which the server asks for no password.
func openSession(conn net.Conn, user string) (*session, error) {
	s := &session{conn: conn, frontend: pgproto3.NewFrontend(conn, conn)}
	// These settings override the role's defaults, on which the statements must not depend.
	s.frontend.Send(&pgproto3.StartupMessage{ProtocolVersion: pgproto3.ProtocolVersion30, Parameters: map[string]string{
		"user": user, "application_name": "fasti ingest", "client_encoding": "UTF8", "client_min_messages": "error",
		"default_transaction_isolation": "read committed", "copy_from_atomic": "on", "lock_timeout": "10s",
	}})
	return s, await[*pgproto3.ReadyForQuery](s)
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
			failure = &sqlerr.Error{Code: m.Code, Message: m.Message, Severity: m.Severity}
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

// copyIn runs COPY statements in one transaction. It calls send for each statement, when that holds
// the lock of its table. If send returns errTableChanged, the transaction is rolled back.
func (s *session) copyIn(sql string, statements int, send func(statement int) error) error {
	s.frontend.Send(&pgproto3.Query{String: sql})
	for i := range statements {
		if err := await[*pgproto3.CopyInResponse](s); err != nil {
			return err
		}
		switch err := send(i); {
		case errors.Is(err, errTableChanged):
			s.frontend.Send(&pgproto3.CopyFail{Message: err.Error()})
			_ = await[*pgproto3.ReadyForQuery](s) // the error is the echo of CopyFail
			return err
		case err != nil:
			return err
		}
		s.frontend.Send(&pgproto3.CopyDone{})
	}
	return await[*pgproto3.ReadyForQuery](s)
}

// copyHeader is the room that copyData needs at the start of its buffer.
const copyHeader = 5

// copyData sends a CopyData message without copying its content.
func (s *session) copyData(buffer []byte) error {
	buffer[0] = 'd'
	binary.BigEndian.PutUint32(buffer[1:], uint32(len(buffer)-1))
	_, err := s.conn.Write(buffer)
	return err
}

// execEach runs statements with binary parameters in one transaction.
func (s *session) execEach(statements int, statement func(i int) (sql string, params [][]byte)) error {
	// The statements are sent while the replies are read. Otherwise both directions of the
	// connection could fill up, and each side would wait for the other.
	sent := make(chan error, 1)
	go func() {
		sender := pgproto3.NewFrontend(io.LimitReader(nil, 0), s.conn)
		var err error
		for i := 0; i < statements && err == nil; i++ {
			sql, params := statement(i)
			sender.Send(&pgproto3.Parse{Query: sql})
			sender.Send(&pgproto3.Bind{ParameterFormatCodes: []int16{1}, Parameters: params})
			sender.Send(&pgproto3.Execute{})
			if i == statements-1 {
				sender.Send(&pgproto3.Sync{})
			}
			if err = sender.Flush(); err != nil {
				_ = s.conn.Close() // ends the wait for replies
			}
		}
		sent <- err
	}()
	err := await[*pgproto3.ReadyForQuery](s)
	if sendErr := <-sent; sendErr != nil {
		return fmt.Errorf("send rows: %w", sendErr)
	}
	return err
}
