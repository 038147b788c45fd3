package utility

import (
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
	"github.com/dejaq/fasti/sql/syntax/lex"
)

// createAggregate reads what follows CREATE AGGREGATE.
func (p *parser) createAggregate(s *ast.CreateAggregate) ast.Stmt {
	s.Name = p.functionName()
	// The old form has no list of parameters, and names its one argument in the attribute BASETYPE.
	isOldForm := p.Ahead(2).Kind == lex.Op && p.Ahead(2).Text == "="
	if !isOldForm {
		s.Params = p.aggregateParams()
	}
	p.Expect(lex.LParen)
	for more := true; more; more = p.Accept(lex.Comma) {
		switch o := p.aggregateOption(); {
		case !isOldForm || o.Name != "basetype":
			s.Options = append(s.Options, o)
		case o.Type != nil && o.Type.Name.Parts[0] != "any" && o.Type.Name.Parts[0] != "ANY":
			s.Params = []ast.FunctionParam{{Type: *o.Type}}
		}
	}
	p.Expect(lex.RParen)
	s.Source = p.source(s.Pos)
	return s
}

// aggregateParams reads the parameters of an aggregate, which are (*) if it has none.
func (p *parser) aggregateParams() (list []ast.FunctionParam) {
	p.Expect(lex.LParen)
	for more := !p.AcceptOp("*"); more; more = p.Accept(lex.Comma) || p.IsWord(lex.KwOrder) {
		if pos := p.Pos(); p.AcceptWord(lex.KwOrder, lex.KwBy) {
			p.later(sqlerr.NotSupported("a user-defined ordered-set aggregate").At(pos))
		}
		pos, param := p.Pos(), p.functionParam()
		if param.Mode == "OUT" || param.Mode == "INOUT" {
			p.Raisef(sqlerr.FeatureNotSupported, pos, "aggregates cannot have output arguments")
		}
		list = append(list, param)
	}
	p.Expect(lex.RParen)
	return list
}

func (p *parser) aggregateOption() ast.AggregateOption {
	o := ast.AggregateOption{Pos: p.Pos(), Name: p.Label()}
	if !p.AcceptOp("=") {
		return o
	}
	switch t := p.Tok(); {
	case o.Name == "sortop" && p.AcceptWord(lex.KwOperator):
		from := p.Pos()
		p.brackets()
		o.Text = new(p.source(from))
	case o.Name == "sortop", t.Kind == lex.String, t.Kind == lex.Ident && t.Word.Class() == lex.Reserved:
		o.Text = new(p.Next().Text)
	case t.Kind == lex.Op, t.Kind == lex.Integer, t.Kind == lex.Decimal:
		o.Text = new(word(p.number()))
	default:
		o.Type = new(p.functionType())
	}
	return o
}
