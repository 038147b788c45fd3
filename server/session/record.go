package session

import (
	"time"

	"github.com/dejaq/fasti/server/protocol/audit"
	"github.com/dejaq/fasti/server/service/stats"
	"github.com/dejaq/fasti/sql/syntax/ast"
	"github.com/dejaq/fasti/sql/syntax/parse"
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
	// The role and the settings are read now, because the statement may change them.
	p.settings, p.isAudited = s.runner.Vars.Values(), s.isAudited(p.statement.AST)
	if a, err := s.runner.Identity.Authority(); err == nil && x.Role == 0 {
		x.Role = a.Current.ID
	}
	return x
}

// endExecution records a statement that has ended. A suspended portal is recorded once, when it has
// sent its last row or is closed.
func (s *Session) endExecution(p *portal, x stats.Execution, began time.Time, err error) {
	if s.hasAdministered.Swap(false) && p.settings.Audit.Statements != audit.None {
		p.isAudited = true
	}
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
		if p.isAudited && !p.isLogged { // the client has rows already, and may never ask for the rest
			s.logRun(p, x, nil, false)
		}
		return
	}
	s.record(p, x, err)
}

// recordSuspended records a portal that is closed before its last row.
func (s *Session) recordSuspended(p *portal) {
	if p.isUnrecorded {
		p.isUnrecorded = false
		s.record(p, p.measured, nil)
	}
}

// record passes an execution to the statistics and to the audit trail.
func (s *Session) record(p *portal, x stats.Execution, err error) {
	st := p.statement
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
	limit := s.runner.Vars.Values().LogMinDuration
	if isSlow := limit >= 0 && x.Duration >= limit; isSlow || p.isAudited && (!p.isLogged || err != nil) {
		s.logRun(p, x, err, isSlow)
	}
}
