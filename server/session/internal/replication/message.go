package replication

import (
	"context"
	"errors"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/server/protocol/pgoutput"
	"github.com/dejaq/fasti/sql/value"
)

// EmitMessage is pg_logical_emit_message. As in PostgreSQL, any role may call it. The message gets its position
// only at its commit, so the result is an earlier one, which follows all commits before the call.
func (s *Session) EmitMessage(q *op.Context, args []vector.Datum) (vector.Datum, error) {
	position, err := s.engine.Feeds.Now(q.Go)
	if err != nil {
		return vector.NullDatum, s.r.Translate(err)
	}
	isTransactional := args[0].I != 0
	record := func(t *txn.Txn) error {
		return pgoutput.RecordMessage(s.backend.DatabaseID, isTransactional, args[1].S, args[2].S, t.AddRecord)
	}
	if isTransactional {
		// The planner keeps a statement with this call on one goroutine, like one that calls a user's function.
		t := s.tx.CurrentTxn()
		if t == nil {
			t = s.tx.Txn()
		}
		err = record(t)
	} else {
		err = s.commitAlone(q.Go, record)
	}
	if err != nil {
		return vector.NullDatum, s.r.Translate(err)
	}
	return value.LSNDatum(position), nil
}

// commitAlone commits what write adds to a new transaction, whatever becomes of the session's.
func (s *Session) commitAlone(ctx context.Context, write func(*txn.Txn) error) error {
	t := s.engine.DB.Begin(txn.ReadCommitted)
	err := t.Statement(ctx)
	if err == nil {
		err = write(t)
	}
	if err != nil {
		return errors.Join(err, t.Rollback(s.engine.DB.Halted()))
	}
	return t.Commit(ctx)
}
