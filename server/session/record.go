package session

import (
	"context"
	"log/slog"
	"strings"
	"time"

	"github.com/dejaq/fasti/server/internal/statement"
	"github.com/dejaq/fasti/server/stats"
	"github.com/dejaq/fasti/sql/ast"
	"github.com/dejaq/fasti/sql/parse"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// describeForStats returns what the statistics need to know of a parsed statement.
func describeForStats(parsed *parse.Statement) stats.Statement {
	return stats.Statement{Kind: kindOf(parsed.AST), Fingerprint: parsed.Fingerprint, Source: parsed.Source}
}

func kindOf(stmt ast.Stmt) stats.Kind {
	switch stmt.(type) {
	case ast.Query:
		return stats.Select
	case *ast.Insert:
		return stats.Insert
	case *ast.Update:
		return stats.Update
	case *ast.Delete:
		return stats.Delete
	case *ast.Merge:
		return stats.Merge
	case *ast.Copy:
		return stats.Copy
	case *ast.Begin, *ast.Commit, *ast.Rollback, *ast.Savepoint, *ast.Release, *ast.SetTransaction:
		return stats.Transaction
	}
	return stats.Other
}

// beginExecution starts to measure a run of a portal. It returns what earlier runs have measured,
// if the portal was suspended.
func (s *Session) beginExecution(p *portal) stats.Execution {
	x := p.measured
	p.isUnrecorded, s.taggedRows = false, 0
	// The role is read now, because the statement may change it.
	if a, err := s.runner.Authority(); err == nil && x.Role == 0 {
		x.Role = a.Current.ID
	}
	return x
}

// endExecution records a statement that has ended. A suspended portal is recorded once, when it has
// sent its last row or is closed.
func (s *Session) endExecution(p *portal, x stats.Execution, began time.Time, err error) {
	x.Duration += time.Since(began)
	x.Rows += s.taggedRows
	isSuspended := err == nil && !p.done
	x.ReturnsRows = x.ReturnsRows || isSuspended || p.tag != ""
	switch st := p.statement.AST.(type) {
	case *ast.Copy:
		x.ReturnsRows = !st.From
	case *ast.Fetch:
		x.ReturnsRows = !st.Move
	}
	if isSuspended {
		x.Examined += s.runner.Recorder.Rows.TakeExamined() // or they would count for the next statement
		p.measured, p.isUnrecorded = x, true
		return
	}
	s.record(p.statement, x, err)
}

// recordSuspended records a portal that is closed before its last row.
func (s *Session) recordSuspended(p *portal) {
	if p.isUnrecorded {
		p.isUnrecorded = false
		s.record(p.statement, p.measured, nil)
	}
}

// record passes an execution to the statistics and, if it was slow, to the log.
func (s *Session) record(st *statement.Statement, x stats.Execution, err error) {
	described := &st.Described
	// As in PostgreSQL, pg_stat_statements shows EXECUTE as the statement that it runs, and leaves
	// out PREPARE and DEALLOCATE.
	switch tree := st.AST.(type) {
	case *ast.Execute:
		if inner := s.runner.Prepared.Lookup(tree.Name); inner != nil {
			described = &inner.Described
		}
	case *ast.Prepare, *ast.Deallocate:
		described = &stats.Statement{Kind: stats.Other, Source: described.Source}
	}
	x.Failed = err != nil
	s.runner.Recorder.Record(described, x)
	if limit := s.runner.Vars.Values().LogMinDuration; limit >= 0 && x.Duration >= limit {
		s.logSlow(described, x, err)
	}
}

// logSlow logs a statement that took at least log_min_duration_statement.
func (s *Session) logSlow(st *stats.Statement, x stats.Execution, err error) {
	text := st.Source
	switch {
	case st.Kind == stats.Other: // its strings may be passwords
		text = st.Normalized()
	case len(text) > stats.MaxText:
		text = strings.ToValidUTF8(text[:stats.MaxText], "") + "..."
	}
	attrs := []slog.Attr{
		slog.Float64("duration_ms", float64(x.Duration.Microseconds())/1000), slog.String("statement", text), slog.Int64("rows", x.Rows),
		slog.String("user", s.runner.Backend.User), slog.String("application", s.runner.Vars.Values().ApplicationName),
		slog.Uint64("pid", uint64(s.runner.Backend.PID)), slog.Int64("queryid", int64(st.Fingerprint)),
	}
	if err != nil {
		attrs = append(attrs, slog.String("sqlstate", sqlerr.Code(s.runner.Translate(err))))
	}
	s.runner.Engine.Logger.LogAttrs(context.Background(), slog.LevelWarn, "slow statement", attrs...)
}
