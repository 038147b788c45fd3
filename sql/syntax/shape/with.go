package shape

import (
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
	"github.com/dejaq/fasti/sql/syntax/lex"
)

// withClause reads WITH and writes it with a blank behind it.
func (p *parser) withClause() (height int32) {
	withPos := p.Pos()
	p.Next()
	p.emit("WITH ")
	recursive := p.IsWord(lex.KwRecursive) && p.Ahead(1).IsColID()
	if recursive {
		p.Next()
		p.emit("RECURSIVE ")
	}
	for {
		c := CTE{WithPos: withPos, Recursive: recursive}
		c.Pos = p.Pos()
		c.Name = p.ColID()
		if p.Is(lex.LParen) {
			c.Cols = p.nameList()
		}
		p.ExpectWord(lex.KwAs)
		if p.AcceptWord(lex.KwMaterialized) {
			yes := true
			c.Materialized = &yes
		} else if p.AcceptWord(lex.KwNot) {
			p.ExpectWord(lex.KwMaterialized)
			no := false
			c.Materialized = &no
		}
		n := p.add(nil)
		o := &p.outs[p.cur]
		o.text = appendNode(o.text, 't', n)
		p.emit(" AS (")
		p.Expect(lex.LParen)
		switch w := p.Tok().Word; {
		case w == lex.KwInsert, w == lex.KwUpdate, w == lex.KwDelete, w == lex.KwMerge, w == lex.KwWith, p.upsertAhead():
			c.Body = p.statement()
			p.emit("SELECT 1")
		default:
			height = max(height, p.query().height)
		}
		p.Expect(lex.RParen)
		p.emit(")")
		c.Search, c.Cycle = p.search(), p.cycle()
		p.nodes[n] = c
		if !p.Accept(lex.Comma) {
			break
		}
		p.emit(", ")
	}
	p.emit(" ")
	return p.grow(height, 0)
}

// search reads the SEARCH clause of a recursive query, if there is one.
func (p *parser) search() *ast.Search {
	s := &ast.Search{Pos: p.Pos()}
	if !p.AcceptWord(lex.KwSearch) {
		return nil
	}
	if s.Breadth = p.AcceptWord(lex.KwBreadth); !s.Breadth {
		p.ExpectWord(lex.KwDepth)
	}
	p.ExpectWord(lex.KwFirst, lex.KwBy)
	s.By = p.columnList()
	p.ExpectWord(lex.KwSet)
	s.Set = p.ColID()
	return s
}

// cycle reads the CYCLE clause of a recursive query, if there is one.
func (p *parser) cycle() *ast.Cycle {
	c := &ast.Cycle{Pos: p.Pos()}
	if !p.AcceptWord(lex.KwCycle) {
		return nil
	}
	c.Cols = p.columnList()
	p.ExpectWord(lex.KwSet)
	c.Mark = p.ColID()
	if p.AcceptWord(lex.KwTo) {
		c.To = p.cycleMark()
		p.ExpectWord(lex.KwDefault)
		c.Default = p.cycleMark()
	}
	p.ExpectWord(lex.KwUsing)
	c.Path = p.ColID()
	return c
}

// columnList reads names without brackets around them.
func (p *parser) columnList() []string {
	list := []string{p.ColID()}
	for p.Accept(lex.Comma) {
		list = append(list, p.ColID())
	}
	return list
}

// cycleMark reads a constant.
func (p *parser) cycleMark() ast.Expr {
	if !p.Is(lex.Param) {
		if e := p.literal(); e != nil {
			return e
		}
	}
	p.Fail()
	return nil
}

// statement reads a query or a data-changing statement into fragments of its own
// and returns the number of its main one.
func (p *parser) statement() int {
	p.enter()
	main, outer := p.begin()
	with := 0
	withPos := p.Pos()
	if p.IsWord(lex.KwWith) {
		p.withClause()
		switch w := p.Tok().Word; {
		case w == lex.KwInsert, w == lex.KwUpdate, w == lex.KwDelete, w == lex.KwMerge, p.upsertAhead():
			p.emit("SELECT 1")
			with = main
			p.end(outer)
			main, outer = p.begin()
		default:
			if info := p.queryBody(); info.with {
				p.Raisef(sqlerr.SyntaxError, withPos, "multiple WITH clauses not allowed")
			}
			p.end(outer)
			p.leave()
			return main
		}
	}
	switch w := p.Tok().Word; {
	case w == lex.KwInsert, p.upsertAhead():
		p.insert(with)
	case w == lex.KwUpdate:
		p.update(with)
	case w == lex.KwDelete:
		p.delete(with)
	case w == lex.KwMerge:
		p.merge(with)
	default:
		p.query()
	}
	p.end(outer)
	p.leave()
	return main
}

// upsertAhead tells whether Cockroach's UPSERT follows.
func (p *parser) upsertAhead() bool {
	return p.o.Cockroach && p.IsName("upsert") && p.WordAhead(1, lex.KwInto)
}
