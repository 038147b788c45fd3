package utility

import (
	"strings"

	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
	"github.com/dejaq/fasti/sql/syntax/lex"
)

// indexStatement reads CREATE, DROP and ALTER INDEX and REINDEX. It returns nil, and
// takes nothing, for other statements.
func (p *parser) indexStatement() ast.Stmt {
	start, pos := p.I, p.Pos()
	var s ast.Stmt
	switch p.Next().Word {
	case lex.KwCreate:
		c := &ast.CreateIndex{Pos: pos, Unique: p.AcceptWord(lex.KwUnique)}
		if p.AcceptWord(lex.KwIndex) {
			s = p.createIndex(c)
		}
	case lex.KwDrop:
		if p.AcceptWord(lex.KwIndex) {
			s = p.dropIndex(pos)
		}
	case lex.KwAlter:
		if p.AcceptWord(lex.KwIndex) {
			s = p.renameIndex(pos)
		}
	case lex.KwReindex:
		s = p.reindex(pos)
	}
	if s == nil {
		p.I = start
	}
	return s
}

func (p *parser) createIndex(c *ast.CreateIndex) ast.Stmt {
	c.Concurrently = p.AcceptWord(lex.KwConcurrently)
	if p.IsWord(lex.KwIf) && p.WordAhead(1, lex.KwNot) {
		p.Next()
		p.Next()
		p.ExpectWord(lex.KwExists)
		c.IfNotExists = true
	}
	if c.IfNotExists || !p.IsWord(lex.KwOn) {
		c.Name = p.ColID()
	}
	p.ExpectWord(lex.KwOn)
	c.Only = p.AcceptWord(lex.KwOnly)
	c.Table = p.name()
	if p.AcceptWord(lex.KwUsing) {
		c.Method = p.ColID()
	}
	p.indexBody(c)
	if p.AcceptWord(lex.KwNulls) {
		c.NullsNotDistinct = p.AcceptWord(lex.KwNot)
		p.ExpectWord(lex.KwDistinct)
	}
	if p.AcceptWord(lex.KwWith) {
		c.Options = p.relOptions()
	}
	if p.AcceptWord(lex.KwTablespace) {
		p.tablespace()
	}
	if p.AcceptWord(lex.KwWhere) {
		c.Where = p.expr()
	}
	c.Source = p.source(c.Pos)
	return c
}

// indexBody reads the keys of an index and the columns beside them.
func (p *parser) indexBody(c *ast.CreateIndex) {
	p.Expect(lex.LParen)
	for {
		c.Keys = append(c.Keys, p.indexKey())
		if !p.Accept(lex.Comma) {
			break
		}
	}
	p.Expect(lex.RParen)
	if p.IsWord(lex.KwInclude) || p.r.Shape.Cockroach && (p.IsName("storing") || p.IsName("covering")) {
		p.Next()
		c.Include = p.columns()
	}
	if p.r.Shape.Cockroach {
		p.hashSharding()
	}
}

// unorderedKey reads a key of an index or of PARTITION BY, up to its operator class.
func (p *parser) unorderedKey() ast.IndexKey {
	k := ast.IndexKey{Pos: p.Pos()}
	start := p.I
	p.skipIndexKey()
	end := p.I
	p.I = start
	if k.Expr = p.expr(); p.I > end {
		p.FailAt(end)
	}
	k.Text = p.source(k.Pos)
	if p.Tok().IsColID() && !p.IsWord(lex.KwNulls) {
		class := p.name()
		k.Class = &class
		if p.Is(lex.LParen) {
			// The length of a signature only tunes a GiST index, and those are not built.
			if p.Ahead(1).Text != "siglen" {
				p.later(sqlerr.NotSupported("parameters of an operator class").At(p.Pos()))
			}
			p.brackets()
		}
	}
	return k
}

func (p *parser) indexKey() ast.IndexKey {
	k := p.unorderedKey()
	switch {
	case p.AcceptWord(lex.KwAsc):
	case p.AcceptWord(lex.KwDesc):
		k.Desc, k.NullsFirst = true, true
	}
	if p.AcceptWord(lex.KwNulls) {
		if k.NullsFirst = p.AcceptWord(lex.KwFirst); !k.NullsFirst {
			p.ExpectWord(lex.KwLast)
		}
	}
	return k
}

// skipIndexKey passes what may be a key: a column, a call or brackets, and a collation.
func (p *parser) skipIndexKey() {
	switch {
	case p.Is(lex.LParen):
	case p.Is(lex.Ident) && p.Ahead(1).Kind == lex.LParen: // also CAST and its like
		p.Next()
	default:
		p.name()
	}
	if p.Is(lex.LParen) {
		p.brackets()
	}
	if p.AcceptWord(lex.KwCollate) {
		p.name()
	}
}

func (p *parser) dropIndex(pos int) ast.Stmt {
	d := &ast.DropIndex{Pos: pos}
	d.Concurrently = p.AcceptWord(lex.KwConcurrently)
	d.IfExists = p.ifExists()
	for {
		d.Names = append(d.Names, p.name())
		if !p.Accept(lex.Comma) {
			break
		}
	}
	d.Cascade = p.dropBehavior()
	d.Source = p.source(pos)
	return d
}

// renameIndex reads ALTER INDEX … RENAME TO, SET TABLESPACE, SET STATISTICS and ATTACH PARTITION; nil for its other forms.
func (p *parser) renameIndex(pos int) ast.Stmt {
	r := &ast.RenameIndex{Pos: pos}
	if p.IsWord(lex.KwAll) {
		return nil
	}
	r.IfExists = p.ifExists()
	r.Name = p.name()
	if !r.IfExists && p.AcceptWord(lex.KwAttach, lex.KwPartition) {
		return &ast.AttachIndex{Pos: pos, Parent: r.Name, Child: p.name(), Source: p.source(pos)}
	}
	if p.AcceptWord(lex.KwSet, lex.KwTablespace) {
		p.tablespace()
		r.Source = p.source(pos)
		return r
	}
	if p.AcceptWord(lex.KwAlter) {
		if p.AcceptWord(lex.KwColumn); p.Is(lex.Integer) {
			p.number()
		} else {
			p.ColID()
		}
		if !p.AcceptWord(lex.KwSet, lex.KwStatistics) {
			return nil
		}
		if !p.AcceptWord(lex.KwDefault) {
			p.number()
		}
		r.Source = p.source(pos)
		return r
	}
	if !p.AcceptWord(lex.KwRename) {
		return nil
	}
	p.ExpectWord(lex.KwTo)
	r.To = p.ColID()
	r.Source = p.source(pos)
	return r
}

func (p *parser) reindex(pos int) ast.Stmt {
	r := &ast.Reindex{Pos: pos}
	if p.Accept(lex.LParen) {
		for more := true; more; more = p.Accept(lex.Comma) {
			o := ast.Option{Pos: p.Pos(), Name: p.nonReserved()}
			if !p.Is(lex.Comma) && !p.Is(lex.RParen) {
				o.Value = p.value()
			}
			if o.Name == "concurrently" { // VERBOSE and TABLESPACE have no effect
				r.Concurrently = p.boolean(o)
			}
		}
		p.Expect(lex.RParen)
	}
	switch p.Tok().Word {
	case lex.KwIndex, lex.KwTable, lex.KwSchema, lex.KwDatabase, lex.KwSystem:
		r.Kind = strings.ToUpper(p.Next().Word.String())
	default:
		p.Fail()
	}
	r.Concurrently = p.AcceptWord(lex.KwConcurrently) || r.Concurrently
	if !p.atEnd() || r.Kind != "DATABASE" && r.Kind != "SYSTEM" {
		r.Name = p.name()
	}
	r.Source = p.source(pos)
	return r
}
