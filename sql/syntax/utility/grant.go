package utility

import (
	"strings"

	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
	"github.com/dejaq/fasti/sql/syntax/lex"
)

// grantable are the objects behind ON; a plain name is a table.
var grantable = [...]string{
	"all tables in schema=TABLES", "all sequences in schema=SEQUENCES", "all functions in schema=FUNCTIONS",
	"all procedures in schema=PROCEDURES", "all routines in schema=ROUTINES",
	"table", "sequence", "schema", "database", "type", "domain", "function", "procedure", "routine", "language",
	"large object", "tablespace", "parameter", "foreign data wrapper", "foreign server",
}

// grant reads GRANT and REVOKE.
func (p *parser) grant() ast.Stmt {
	pos := p.Pos()
	s := &ast.Grant{Pos: pos, Revoke: p.Next().Word == lex.KwRevoke}
	isOfRole := false
	if s.Revoke {
		switch {
		case p.IsWord(lex.KwGrant) && p.WordAhead(1, lex.KwOption):
			p.ExpectWord(lex.KwGrant, lex.KwOption, lex.KwFor)
			s.Option = true
		case p.Tok().IsColID() && p.WordAhead(1, lex.KwOption):
			p.membershipOption(s, p.Pos(), p.ColID(), false)
			s.Option, isOfRole = true, true
			p.ExpectWord(lex.KwOption, lex.KwFor)
		}
	}
	all := p.privileges(s)
	switch {
	case !isOfRole && p.AcceptWord(lex.KwOn):
		p.grantTarget(s)
	case all, s.Option && !isOfRole:
		p.Fail()
	}
	p.grantees(s)
	s.Source = p.source(pos)
	return s
}

// privileges reads the list of privileges, or of roles; all reports ALL.
func (p *parser) privileges(s *ast.Grant) (all bool) {
	if p.AcceptWord(lex.KwAll) {
		p.AcceptWord(lex.KwPrivileges)
		if p.Is(lex.LParen) {
			s.Cols = plain(p.columns())
		}
		return true
	}
	for {
		i := ast.PrivilegeItem{Pos: p.Pos()}
		switch p.Tok().Word {
		case lex.KwSelect, lex.KwReferences, lex.KwCreate:
			i.Name = p.Next().Text
		default:
			i.Name = p.ColID()
		}
		if p.Is(lex.LParen) {
			i.Cols = plain(p.columns())
		}
		s.Privileges = append(s.Privileges, i)
		if !p.Accept(lex.Comma) {
			return false
		}
	}
}

// grantTarget reads what stands behind ON.
func (p *parser) grantTarget(s *ast.Grant) {
	s.Kind = "TABLE"
	// Such a word alone is the name of a table.
	if alone := p.WordAhead(1, lex.KwFrom) || p.WordAhead(1, lex.KwTo); !alone || !p.Tok().IsColID() {
		if k, ok := p.phrase(grantable[:]); ok {
			s.Kind = k
		}
	}
	for {
		switch s.Kind {
		case "TABLE", "SEQUENCE", "TYPE", "DOMAIN":
			s.Names = append(s.Names, p.name())
		case "FUNCTION", "PROCEDURE", "ROUTINE":
			pos := p.Pos()
			s.Functions = append(s.Functions, p.functionRef(s.Kind))
			s.Names = append(s.Names, ast.Name{Pos: pos, Parts: []string{p.source(pos)}})
		case "LARGE OBJECT":
			p.number()
		case "PARAMETER":
			s.Names = append(s.Names, ast.Name{Pos: p.Pos(), Parts: []string{p.variable()}})
		default:
			s.Names = append(s.Names, ast.Name{Pos: p.Pos(), Parts: []string{p.ColID()}})
		}
		if !p.Accept(lex.Comma) {
			return
		}
	}
}

// grantees reads TO or FROM with what follows.
func (p *parser) grantees(s *ast.Grant) {
	if s.Revoke {
		p.ExpectWord(lex.KwFrom)
	} else {
		p.ExpectWord(lex.KwTo)
	}
	for {
		if s.Kind != "" && p.IsWord(lex.KwGroup) && !p.endsAfter(1) && p.Ahead(1).Kind != lex.Comma {
			p.Next()
		}
		s.Grantees = append(s.Grantees, p.roleName())
		if !p.Accept(lex.Comma) {
			break
		}
	}
	if !s.Revoke && p.AcceptWord(lex.KwWith) {
		if s.Kind == "" {
			p.membershipOptions(s)
		} else {
			p.ExpectWord(lex.KwGrant, lex.KwOption)
			s.Option = true
		}
	}
	if p.AcceptWord(lex.KwGranted) {
		p.ExpectWord(lex.KwBy)
		s.GrantedBy = p.roleName()
	}
	if s.Revoke {
		s.Cascade = p.dropBehavior()
	}
}

// membershipOptions reads what follows WITH in the GRANT of a role.
func (p *parser) membershipOptions(s *ast.Grant) {
	for more := true; more; more = p.Accept(lex.Comma) {
		pos, name := p.Pos(), p.Label()
		on := p.AcceptWord(lex.KwOption) || p.AcceptWord(lex.KwTrue)
		if !on {
			p.ExpectWord(lex.KwFalse)
		}
		p.membershipOption(s, pos, name, on)
	}
}

func (p *parser) membershipOption(s *ast.Grant, pos int, name string, on bool) {
	switch name {
	case "admin":
		s.Membership.Admin = &on
	case "inherit":
		s.Membership.Inherit = &on
	case "set":
		s.Membership.Set = &on
	default:
		p.later(sqlerr.New(sqlerr.SyntaxError, "unrecognized role option \"%s\"", name).At(pos))
	}
}

// defaultKinds are the objects that ALTER DEFAULT PRIVILEGES speaks of.
var defaultKinds = [...]string{"tables", "sequences", "functions", "routines=FUNCTIONS", "types", "schemas"}

// defaultPrivileges reads what follows ALTER DEFAULT PRIVILEGES.
func (p *parser) defaultPrivileges(pos int) ast.Stmt {
	s := &ast.DefaultPrivileges{Pos: pos}
	for {
		if p.AcceptWord(lex.KwIn) {
			p.ExpectWord(lex.KwSchema)
			for {
				s.Schemas = append(s.Schemas, p.ColID())
				if !p.Accept(lex.Comma) {
					break
				}
			}
			continue
		}
		if !p.AcceptWord(lex.KwFor) {
			break
		}
		if !p.AcceptWord(lex.KwRole) {
			p.ExpectWord(lex.KwUser)
		}
		s.Roles = append(s.Roles, p.roleNames()...)
	}
	g := &s.Grant
	g.Pos = p.Pos()
	switch {
	case p.AcceptWord(lex.KwGrant):
	case p.AcceptWord(lex.KwRevoke):
		g.Revoke = true
		if p.AcceptWord(lex.KwGrant) {
			p.ExpectWord(lex.KwOption, lex.KwFor)
			g.Option = true
		}
	default:
		p.Fail()
	}
	p.privileges(g)
	p.ExpectWord(lex.KwOn)
	kind, ok := p.phrase(defaultKinds[:])
	if !ok {
		p.later(sqlerr.NotSupported("ALTER DEFAULT PRIVILEGES ON LARGE OBJECTS").At(p.Pos()))
		p.ExpectWord(lex.KwLarge)
		if !p.IsName("objects") {
			p.Fail()
		}
		p.Next()
	}
	g.Kind = strings.ToUpper(kind)
	p.grantees(g)
	s.Source = p.source(pos)
	return s
}
