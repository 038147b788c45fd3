package shape

import (
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
	"github.com/dejaq/fasti/sql/syntax/lex"
)

// merge reads MERGE, whose frame is a DELETE; with is the fragment of its WITH clause.
func (p *parser) merge(with int) {
	node := Merge{Merge: &ast.Merge{Pos: p.Pos()}, With: with}
	p.Next()
	p.ExpectWord(lex.KwInto)
	node.Table = p.targetTable()
	p.emit("DELETE FROM ")
	head := p.add(nil)
	o := &p.outs[p.cur]
	o.text = appendNode(o.text, 't', head)
	p.ExpectWord(lex.KwUsing)
	fragment, outer := p.begin()
	p.emit("SELECT 1 FROM ")
	p.joinTree()
	p.end(outer)
	node.Source = fragment
	p.ExpectWord(lex.KwOn)
	node.On = p.alone()
	for first := true; first || p.IsWord(lex.KwWhen); first = false {
		w, cond := ast.MergeWhen{Pos: p.Pos()}, 0
		p.ExpectWord(lex.KwWhen)
		w.Matched = !p.AcceptWord(lex.KwNot)
		p.ExpectWord(lex.KwMatched)
		if !w.Matched && p.AcceptWord(lex.KwBy) && !p.acceptNames("target") {
			p.expectNames("source")
			w.Matched, w.BySource = true, true
		}
		if p.AcceptWord(lex.KwAnd) {
			cond = p.alone()
		}
		p.ExpectWord(lex.KwThen)
		node.Conds, node.Values = append(node.Conds, cond), append(node.Values, p.mergeAction(&w))
		node.Whens = append(node.Whens, w)
	}
	node.Returning, _ = p.returning(&node.Versions)
	p.nodes[head] = node
}

// alone reads an expression into a fragment.
func (p *parser) alone() int {
	fragment, outer := p.begin()
	p.emit("SELECT ")
	p.expr(levelAny)
	p.end(outer)
	return fragment
}

// mergeAction reads what a WHEN does and returns the fragment of its values, 0 for none.
func (p *parser) mergeAction(w *ast.MergeWhen) (values int) {
	switch {
	case p.AcceptWord(lex.KwDo):
		p.ExpectWord(lex.KwNothing)
		w.Action = "NOTHING"
	case w.Matched && p.AcceptWord(lex.KwDelete):
		w.Action = "DELETE"
	case w.Matched:
		p.ExpectWord(lex.KwUpdate, lex.KwSet)
		w.Action = "UPDATE"
		fragment, outer := p.begin()
		p.emit("UPDATE ")
		p.leaf(NoTable{})
		p.setList()
		p.end(outer)
		return fragment
	default:
		p.ExpectWord(lex.KwInsert)
		w.Action = "INSERT"
		return p.mergeInsert(w)
	}
	return 0
}

// mergeInsert reads the columns and the values of THEN INSERT.
func (p *parser) mergeInsert(w *ast.MergeWhen) (values int) {
	if p.AcceptWord(lex.KwDefault) {
		p.ExpectWord(lex.KwValues)
		return 0
	}
	if pos := p.Pos(); p.Is(lex.LParen) {
		var parts []int
		if w.Cols, parts = p.targetColumns(); parts != nil {
			p.raiseLater(sqlerr.NotSupported("assignment to an array element in MERGE").At(pos))
		}
	}
	if p.AcceptWord(lex.KwOverriding) {
		w.Overriding = "USER"
		if p.AcceptWord(lex.KwSystem) {
			w.Overriding = "SYSTEM"
		} else {
			p.ExpectWord(lex.KwUser)
		}
		p.ExpectWord(lex.KwValue)
	}
	p.ExpectWord(lex.KwValues)
	p.Expect(lex.LParen)
	fragment, outer := p.begin()
	p.emit("SELECT ")
	for {
		p.defalt = p.I
		p.expr(levelAny)
		if !p.Accept(lex.Comma) {
			break
		}
		p.emit(",")
	}
	p.end(outer)
	p.Expect(lex.RParen)
	return fragment
}
