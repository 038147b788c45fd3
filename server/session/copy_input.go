package session

import (
	"context"
	"sync"

	"github.com/dejaq/fasti/server/protocol/copyio"
	"github.com/dejaq/fasti/server/protocol/pgwire"
	"github.com/dejaq/fasti/server/session/statement"
)

// A client sends the data of a COPY only once. A provisional COPY therefore keeps it until the
// statement is confirmed, so that it can begin again if it has used an outdated catalog.

// maxKeptInput is how much data a COPY keeps. It is confirmed as soon as it has received more.
const maxKeptInput = 256 << 10

var spareInputs = sync.Pool{New: func() any { return new([]byte) }}

// copyInput is the data of a COPY FROM.
type copyInput struct {
	// client is nil until the client has been asked for the data.
	client *pgwire.CopyIn
	// confirm confirms the statement. It is nil unless kept has all data so far.
	confirm func() error
	kept    []byte
	// replay is the data of the first attempt that the second has not read yet.
	replay []byte
	// end is the error with which the client's data has ended, usually io.EOF.
	end error
}

func (in *copyInput) isKeeping() bool { return in.confirm != nil }

// next returns the next piece of data, which is valid until the next call.
func (in *copyInput) next() (data []byte, err error) {
	if len(in.replay) > 0 {
		data, in.replay = in.replay, nil
		return data, nil
	}
	if in.end != nil {
		return nil, in.end
	}
	if in.isKeeping() && len(in.kept) > maxKeptInput {
		if err := in.confirm(); err != nil {
			return nil, err
		}
		in.confirm = nil
	}
	if data, in.end = in.client.Next(); in.isKeeping() {
		in.kept = append(in.kept, data...)
	}
	return data, in.end
}

// copyProvisionally is copyFrom for an autocommit statement that has not brought its catalog up to date.
func (s *Session) copyProvisionally(ctx context.Context, st *statement.Statement, options copyio.Options, w *pgwire.Writer) (int64, error) {
	spare := spareInputs.Get().(*[]byte) //nolint:errcheck // the pool holds nothing else
	in := &copyInput{kept: *spare, confirm: func() error { return s.runner.Tx.CurrentTxn().Confirm(ctx) }}
	defer func() {
		if cap(in.kept) <= maxKeptInput {
			*spare = in.kept[:0]
			spareInputs.Put(spare)
		}
	}()
	defer s.runner.Sequences.EndStatement()
	rows, err := s.copyFrom(ctx, st, options, in, true, w)
	if err = s.runner.ConfirmFailure(ctx, err); err == nil || !in.isKeeping() || !s.runner.RepeatCopy(err) {
		return rows, err
	}
	in.confirm, in.replay = nil, in.kept
	if err := s.runner.Tx.SyncCatalog(ctx); err != nil {
		return 0, err
	}
	return s.copyFrom(ctx, st, options, in, true, w)
}
