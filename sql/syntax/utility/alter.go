package utility

import (
	"strings"

	"github.com/dejaq/fasti/sql/syntax/ast"
	"github.com/dejaq/fasti/sql/syntax/lex"
)

// alterRelation reads what follows ALTER TABLE, VIEW or SEQUENCE; nil for a form
// that Fasti does not have.
func (p *parser) alterRelation(pos int, kind string) ast.Stmt {
	s := &ast.Alter{Pos: pos, Kind: kind, IfExists: p.ifExists()}
	s.Only = kind == "TABLE" && p.AcceptWord(lex.KwOnly)
	s.Name = p.name()
	if s.Only && p.IsOp("*") {
		p.Fail()
	}
	if kind == "TABLE" {
		p.AcceptOp("*")
	}
	if kind == "TABLE" && (p.IsWord(lex.KwAttach) || p.IsWord(lex.KwDetach)) {
		s.Actions = []ast.AlterAction{p.partitionAction()}
		s.Source = p.source(pos)
		return s
	}
	if kind == "SEQUENCE" && !p.IsWord(lex.KwRename) && !p.IsWord(lex.KwOwner) && !p.IsWord(lex.KwSet) {
		options := p.sequenceOptions()
		if len(options) == 0 {
			p.Fail()
		}
		s.Actions = []ast.AlterAction{{Pos: pos, Kind: "SEQUENCE", Sequence: options}}
	} else {
		for {
			at := p.I
			a, ok := p.alterAction()
			if !ok {
				p.form = keywords(p.Toks[at:])
				return nil
			}
			if a.Constraint != nil && a.Constraint.Kind == "NOT NULL" && !a.Constraint.NotValid {
				a = ast.AlterAction{Pos: a.Pos, Kind: "SET NOT NULL", Name: a.Constraint.Cols[0], To: a.Constraint.Name}
			}
			s.Actions = append(s.Actions, a)
			if !p.Accept(lex.Comma) {
				break
			}
		}
	}
	if !p.atEnd() {
		return nil
	}
	s.Source = p.source(pos)
	return s
}

// keywords returns the keywords that a list of tokens begins with, names left out, four
// at most.
func keywords(toks []lex.Token) (words string) {
	for n := 0; n < 4 && toks[0].Kind == lex.Ident; toks = toks[1:] {
		if toks[0].Word != lex.None {
			words += " " + strings.ToUpper(toks[0].Text)
			n++
		}
	}
	return words
}

func (p *parser) alterAction() (a ast.AlterAction, ok bool) {
	a.Pos = p.Pos()
	switch {
	case p.AcceptWord(lex.KwRename):
		return p.renameAction(a)
	case p.AcceptWord(lex.KwAdd):
		return p.addAction(a)
	case p.AcceptWord(lex.KwDrop):
		a.Kind = "DROP COLUMN"
		if p.AcceptWord(lex.KwConstraint) {
			a.Kind = "DROP CONSTRAINT"
		} else {
			p.AcceptWord(lex.KwColumn)
		}
		a.IfExists = p.ifExists()
		a.Name = p.ColID()
		a.Cascade = p.dropBehavior()
		return a, true
	case p.AcceptWord(lex.KwAlter):
		return p.alterColumn(a)
	case p.AcceptWord(lex.KwValidate):
		p.ExpectWord(lex.KwConstraint)
		a.Kind, a.Name = "VALIDATE CONSTRAINT", p.ColID()
		return a, true
	case p.AcceptWord(lex.KwOwner):
		p.ExpectWord(lex.KwTo)
		a.Kind, a.To = "OWNER", p.roleName()
		return a, true
	case p.AcceptWord(lex.KwEnable, lex.KwReplica, lex.KwTrigger):
		a.Kind, a.Name = "ENABLE REPLICA TRIGGER", p.ColID()
		return a, true
	case p.AcceptWord(lex.KwEnable, lex.KwAlways, lex.KwTrigger):
		a.Kind, a.Name = "ENABLE ALWAYS TRIGGER", p.ColID()
		return a, true
	case (p.IsWord(lex.KwEnable) || p.IsWord(lex.KwDisable)) && p.WordAhead(1, lex.KwTrigger):
		a.Kind = "ENABLE TRIGGER"
		if p.IsWord(lex.KwDisable) {
			a.Kind = "DISABLE TRIGGER"
		}
		p.Next()
		p.Next()
		if p.AcceptWord(lex.KwAll) {
			a.To = "ALL"
		} else if !p.AcceptWord(lex.KwUser) {
			a.Name = p.ColID()
		}
		return a, true
	case p.IsWord(lex.KwSet) && p.WordAhead(1, lex.KwSchema):
		p.Next()
		p.Next()
		a.Kind, a.To = "SET SCHEMA", p.ColID()
		return a, true
	case p.IsWord(lex.KwSet) && p.Ahead(1).Kind == lex.LParen, p.IsWord(lex.KwReset) && p.Ahead(1).Kind == lex.LParen:
		a.Kind = "SET"
		if p.IsWord(lex.KwReset) {
			a.Kind = "RESET"
		}
		p.Next()
		a.Options = p.relOptions()
		return a, true
	case p.AcceptWord(lex.KwSet, lex.KwTablespace):
		a.Kind = "SET TABLESPACE"
		p.tablespace()
		return a, true
	case p.AcceptWord(lex.KwSet, lex.KwAccess, lex.KwMethod):
		a.Kind = "SET ACCESS METHOD"
		return a, p.AcceptWord(lex.KwDefault) || p.ColID() == "heap"
	case p.AcceptWord(lex.KwCluster, lex.KwOn):
		a.Kind, a.Name = "CLUSTER ON", p.ColID()
		return a, true
	case p.AcceptWord(lex.KwReplica, lex.KwIdentity):
		a.Kind = "REPLICA IDENTITY"
		if a.To, ok = p.phrase([]string{"default", "full", "nothing"}); !ok {
			p.ExpectWord(lex.KwUsing, lex.KwIndex)
			a.Name = p.ColID()
		}
		return a, true
	}
	from := p.I
	ok = p.AcceptWord(lex.KwSet, lex.KwLogged) || p.AcceptWord(lex.KwSet, lex.KwUnlogged) ||
		p.AcceptWord(lex.KwSet, lex.KwWithout, lex.KwOids) || p.AcceptWord(lex.KwSet, lex.KwWithout, lex.KwCluster) ||
		p.AcceptWord(lex.KwDisable, lex.KwRow, lex.KwLevel, lex.KwSecurity) ||
		p.AcceptWord(lex.KwEnable, lex.KwRow, lex.KwLevel, lex.KwSecurity) || p.AcceptWord(lex.KwForce, lex.KwRow, lex.KwLevel, lex.KwSecurity) ||
		p.AcceptWord(lex.KwNo, lex.KwForce, lex.KwRow, lex.KwLevel, lex.KwSecurity)
	var words []string
	for _, t := range p.Toks[from:p.I] {
		words = append(words, strings.ToUpper(t.Text))
	}
	a.Kind = strings.Join(words, " ")
	return a, ok
}

func (p *parser) renameAction(a ast.AlterAction) (ast.AlterAction, bool) {
	switch {
	case p.AcceptWord(lex.KwTo):
		a.Kind, a.To = "RENAME", p.ColID()
		return a, true
	case p.AcceptWord(lex.KwConstraint):
		a.Kind = "RENAME CONSTRAINT"
	default:
		p.AcceptWord(lex.KwColumn)
		a.Kind = "RENAME COLUMN"
	}
	a.Name = p.ColID()
	p.ExpectWord(lex.KwTo)
	a.To = p.ColID()
	return a, true
}

// addAction reads ADD COLUMN and ADD CONSTRAINT.
func (p *parser) addAction(a ast.AlterAction) (ast.AlterAction, bool) {
	t := &table{CreateTable: &ast.CreateTable{Name: ast.Name{Parts: []string{""}}}, alter: true}
	switch p.Tok().Word {
	case lex.KwConstraint, lex.KwCheck, lex.KwUnique, lex.KwPrimary, lex.KwForeign, lex.KwExclude, lex.KwNot:
		k := p.tableConstraint(t)
		a.Kind, a.Constraint = "ADD CONSTRAINT", &k
		return a, t.refused == "" && k.Kind != "EXCLUDE"
	}
	p.AcceptWord(lex.KwColumn)
	a.Kind, a.IfExists = "ADD COLUMN", p.ifNotExists()
	c := p.column(t)
	a.Column = &c
	return a, t.refused == ""
}

// alterColumn reads ALTER COLUMN.
func (p *parser) alterColumn(a ast.AlterAction) (ast.AlterAction, bool) {
	if p.AcceptWord(lex.KwConstraint) {
		a.Kind, a.Name = "ALTER CONSTRAINT", p.ColID()
		a.Constraint = &ast.Constraint{References: &ast.References{}}
		for p.deferral(nil, a.Constraint.References) {
		}
		return a, true
	}
	p.AcceptWord(lex.KwColumn)
	a.Name = p.ColID()
	switch {
	case p.AcceptWord(lex.KwType):
		return p.newType(a), true
	case p.IsWord(lex.KwSet) && p.WordAhead(1, lex.KwData):
		p.ExpectWord(lex.KwSet, lex.KwData, lex.KwType)
		return p.newType(a), true
	case (p.IsWord(lex.KwSet) || p.IsWord(lex.KwReset)) && p.Ahead(1).Kind == lex.LParen:
		a.Kind, a.To = "TUNE COLUMN", strings.ToUpper(p.Next().Text)
		a.Options = p.relOptions()
		return a, true
	case p.AcceptWord(lex.KwSet, lex.KwCompression):
		p.compressionMethod()
		a.Kind, a.To = "TUNE COLUMN", "COMPRESSION"
		return a, true
	case p.AcceptWord(lex.KwSet):
		if p.AcceptWord(lex.KwDefault) {
			a.Kind, a.Expr = "SET DEFAULT", p.expr()
			return a, true
		}
		if p.AcceptWord(lex.KwExpression) {
			p.ExpectWord(lex.KwAs)
			p.Expect(lex.LParen)
			a.Kind, a.Expr = "SET EXPRESSION", p.expr()
			p.Expect(lex.RParen)
			return a, true
		}
		if p.AcceptWord(lex.KwNot) {
			p.ExpectWord(lex.KwNull)
			a.Kind = "SET NOT NULL"
			return a, true
		}
		if p.AcceptWord(lex.KwStatistics) {
			if !p.AcceptWord(lex.KwDefault) {
				p.number()
			}
			a.Kind, a.To = "TUNE COLUMN", "STATISTICS"
			return a, true
		}
		if p.AcceptWord(lex.KwStorage) {
			if !p.AcceptWord(lex.KwDefault) {
				p.ColID()
			}
			a.Kind, a.To = "TUNE COLUMN", "STORAGE"
			return a, true
		}
		p.I--
		return p.setIdentity(a)
	case p.IsWord(lex.KwRestart):
		return p.setIdentity(a)
	case p.IsWord(lex.KwAdd) && p.WordAhead(1, lex.KwGenerated):
		p.Next()
		var kind string
		if kind, _, a.Always, a.Sequence = p.generated(); kind != "IDENTITY" {
			p.Fail()
		}
		a.Kind = "ADD IDENTITY"
		return a, true
	case p.AcceptWord(lex.KwDrop):
		if p.AcceptWord(lex.KwDefault) {
			a.Kind = "DROP DEFAULT"
			return a, true
		}
		if p.AcceptWord(lex.KwNot) {
			p.ExpectWord(lex.KwNull)
			a.Kind = "DROP NOT NULL"
			return a, true
		}
		if p.AcceptWord(lex.KwIdentity) {
			a.Kind, a.IfExists = "DROP IDENTITY", p.ifExists()
			return a, true
		}
		if p.AcceptWord(lex.KwExpression) {
			a.Kind, a.IfExists = "DROP EXPRESSION", p.ifExists()
			return a, true
		}
	}
	return a, false
}

// setIdentity reads SET GENERATED, SET followed by an option of a sequence, and RESTART, as
// many as there are.
func (p *parser) setIdentity(a ast.AlterAction) (ast.AlterAction, bool) {
	a.Kind = "SET IDENTITY"
	for {
		switch {
		case p.IsWord(lex.KwSet) && p.WordAhead(1, lex.KwGenerated):
			p.Next()
			p.Next()
			a.Generated = true
			if a.Always = p.AcceptWord(lex.KwAlways); !a.Always {
				p.ExpectWord(lex.KwBy, lex.KwDefault)
			}
			continue
		case p.IsWord(lex.KwRestart):
		case p.IsWord(lex.KwSet):
			p.Next()
		default:
			return a, true
		}
		o, ok := p.sequenceOption()
		if !ok {
			return a, false
		}
		a.Sequence = append(a.Sequence, o)
	}
}

// newType reads what follows ALTER COLUMN … TYPE.
func (p *parser) newType(a ast.AlterAction) ast.AlterAction {
	a.Kind, a.Type = "ALTER TYPE", p.typeName()
	if p.AcceptWord(lex.KwCollate) {
		n := p.name()
		a.Collation = &n
	}
	if p.AcceptWord(lex.KwUsing) {
		a.Expr = p.expr()
	}
	return a
}
