package utility

import (
	"strconv"
	"strings"

	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
	"github.com/dejaq/fasti/sql/syntax/lex"
)

// partitionBy reads PARTITION BY, if it follows.
func (p *parser) partitionBy(t *table) {
	by := &ast.PartitionBy{Pos: p.Pos()}
	if !p.AcceptWord(lex.KwPartition) {
		return
	}
	p.ExpectWord(lex.KwBy)
	by.Strategy = strings.ToLower(p.ColID())
	p.Expect(lex.LParen)
	for more := true; more; more = p.Accept(lex.Comma) {
		by.Keys = append(by.Keys, p.unorderedKey())
	}
	p.Expect(lex.RParen)
	by.Source = p.source(by.Pos)
	t.PartitionBy = by
}

// partitionOf reads CREATE TABLE from PARTITION OF on.
func (p *parser) partitionOf(t *table) {
	p.ExpectWord(lex.KwPartition, lex.KwOf)
	t.PartitionOf = &ast.Partition{Table: p.name()}
	if p.Accept(lex.LParen) {
		for more := true; more; more = p.Accept(lex.Comma) {
			if p.startsTableConstraint() {
				t.Constraints = append(t.Constraints, p.tableConstraint(t))
				continue
			}
			// The column has the type of the parent's.
			c := ast.ColumnDef{Pos: p.Pos(), Name: p.ColID()}
			if p.AcceptWord(lex.KwWith) {
				p.ExpectWord(lex.KwOptions)
			}
			t.Columns = append(t.Columns, p.columnConstraints(t, c))
		}
		p.Expect(lex.RParen)
	}
	t.PartitionOf.Bound = p.partitionBound()
	p.partitionBy(t)
	p.tableOptions(t, false)
}

func (p *parser) partitionBound() *ast.PartitionBound {
	b := &ast.PartitionBound{Pos: p.Pos(), Kind: "DEFAULT"}
	if !p.AcceptWord(lex.KwDefault) {
		p.ExpectWord(lex.KwFor, lex.KwValues)
		switch {
		case p.AcceptWord(lex.KwIn):
			b.Kind, b.In = "LIST", p.boundValues()
		case p.AcceptWord(lex.KwWith):
			p.hashBound(b)
		default:
			p.ExpectWord(lex.KwFrom)
			b.Kind, b.From = "RANGE", p.boundValues()
			p.ExpectWord(lex.KwTo)
			b.To = p.boundValues()
		}
	}
	b.Source = p.source(b.Pos)
	return b
}

func (p *parser) boundValues() (list []ast.Expr) {
	p.Expect(lex.LParen)
	for more := true; more; more = p.Accept(lex.Comma) {
		list = append(list, p.expr())
	}
	p.Expect(lex.RParen)
	return list
}

// hashBound reads (MODULUS n, REMAINDER n), in either order.
func (p *parser) hashBound(b *ast.PartitionBound) {
	b.Kind, b.Modulus, b.Remainder = "HASH", -1, -1
	p.Expect(lex.LParen)
	for more := true; more; more = p.Accept(lex.Comma) {
		pos, name := p.Pos(), p.ColID()
		n, err := strconv.ParseInt(p.Tok().Text, 10, 32)
		if err != nil {
			p.Fail()
		}
		p.Expect(lex.Integer)
		switch field := map[string]*int{"modulus": &b.Modulus, "remainder": &b.Remainder}[name]; {
		case field == nil:
			p.later(sqlerr.New(sqlerr.SyntaxError, "unrecognized hash partition bound specification \"%s\"", name).At(pos))
		case *field >= 0:
			p.later(sqlerr.New(sqlerr.DuplicateObject, "%s for hash partition provided more than once", name).At(pos))
		default:
			*field = int(n)
		}
	}
	p.Expect(lex.RParen)
	if b.Modulus < 0 {
		p.later(sqlerr.New(sqlerr.SyntaxError, "modulus for hash partition must be specified"))
	} else if b.Remainder < 0 {
		p.later(sqlerr.New(sqlerr.SyntaxError, "remainder for hash partition must be specified"))
	}
}

// partitionAction reads ATTACH or DETACH PARTITION, which is the only action of its statement.
func (p *parser) partitionAction() ast.AlterAction {
	a := ast.AlterAction{Pos: p.Pos(), Kind: "DETACH PARTITION"}
	attaches := p.Next().Word == lex.KwAttach
	p.ExpectWord(lex.KwPartition)
	a.Partition = &ast.Partition{Table: p.name()}
	switch {
	case attaches:
		a.Kind, a.Partition.Bound = "ATTACH PARTITION", p.partitionBound()
	case p.AcceptWord(lex.KwFinalize):
		a.To = "FINALIZE"
	default:
		p.AcceptWord(lex.KwConcurrently)
	}
	if !p.atEnd() {
		p.Fail()
	}
	return a
}
