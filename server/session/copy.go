package session

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/base/shortcut"
	"github.com/dejaq/fasti/executor/operator/write"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/server/protocol/copyio"
	"github.com/dejaq/fasti/server/protocol/pgwire"
	"github.com/dejaq/fasti/server/session/internal/dump"
	"github.com/dejaq/fasti/server/session/statement"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// maxKeptCopy is the longest text of a COPY whose plan a session keeps.
const maxKeptCopy = 4 << 10

// simpleStatement returns the statement for a part of a query string. Drivers never prepare a COPY,
// but a producer sends the same one for each batch, so the session keeps the last one with its plan.
// The plan is renewed like that of a prepared statement.
func (s *Session) simpleStatement(text string, tree ast.Stmt) *statement.Statement {
	// A condition may have literals such as 'now', which must be read again each time.
	if c, ok := tree.(*ast.Copy); !ok || !c.From || c.Where != nil || s.runner.InScript() || len(text) > maxKeptCopy {
		return &statement.Statement{Text: text, AST: tree}
	}
	if s.lastCopy == nil || s.lastCopy.Text != text {
		s.lastCopy = &statement.Statement{Text: text, AST: tree}
	}
	return s.lastCopy
}

// copy runs COPY FROM STDIN and COPY TO STDOUT.
func (s *Session) copy(ctx context.Context, p *portal, st *ast.Copy, last bool, w *pgwire.Writer) error {
	switch {
	case st.Program:
		return sqlerr.NotSupported("COPY with a program").At(st.Pos)
	case st.File != "":
		return sqlerr.NotSupported("COPY with a file of the server").WithHint(`psql's \copy reads and writes files of the client.`).At(st.Pos)
	}
	rows, err := s.copyRows(ctx, p.statement, st, last, w)
	if err != nil {
		return err
	}
	s.completeRows(w, "COPY", rows)
	return nil
}

// copyRows runs a COPY, commits it if last is set, and returns the number of its rows.
func (s *Session) copyRows(ctx context.Context, st *statement.Statement, tree *ast.Copy, last bool, w *pgwire.Writer) (rows int64, err error) {
	isProvisional := tree.From && !dump.Handles(tree, s.runner.Tx.View()) && s.runner.Vars.Values().CopyFromAtomic &&
		s.runner.MayCopyProvisionally(st) && !s.runner.Vars.Values().IsRestore
	if !isProvisional {
		if err := s.runner.Tx.SyncCatalog(ctx); err != nil {
			return 0, err
		}
	}
	if dump.Handles(tree, s.runner.Tx.View()) {
		rows, err = s.dumpSession().Copy(ctx, tree, w)
	} else {
		var options copyio.Options
		if options, err = s.runner.CopyOptions(tree); err != nil {
			return 0, err
		}
		if isProvisional {
			return s.copyProvisionally(ctx, st, options, w)
		}
		if tree.From {
			return s.copyFrom(ctx, st, options, new(copyInput), last, w)
		}
		rows, err = s.copyTo(ctx, statement.Request{Statement: st}, nil, options, w)
	}
	if err != nil {
		return 0, err
	}
	return rows, s.runner.Tx.CommitIfLast(ctx, last)
}

func (s *Session) dumpSession() *dump.Session {
	if s.dump == nil {
		s.dump = s.forDump()
		s.dump.AuditRestore = s.auditRestore
	}
	return s.dump
}

// copyFrom feeds the client's rows into the plan of st, an insert over physical.Input, and commits them
// if last is set. What is wrong with the options or the table is said before the client is asked for
// data. With copy_from_atomic = off, the rows are committed in pieces.
func (s *Session) copyFrom(ctx context.Context, st *statement.Statement, options copyio.Options, in *copyInput, last bool, w *pgwire.Writer) (rows int64, err error) {
	plan, err := s.runner.Plans.PlanCopyFrom(ctx, st)
	if err == nil && in.isKeeping() {
		err = s.runner.BeginCopy(ctx, plan)
	}
	if err != nil {
		return 0, err
	}
	// As in PostgreSQL, a missing privilege is reported before anything else.
	if err := s.runner.Identity.Authorize(plan.Prepared); err != nil {
		return 0, err
	}
	source := &copySource{in: in, inPieces: !s.runner.Vars.Values().CopyFromAtomic}
	if source.inPieces && s.runner.Tx.HasOtherStatements() {
		return 0, sqlerr.New(sqlerr.ActiveSQLTransaction, "COPY with copy_from_atomic = off cannot run inside a transaction block")
	}
	if source.reader, err = copyio.NewReader(source.read, options, plan.Copy.Table.Name, copyColumns(plan.Fields), s.runner.ValuesNow()); err != nil {
		return 0, err
	}
	defer source.reader.Close()
	if source.inPieces {
		source.fitPieces(plan.Copy.Table, s.runner.Engine.DB.MaxTxnBytes())
	}
	var committed int64
	defer func() {
		if err != nil && committed > 0 {
			s.runner.Notice(statement.Warning(sqlerr.Warning, fmt.Sprintf("the first %d rows are committed", committed)))
		}
	}()
	for {
		n, err := s.copyPiece(ctx, plan, source, options, w)
		if err == nil && n > 0 && s.runner.Vars.Values().IsRestore {
			err = s.dumpSession().ProtectLoaded(ctx, plan.Copy.Table.ID)
		}
		if rows += n; err != nil {
			return 0, err
		}
		if !source.more {
			break
		}
		if err := s.runner.Tx.CommitPiece(ctx); err != nil {
			return 0, err
		}
		committed = rows
		if plan, err = s.nextPiece(ctx, st, plan); err != nil {
			return 0, err
		}
	}
	for _, notice := range source.reader.SkipNotices() {
		s.runner.Notice(notice)
	}
	if warning := source.reader.Warning(); warning != nil {
		s.runner.Notice(warning)
	}
	return rows, source.withCommitLine(s.runner.Tx.CommitIfLast(ctx, last))
}

// copyPiece inserts the rows that the source gives until it ends.
func (s *Session) copyPiece(ctx context.Context, p *statement.Plan, source *copySource, options copyio.Options, w *pgwire.Writer) (rows int64, err error) {
	var load *statement.Load
	accept := func(*statement.Plan) (statement.Opening, error) {
		how := statement.Opening{Input: source}
		if !source.inPieces {
			load = statement.NewLoad(s.runner, p)
		}
		if load != nil {
			how.ReplaceTxn = load
		}
		return how, nil
	}
	drain := func(e *statement.Execution) (err error) {
		if source.in.client == nil {
			if source.in.client, err = w.CopyIn(ctx, len(p.Fields), options.Binary()); err != nil {
				return err
			}
		}
		if !source.inPieces && !p.Routines && shortcut.LateKeyCheck.Allows(p.Copy.Table) {
			source.runner = s.runner
		}
		if load != nil {
			err = load.Run(e)
		} else {
			err = e.Discard()
		}
		rows = e.RowsAffected()
		return source.withLine(err)
	}
	_, err = s.runner.Run(ctx, statement.Request{Origin: statement.FromClient, Plan: p}, statement.Sink{Accept: accept, Drain: drain})
	return rows, err
}

// withLine adds the line of the failing row to an error, if it is about a row of the last batch.
func (s *copySource) withLine(err error) error {
	var e *sqlerr.Error
	if row, ok := write.FailingRow(err); ok && errors.As(err, &e) {
		// The plan passes the reader's batches on with their rows in place. PostgreSQL checks
		// unique keys after it has forgotten the line's text, and so shows only its number.
		return s.reader.AtRow(e, row, e.Code != sqlerr.UniqueViolation)
	}
	return err
}

// withCommitLine is withLine for an error of the commit.
func (s *copySource) withCommitLine(err error) error {
	if err == nil || !s.isUnchecked {
		return err // a failing row would be one that a deferred trigger has written
	}
	return s.withLine(err)
}

// nextPiece returns the plan of the next piece.
func (s *Session) nextPiece(ctx context.Context, st *statement.Statement, last *statement.Plan) (*statement.Plan, error) {
	p, err := s.runner.Plans.PlanCopyFrom(ctx, st)
	if err != nil {
		return nil, err
	}
	if p.Copy.Table.ID != last.Copy.Table.ID || !slices.Equal(p.Fields, last.Fields) {
		return nil, errChangedDuringCopy(last.Copy.Table)
	}
	return p, nil
}

func errChangedDuringCopy(t *schema.Table) error {
	return sqlerr.New(sqlerr.SerializationFailure, "table \"%s\" has changed during COPY", t.Name)
}

func copyColumns(fields []physical.Field) []copyio.Column {
	columns := make([]copyio.Column, len(fields))
	for i, f := range fields {
		columns[i] = copyio.Column{Name: f.Name, Type: f.Type}
	}
	return columns
}

// pieceBytes is after how much of the client's data a COPY commits that is not atomic.
const pieceBytes = 8 << 20

// copySource gives the batches of a COPY to the plan: all, or inPieces some after each Open.
type copySource struct {
	in       *copyInput
	reader   *copyio.Reader
	inPieces bool
	bytes    int  // that have come for this piece
	more     bool // it has ended before the rows have
	// size estimates the stored size of this piece's rows, and maxSize ends the piece. Each row
	// counts rowSize in addition to its values of variable length.
	size, maxSize, rowSize int
	// runner is set if the statement does nothing after it has inserted the last batch.
	runner *statement.Runner
	// isUnchecked says that the commit may be the first to check the keys of that batch.
	isUnchecked bool
}

// fitPieces ends pieces early enough for a transaction to hold them. The client's bytes are no
// measure for that, because short rows grow when they are stored, and indexes repeat their values.
func (s *copySource) fitPieces(t *schema.Table, maxTxnBytes int64) {
	// The last batch can exceed maxSize by twice maxSize. The rest is a margin for the estimate.
	copies := 1 + len(t.Indexes)
	for i := range t.Indexes {
		if t.Indexes[i].Inverted {
			copies += 8 // an element of four bytes becomes an entry of more than thirty
		}
	}
	s.maxSize = int(maxTxnBytes) / 5 / copies
	s.rowSize = 48 + 16*len(t.Columns)
	s.reader.LimitBatches(s.maxSize/s.rowSize, s.maxSize)
}

func (s *copySource) read() ([]byte, error) {
	if err := s.in.client.Hold(s.reader.BufferBytes()); err != nil {
		return nil, err
	}
	data, err := s.in.next()
	s.bytes += len(data)
	return data, err
}

func (s *copySource) Open(*op.Context) error {
	s.bytes, s.size, s.more = 0, 0, false
	return nil
}

func (s *copySource) Next() (*vector.Batch, error) {
	if s.more = s.inPieces && (s.bytes >= pieceBytes || s.size > s.maxSize); s.more {
		return nil, nil
	}
	b, err := s.reader.Next()
	if b != nil {
		if s.runner != nil && s.reader.AtEnd() {
			s.isUnchecked = s.runner.ExpectLastBatch()
		}
		s.size += b.Len * s.rowSize
		for _, column := range b.Cols {
			s.size += len(column.Arena)
		}
	}
	return b, err
}

func (s *copySource) Close() error { return nil }

// copyTo sends the rows of a query. The request needs no origin.
func (s *Session) copyTo(ctx context.Context, r statement.Request, params []vector.Datum, options copyio.Options, w *pgwire.Writer) (rows int64, err error) {
	var out *copyio.Writer
	accept := func(p *statement.Plan) (_ statement.Opening, err error) {
		out, err = copyio.NewWriter(options, copyColumns(p.Fields), s.runner.ValuesNow())
		return statement.Opening{Params: params}, err
	}
	drain := func(e *statement.Execution) (err error) {
		rows, err = s.sendCopyRows(e, out, options.Binary(), w)
		return err
	}
	r.Origin = statement.FromClient
	_, err = s.runner.Run(ctx, r, statement.Sink{Accept: accept, Drain: drain})
	return rows, err
}

func (s *Session) copyPlanTo(ctx context.Context, p *statement.Plan, params []vector.Datum, options copyio.Options, w *pgwire.Writer) (int64, error) {
	return s.copyTo(ctx, statement.Request{Plan: p}, params, options, w)
}

func (s *Session) sendCopyRows(e *statement.Execution, out *copyio.Writer, isBinary bool, w *pgwire.Writer) (int64, error) {
	// CopyOutResponse waits for the first rows: a query that fails at once answers
	// nothing but the error.
	b, err := e.Next()
	if err != nil {
		return 0, err
	}
	w.CopyOut(len(e.Plan.Fields), isBinary)
	line := out.AppendHeader(nil)
	if len(line) > 0 && !isBinary { // a binary header shares the first message
		if err := w.CopyRow(line); err != nil {
			return 0, err
		}
		line = line[:0]
	}
	var rows int64
	for ; b != nil && err == nil; b, err = e.Next() {
		for i := range b.Count() {
			if i%64 == 63 { // rows may be wide
				if err := s.runner.CheckCanceled(); err != nil {
					return 0, err
				}
			}
			if line, err = out.AppendRow(line, b, i); err != nil {
				return 0, err
			}
			if err := w.CopyRow(line); err != nil {
				return 0, err
			}
			line = line[:0]
		}
		rows += int64(b.Count())
	}
	if err != nil {
		return 0, err
	}
	if line = out.AppendTrailer(line); len(line) > 0 {
		if err := w.CopyRow(line); err != nil {
			return 0, err
		}
	}
	w.CopyDone()
	return rows, nil
}
