package session

import (
	"iter"
	"strings"
	"time"

	"github.com/dejaq/fasti/server/protocol/audit"
	"github.com/dejaq/fasti/server/protocol/settings"
	"github.com/dejaq/fasti/server/service/stats"
	"github.com/dejaq/fasti/server/session/statement"
	"github.com/dejaq/fasti/sql/function"
	"github.com/dejaq/fasti/sql/syntax/ast"
	"github.com/dejaq/fasti/sql/syntax/redact"
)

// This file decides which statements enter the audit trail, and with which text. As in PostgreSQL,
// only the client's own statements do, and not those inside functions.

// isAudited reports whether log_statement asks for a statement that is about to run.
func (s *Session) isAudited(stmt ast.Stmt) bool {
	level := s.runner.Vars.Values().Audit.Statements
	return level != audit.None && (level == audit.All || level >= s.levelOf(stmt))
}

// auditCall has the running statement logged as DDL if it calls a built-in function that has the effects of DDL.
// The syntax tree cannot tell, because the call can be inside a view or another function.
func (s *Session) auditCall(sig *function.Signature) {
	if sig.Administers() {
		s.hasAdministered.Store(true)
	}
}

// auditRestore logs the objects that one transaction of a restore drops and stores.
func (s *Session) auditRestore(changes iter.Seq2[string, string]) {
	if values := s.runner.Vars.Values(); values.Audit.Statements != audit.None {
		for action, object := range changes {
			s.trail(values).Restored(action, object)
		}
		s.runner.Tx.AuditRollback()
	}
}

// levelOf returns the lowest log_statement that logs a statement. It follows PostgreSQL's
// GetCommandLogLevel, but also finds the writes inside WITH and COPY TO, which that overlooks.
func (s *Session) levelOf(stmt ast.Stmt) audit.Level {
	switch st := stmt.(type) {
	case *ast.Insert, *ast.Update, *ast.Delete, *ast.Merge, *ast.Truncate:
		return audit.Mod
	case *ast.Select:
		if st.Into != nil {
			return audit.DDL
		}
		return s.levelOfWith(st.With)
	case *ast.SetOp:
		return min(s.levelOfWith(st.With), s.levelOf(st.Left), s.levelOf(st.Right))
	case *ast.Values:
		return s.levelOfWith(st.With)
	case *ast.Copy:
		if st.From {
			return audit.Mod
		}
		return s.levelOf(st.Query)
	case *ast.Prepare:
		return s.levelOf(st.Stmt)
	case *ast.Execute:
		if prepared := s.runner.Prepared.Lookup(st.Name); prepared != nil && executeIn(prepared.AST) == nil {
			return s.levelOf(prepared.AST)
		} else if prepared != nil {
			return audit.DDL // only the protocol can prepare an EXECUTE, and such a chain can be endless
		}
		return audit.All
	case *ast.Explain:
		if st.Analyze {
			return s.levelOf(st.Stmt)
		}
		return audit.All
	case nil, *ast.Begin, *ast.Commit, *ast.Rollback, *ast.Savepoint, *ast.Release, *ast.SetTransaction, *ast.SetConstraints,
		*ast.SetVar, *ast.Show, *ast.Discard, *ast.Deallocate, *ast.Declare, *ast.Fetch, *ast.Close, *ast.LockTable,
		*ast.Listen, *ast.Unlisten, *ast.Notify, *ast.Do, *ast.Call, *ast.Vacuum, *ast.Reindex, *ast.NoOp:
		return audit.All
	}
	return audit.DDL // so that a new kind of statement is logged too often rather than never
}

func (s *Session) levelOfWith(with *ast.With) audit.Level {
	level := audit.All
	for i := 0; with != nil && i < len(with.CTEs); i++ {
		level = min(level, s.levelOf(with.CTEs[i].Stmt))
	}
	return level
}

// executeIn returns the EXECUTE that a statement is or contains, or nil.
func executeIn(stmt ast.Stmt) *ast.Execute {
	switch st := stmt.(type) {
	case *ast.Execute:
		return st
	case *ast.Explain:
		return executeIn(st.Stmt)
	case *ast.CreateTable:
		return st.Execute
	}
	return nil
}

// redacted returns the text of a statement for the log. A prepared statement computes it only once.
func redacted(st *statement.Statement) string {
	if st.Redacted != "" {
		return st.Redacted
	}
	if _, isSkipped := st.AST.(*ast.Unsupported); isSkipped {
		st.Redacted = redact.Outline(st.Described.Source)
	} else {
		st.Redacted = redact.Statement(sourceOf(st))
	}
	return st.Redacted
}

// sourceOf includes the comments around a statement, in which applications name themselves, unless the
// query string has other statements too.
func sourceOf(st *statement.Statement) string {
	if st.IsWholeText {
		return strings.TrimSpace(st.Text)
	}
	return st.Described.Source
}

// describeForAudit returns the line of a statement, without its outcome.
func (s *Session) describeForAudit(st *statement.Statement) audit.Statement {
	line := audit.Statement{Text: redacted(st), Fingerprint: st.Described.Fingerprint}
	if execute := executeIn(st.AST); execute != nil {
		prepared := s.runner.Prepared.Lookup(execute.Name)
		if prepared != nil {
			line.Prepared, line.Fingerprint = redacted(prepared), prepared.Described.Fingerprint
		}
		// Only the prepared statement shows whether the arguments are secrets.
		if len(execute.Args) > 0 && (prepared == nil || redact.IsSensitive(sourceOf(prepared))) {
			line.Text = redact.Literals(sourceOf(st))
		}
	}
	return line
}

// logRun logs the statement of a portal that has run.
func (s *Session) logRun(p *portal, x stats.Execution, err error, isSlow bool) {
	line := s.describeForAudit(p.statement)
	line.Duration, line.Rows, line.Err, line.IsSlow = x.Duration, x.Rows, s.runner.Translate(err), isSlow
	if !p.isAudited {
		// Only log_statement needs the whole text, which an audit could otherwise not rely on.
		line.Text = audit.Shorten(line.Text, stats.MaxText)
	} else if p.isLogged = true; err == nil {
		s.runner.Tx.AuditRollback()
	}
	s.trail(p.settings).Statement(&line)
}

// failBeforeRun is Runner.Fail for a statement that will not run.
func (s *Session) failBeforeRun(st *statement.Statement, err error, text string) error {
	s.logUnrun(st, err)
	return s.runner.Fail(err, text)
}

func (s *Session) logUnrun(st *statement.Statement, err error) {
	if st.AST != nil && s.isAudited(st.AST) {
		line := s.describeForAudit(st)
		line.Err = s.runner.Translate(err)
		s.trail(s.runner.Vars.Values()).Statement(&line)
	}
}

// failParse is Runner.Fail for a text that the parser has refused.
func (s *Session) failParse(err error, text string) error {
	if values := s.runner.Vars.Values(); values.Audit.Statements == audit.All {
		s.trail(values).Statement(&audit.Statement{Text: redact.Outline(text), Err: s.runner.Translate(err)})
	}
	return s.runner.Fail(err, text)
}

// logReplication logs a command of a replication connection.
func (s *Session) logReplication(text string, began time.Time, err error) {
	if values := s.runner.Vars.Values(); values.Audit.Statements == audit.All {
		s.trail(values).Statement(&audit.Statement{Text: redact.Statement(text), Duration: time.Since(began), Err: s.runner.Translate(err)})
	}
}

// trail returns the session's audit trail, for a line about what has run with these settings.
func (s *Session) trail(values *settings.Values) *audit.Session {
	s.runner.Audit.ActAs(values.CurrentUser(), values.ApplicationName)
	return &s.runner.Audit
}
