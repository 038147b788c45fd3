package archive

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/jackc/pgx/v5/pgconn"

	protocol "github.com/dejaq/fasti/server/service/backup"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// localSettings fix the text of values whatever the role's defaults are, and keep the role's timeouts from
// ending a long transfer. They follow each BEGIN and end with its transaction, because a pooler may give the
// session to another client after that.
const localSettings = `; SET LOCAL client_encoding = 'UTF8'; SET LOCAL DateStyle = 'ISO, MDY'; SET LOCAL IntervalStyle = 'postgres';
SET LOCAL TimeZone = 'UTC'; SET LOCAL extra_float_digits = 3; SET LOCAL bytea_output = 'hex'; SET LOCAL search_path = pg_catalog;
SET LOCAL statement_timeout = 0; SET LOCAL transaction_timeout = 0; SET LOCAL idle_in_transaction_session_timeout = 0`

// server sends the steps of the protocol.
type server struct{ conn *pgconn.PgConn }

func (s server) exec(ctx context.Context, sql string) error { return s.conn.Exec(ctx, sql).Close() }

// statement returns the COPY of a step. A request holds only numbers, hexadecimal keys and the step's name, so it
// needs no quoting.
func statement(direction string, r protocol.Request) (string, error) {
	request, err := json.Marshal(r)
	return fmt.Sprintf("COPY pg_catalog.%s %s (request '%s')", protocol.Relation, direction, request), err
}

// receive runs a step that sends data, and returns the number of rows.
func (s server) receive(ctx context.Context, r protocol.Request, w io.Writer) (int64, error) {
	sql, err := statement("TO STDOUT", r)
	if err != nil {
		return 0, err
	}
	tag, err := s.conn.CopyTo(ctx, w, sql)
	return tag.RowsAffected(), explain(err)
}

// send runs a step that reads data, and returns the number of rows.
func (s server) send(ctx context.Context, r protocol.Request, data io.Reader) (int64, error) {
	sql, err := statement("FROM STDIN", r)
	if err != nil {
		return 0, err
	}
	tag, err := s.conn.CopyFrom(ctx, data, sql)
	return tag.RowsAffected(), explain(err)
}

// ask runs a step that answers with JSON.
func (s server) ask(ctx context.Context, r protocol.Request, answer any) error {
	var data bytes.Buffer
	if _, err := s.receive(ctx, r, &data); err != nil {
		return err
	}
	return json.Unmarshal(data.Bytes(), answer)
}

// explain translates the refusal of a server that does not know the protocol.
func explain(err error) error {
	if e, ok := errors.AsType[*pgconn.PgError](err); ok && e.Message == `option "request" not recognized` {
		return errors.New("the server is not a release of Fasti that supports backups")
	}
	return err
}

// isRetryable reports whether a backup may succeed with a new snapshot on the same connection.
func isRetryable(err error) bool {
	e, ok := errors.AsType[*pgconn.PgError](err)
	return errors.Is(err, errPruned) || ok && (e.Code == sqlerr.SerializationFailure || e.Code == sqlerr.CannotConnectNow || e.Code == sqlerr.SnapshotTooOld)
}
