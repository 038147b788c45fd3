package session

import (
	"context"
	"errors"

	"github.com/dejaq/fasti/server/protocol/pgwire"
	"github.com/dejaq/fasti/server/session/internal/replication"
	"github.com/dejaq/fasti/server/session/statement"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// replicate runs a command of a replication connection. As in PostgreSQL, statement_timeout does not apply.
func (s *Session) replicate(ctx context.Context, text string, w *pgwire.Writer) (err error) {
	command, err := replication.Parse(text)
	switch {
	case err != nil:
		return err
	case s.runner.Tx.Status() == statement.Failed:
		return statement.ErrAborted()
	}
	began := s.runner.EnterStatement(text, 0, true, w)
	s.runner.Tx.SuspendTimeout() // a stream lasts as long as its subscriber wants
	defer func() { s.logReplication(text, began, err) }()
	defer s.runner.LeaveStatement()
	if err := s.slots.Run(ctx, command, w); err != nil {
		if e, ok := errors.AsType[*sqlerr.Error](err); ok && e.Severity == "FATAL" {
			return err // the cause of a canceled stream would not end the connection
		}
		return s.runner.WithCause(ctx, err)
	}
	s.complete(w, command.Tag)
	return nil
}
