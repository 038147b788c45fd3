package utility

import (
	"slices"

	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
	"github.com/dejaq/fasti/sql/syntax/lex"
)

// triggerStatement reads CREATE, ALTER, DROP and COMMENT ON TRIGGER. For any other statement it
// returns nil and takes nothing.
func (p *parser) triggerStatement() ast.Stmt {
	pos := p.Pos()
	switch {
	case p.AcceptWord(lex.KwCreate, lex.KwTrigger):
		return p.createTrigger(&ast.CreateTrigger{Pos: pos})
	case p.AcceptWord(lex.KwCreate, lex.KwOr, lex.KwReplace, lex.KwTrigger):
		return p.createTrigger(&ast.CreateTrigger{Pos: pos, Replace: true})
	case p.AcceptWord(lex.KwCreate, lex.KwConstraint, lex.KwTrigger):
		return p.createTrigger(&ast.CreateTrigger{Pos: pos, Constraint: true})
	case p.AcceptWord(lex.KwCreate, lex.KwOr, lex.KwReplace, lex.KwConstraint, lex.KwTrigger):
		p.later(sqlerr.New(sqlerr.FeatureNotSupported, "CREATE OR REPLACE CONSTRAINT TRIGGER is not supported"))
		return p.createTrigger(&ast.CreateTrigger{Pos: pos, Constraint: true})
	}
	s := &ast.AlterTrigger{Pos: pos}
	target := func() {
		s.Name = p.ColID()
		p.ExpectWord(lex.KwOn)
		s.Table = p.name()
	}
	switch {
	case p.AcceptWord(lex.KwDrop, lex.KwTrigger):
		s.Tag, s.IfExists = "DROP TRIGGER", p.ifExists()
		target()
		p.dropBehavior() // nothing depends on a trigger
	case p.AcceptWord(lex.KwAlter, lex.KwTrigger):
		target()
		if p.IsWord(lex.KwNo) || p.IsWord(lex.KwDepends) {
			p.some()
			return &ast.Unsupported{Pos: pos, What: "ALTER TRIGGER DEPENDS ON EXTENSION"}
		}
		p.ExpectWord(lex.KwRename, lex.KwTo)
		s.Tag, s.Text = "ALTER TRIGGER", p.ColID()
	case p.AcceptWord(lex.KwComment, lex.KwOn, lex.KwTrigger):
		target()
		p.ExpectWord(lex.KwIs)
		if s.Tag = "COMMENT"; !p.AcceptWord(lex.KwNull) {
			s.Text = p.str()
		}
	default:
		return nil
	}
	s.Source = p.source(pos)
	return s
}

// createTrigger reads what follows the word TRIGGER.
func (p *parser) createTrigger(s *ast.CreateTrigger) ast.Stmt {
	s.Name = p.ColID()
	switch {
	case !s.Constraint && p.AcceptWord(lex.KwBefore):
		s.Timing = "BEFORE"
	case !s.Constraint && p.AcceptWord(lex.KwInstead):
		p.ExpectWord(lex.KwOf)
		s.Timing = "INSTEAD OF"
	default:
		p.ExpectWord(lex.KwAfter)
		s.Timing = "AFTER"
	}
	p.triggerEvents(s)
	p.ExpectWord(lex.KwOn)
	s.Table = p.name()
	if s.Constraint {
		p.constraintTriggerClauses(s)
	} else {
		p.ordinaryTriggerClauses(s)
	}
	if p.AcceptWord(lex.KwWhen) {
		p.Expect(lex.LParen)
		s.When = p.expr()
		p.Expect(lex.RParen)
	}
	p.ExpectWord(lex.KwExecute)
	if !p.AcceptWord(lex.KwProcedure) {
		p.ExpectWord(lex.KwFunction)
	}
	s.Function = ast.Name{Pos: p.Pos(), Parts: []string{p.Label()}}
	for p.Accept(lex.Dot) {
		s.Function.Parts = append(s.Function.Parts, p.Label())
	}
	p.Expect(lex.LParen)
	for more := !p.Is(lex.RParen); more; more = p.Accept(lex.Comma) {
		if p.Is(lex.String) || p.Is(lex.Integer) || p.Is(lex.Decimal) {
			s.Args = append(s.Args, p.Next().Text)
		} else {
			s.Args = append(s.Args, p.Label())
		}
	}
	p.Expect(lex.RParen)
	s.Source = p.source(s.Pos)
	return s
}

func (p *parser) triggerEvents(s *ast.CreateTrigger) {
	for more := true; more; more = p.AcceptWord(lex.KwOr) {
		event, ok := p.phrase([]string{"insert", "update", "delete", "truncate"})
		if !ok {
			p.Fail()
		}
		if slices.Contains(s.Events, event) {
			p.Raisef(sqlerr.SyntaxError, p.Pos(), "duplicate trigger events specified")
		}
		s.Events = append(s.Events, event)
		for of := event == "UPDATE" && p.AcceptWord(lex.KwOf); of; of = p.Accept(lex.Comma) {
			s.Columns = append(s.Columns, p.ColID())
		}
	}
}

// constraintTriggerClauses reads FROM, the deferral and FOR EACH ROW.
func (p *parser) constraintTriggerClauses(s *ast.CreateTrigger) {
	if p.AcceptWord(lex.KwFrom) {
		s.From = new(p.name())
	}
	var deferral ast.References
	for p.deferral(nil, &deferral) {
		s.Deferrable, s.Deferred = deferral.Deferrable, deferral.Deferred
	}
	p.ExpectWord(lex.KwFor, lex.KwEach, lex.KwRow)
	s.ForEachRow = true
}

// ordinaryTriggerClauses reads REFERENCING and FOR EACH.
func (p *parser) ordinaryTriggerClauses(s *ast.CreateTrigger) {
	for more := p.AcceptWord(lex.KwReferencing); more; more = p.IsWord(lex.KwNew) || p.IsWord(lex.KwOld) {
		t := ast.Transition{New: p.AcceptWord(lex.KwNew)}
		if !t.New {
			p.ExpectWord(lex.KwOld)
		}
		if t.Row = p.AcceptWord(lex.KwRow); !t.Row {
			p.ExpectWord(lex.KwTable)
		}
		p.AcceptWord(lex.KwAs)
		t.Name = p.ColID()
		s.Transitions = append(s.Transitions, t)
	}
	if p.AcceptWord(lex.KwFor) {
		p.AcceptWord(lex.KwEach)
		if s.ForEachRow = p.AcceptWord(lex.KwRow); !s.ForEachRow {
			p.ExpectWord(lex.KwStatement)
		}
	}
}
