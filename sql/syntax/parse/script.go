package parse

import (
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/lex"
	"github.com/dejaq/fasti/sql/syntax/translate"
)

// maxParsedAhead bounds the syntax trees that a Script holds. A tree takes about a hundred times
// the memory of a short statement's text.
const maxParsedAhead = 4096

// Script returns the statements of a text one by one. A text with very many statements is parsed
// twice: first as a whole, because a syntax error anywhere must keep all statements from running,
// and then statement by statement.
type Script struct {
	// Len is the number of statements.
	Len int
	// Notices are the lexer's warnings about the whole text.
	Notices []*sqlerr.Error

	parsed []Statement // those not yet returned; nil if there were too many to keep
	sql    string
	reader translate.Reader
	cursor *lex.Cursor // of the second pass
}

// NewScript checks the syntax of all statements in sql, which semicolons separate.
func NewScript(sql string, o Options) (Script, error) { return parseScript(sql, o, maxParsedAhead) }

func parseScript(sql string, o Options, keep int) (Script, error) {
	script := Script{sql: sql, reader: o.reader()}
	var later *sqlerr.Error
	err := withCursor(sql, o.Check, func(c *lex.Cursor) error {
		for skipSemicolons(c); !c.Is(lex.EOF); skipSemicolons(c) {
			s, res, err := statement(c, &script.reader)
			if err != nil {
				return err
			}
			if later == nil {
				later = res.Later
			}
			if script.Len++; script.Len <= keep {
				script.parsed = append(script.parsed, s)
			} else {
				script.parsed = nil
			}
		}
		script.Notices = c.Notices
		return nil
	})
	switch {
	case err != nil:
		return Script{}, err
	case later != nil:
		return Script{}, later
	case len(script.parsed) > 0:
		script.parsed[0].Notices = script.Notices
	}
	return script, nil
}

// Next returns the next statement. It may be called Len times.
func (s *Script) Next() (Statement, error) {
	if s.parsed != nil {
		next := s.parsed[0]
		s.parsed = s.parsed[1:]
		return next, nil
	}
	if s.cursor == nil {
		s.cursor = lex.Open(s.sql)
	}
	skipSemicolons(s.cursor)
	next, _, err := statement(s.cursor, &s.reader)
	return next, err
}

func skipSemicolons(c *lex.Cursor) {
	for c.Is(lex.Semicolon) {
		c.Next()
	}
}
