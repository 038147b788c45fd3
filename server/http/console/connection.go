package console

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"maps"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/dejaq/fasti/server/protocol/pgwire"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/lex"
)

const (
	// maxMessageBytes bounds one message of the server, such as a row. A larger one ends the connection.
	maxMessageBytes = 32 << 20
	// cancelEvery is how often a cancel request is repeated. The server ignores one that arrives
	// before the statement has started.
	cancelEvery = 50 * time.Millisecond
	// cancelTimeout closes a connection whose statement has not ended after it was cancelled.
	cancelTimeout = 30 * time.Second
	// statusIdle is the transaction status outside a transaction.
	statusIdle = 'I'
)

// connection is the client's end of an in-process SQL connection. It is not a pgconn.PgConn, because
// that cannot limit the rows of a portal and takes settings from the process's environment.
type connection struct {
	db       Database
	conn     net.Conn
	frontend *pgproto3.Frontend
	// life ends with the connection's session or login.
	life         context.Context
	stopWatching func() bool
	// running is held while a query runs.
	running     sync.Mutex
	pid, secret uint32
	// status is the transaction status after the last query.
	status byte
	// reported has the settings that the server reports, such as client_encoding.
	reported map[string]string
	// broken means that the connection cannot be used again.
	broken bool
}

// connect opens a session for a client that has been authenticated. When ctx ends, the running
// query is cancelled and the connection is closed.
func connect(ctx context.Context, db Database, client pgwire.Credentials, settings map[string]string) (*connection, error) {
	// A zero byte would end the name in the startup message, and the rest would become parameters.
	if strings.ContainsRune(client.Database, 0) {
		return nil, refuse(http.StatusBadRequest, sqlerr.CharacterNotInRepertoire, "the name of the database contains a zero byte")
	}
	conn, err := db.Connect(client.User, client.Client)
	if err != nil {
		return nil, err
	}
	c := &connection{db: db, conn: conn, life: ctx, reported: map[string]string{}, frontend: pgproto3.NewFrontend(conn, conn)}
	c.frontend.SetMaxBodyLen(maxMessageBytes)
	c.stopWatching = context.AfterFunc(ctx, func() {
		// The server does not notice a closed connection while it runs a statement, so run must
		// cancel that first.
		c.running.Lock()
		defer c.running.Unlock()
		_ = conn.Close()
	})
	parameters := map[string]string{"user": client.User, "database": client.Database, "application_name": "fasti console", "client_encoding": "UTF8"}
	maps.Copy(parameters, settings)
	c.frontend.Send(&pgproto3.StartupMessage{ProtocolVersion: pgproto3.ProtocolVersion30, Parameters: parameters})
	response := newResponse(0)
	if err = c.frontend.Flush(); err == nil {
		err = c.receive(response, false)
	}
	if e := response.Error; e != nil {
		err = &sqlerr.Error{Code: e.Code, Message: e.Message}
	}
	if err != nil {
		c.broken = true
		c.close()
		return nil, err
	}
	return c, nil
}

// close returns when the server has ended the session. The next request would otherwise find the
// role's connection limit still used up.
func (c *connection) close() {
	c.frontend.Send(&pgproto3.Terminate{})
	if !c.broken && c.frontend.Flush() == nil {
		_, _ = io.Copy(io.Discard, c.conn)
	}
	c.stopWatching()
	_ = c.conn.Close()
}

// run runs a query, and cancels it when ctx ends. It returns an error only if nothing has run.
func (c *connection) run(ctx context.Context, request *queryRequest) (*queryResponse, error) {
	c.running.Lock()
	defer c.running.Unlock()
	defer c.cancelWhenDone(ctx)()
	began := time.Now()
	extended := c.queue(request)
	if err := c.frontend.Flush(); err != nil {
		c.broken = true
		return nil, errSessionGone()
	}
	response := newResponse(request.MaxRows)
	err := c.receive(response, extended)
	response.ElapsedMs = float64(time.Since(began).Microseconds()) / 1000
	if err == nil && c.reported["client_encoding"] != "UTF8" {
		// The next request is UTF-8 whatever the session believes, and would be stored garbled.
		response.warn(sqlerr.FeatureNotSupported, "the console supports only UTF8 as client_encoding")
		c.frontend.Send(&pgproto3.Query{String: "SET client_encoding = 'UTF8'"})
		if err = c.frontend.Flush(); err == nil {
			err = c.receive(newResponse(0), false)
		}
	}
	if err != nil {
		c.broken, c.status = true, statusIdle
		if _, ok := errors.AsType[*pgproto3.ExceededMaxBodyLenErr](err); ok {
			response.Error = &message{Severity: "FATAL", Code: sqlerr.ProgramLimitExceeded, Message: "a row is too large for the console; the session was closed"}
		} else if response.Error == nil {
			response.Error = &message{Severity: "FATAL", Code: sqlerr.ConnectionFailure, Message: "the session was closed, and the outcome of the statement is unknown"}
		}
	}
	response.Transaction = transactionStates[c.status]
	response.addISOTimes(c.reported["DateStyle"], c.reported["TimeZone"])
	return response, nil
}

// queue queues the messages of a query, and reports whether they use the extended protocol.
func (c *connection) queue(request *queryRequest) (extended bool) {
	// Only the extended protocol can stop a query after some rows without failing its transaction.
	// Anything else runs to its end, and the rows beyond the limit are dropped.
	var limit uint32
	if isSingleQuery(request.SQL) {
		limit = uint32(request.MaxRows) + 1
	} else if len(request.Params) == 0 {
		c.frontend.Send(&pgproto3.Query{String: request.SQL})
		return false
	}
	values := make([][]byte, len(request.Params))
	for i, p := range request.Params {
		if p != nil {
			values[i] = []byte(*p)
		}
	}
	c.frontend.Send(&pgproto3.Parse{Query: request.SQL})
	c.frontend.Send(&pgproto3.Bind{Parameters: values})
	c.frontend.Send(&pgproto3.Describe{ObjectType: 'P'})
	c.frontend.Send(&pgproto3.Execute{MaxRows: limit})
	if limit > 0 {
		c.frontend.Send(&pgproto3.Close{ObjectType: 'P'})
	}
	c.frontend.Send(&pgproto3.Sync{})
	return true
}

// isSingleQuery reports whether sql is one statement that begins like a query.
func isSingleQuery(sql string) bool {
	tokens := lex.Open(sql).Toks
	switch strings.ToLower(sql[tokens[0].Pos:tokens[0].End]) {
	case "select", "with", "table", "values", "(":
	default:
		return false
	}
	ended := false
	for _, t := range tokens {
		if ended && t.Kind != lex.Semicolon && t.Kind != lex.EOF {
			return false
		}
		ended = ended || t.Kind == lex.Semicolon
	}
	return true
}

// receive reads the server's messages into response, up to ReadyForQuery.
func (c *connection) receive(response *queryResponse, extended bool) error {
	for {
		received, err := c.frontend.Receive()
		if err != nil {
			return err
		}
		switch m := received.(type) {
		case *pgproto3.ReadyForQuery:
			c.status = m.TxStatus
			return nil
		case *pgproto3.BackendKeyData:
			c.pid, c.secret = m.ProcessID, binary.BigEndian.Uint32(m.SecretKey)
		case *pgproto3.ParameterStatus:
			c.reported[m.Name] = m.Value
		case *pgproto3.CopyInResponse:
			c.frontend.Send(&pgproto3.CopyFail{Message: "the console cannot send data; use psql or fasti import"})
			if extended { // the server has ignored the first Sync, which arrived during the COPY
				c.frontend.Send(&pgproto3.Sync{})
			}
			if err := c.frontend.Flush(); err != nil {
				return err
			}
		default:
			response.add(m)
		}
	}
}

// cancelWhenDone cancels the running statement when ctx or the connection's life ends. After stop
// has returned, no cancel request can reach the connection's next statement.
func (c *connection) cancelWhenDone(ctx context.Context) (stop func()) {
	finished := make(chan struct{})
	var watcher sync.WaitGroup
	watcher.Go(func() {
		select {
		case <-finished:
			return
		case <-ctx.Done():
		case <-c.life.Done():
		}
		for deadline := time.Now().Add(cancelTimeout); time.Now().Before(deadline); {
			c.db.Cancel(c.pid, c.secret)
			select {
			case <-finished:
				return
			case <-time.After(cancelEvery):
			}
		}
		_ = c.conn.Close()
	})
	return func() {
		close(finished)
		watcher.Wait()
	}
}
