package utility

import (
	"strconv"
	"strings"

	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
	"github.com/dejaq/fasti/sql/syntax/lex"
)

// roleKinds are the words behind CREATE, ALTER and DROP that mean a role.
var roleKinds = [...]string{"role", "user", "group"}

// role reads CREATE, ALTER and DROP of roles, DROP OWNED, REASSIGN OWNED and ALTER
// DEFAULT PRIVILEGES; nil, with nothing taken, for anything else.
func (p *parser) role() ast.Stmt {
	start, pos := p.I, p.Pos()
	verb := p.Next().Text
	if verb != "create" && p.AcceptWord(lex.KwOwned, lex.KwBy) {
		return p.owned(pos, verb)
	}
	if verb == "alter" && p.AcceptWord(lex.KwDefault, lex.KwPrivileges) {
		return p.defaultPrivileges(pos)
	}
	kind, ok := p.phrase(roleKinds[:])
	if !ok || verb == "reassign" || kind == "USER" && p.IsWord(lex.KwMapping) {
		p.I = start
		return nil
	}
	if verb == "drop" {
		s := &ast.Drop{Pos: pos, Kind: "ROLE", IfExists: p.ifExists()}
		for {
			s.Names = append(s.Names, ast.Name{Pos: p.Pos(), Parts: []string{p.roleName()}})
			if !p.Accept(lex.Comma) {
				break
			}
		}
		s.Source = p.source(pos)
		return s
	}
	s := &ast.CreateRole{Pos: pos, Kind: kind, Alter: verb == "alter"}
	s.IfNotExists = !s.Alter && p.r.Shape.Cockroach && p.WordAhead(1, lex.KwNot) && p.ifNotExists()
	if s.Alter && kind != "GROUP" && p.IsWord(lex.KwAll) {
		p.Next()
	} else {
		s.Name = p.roleName()
	}
	switch {
	case !s.Alter:
		p.AcceptWord(lex.KwWith)
		s.Options = p.roleOptions(false)
	case p.IsWord(lex.KwRename), kind == "GROUP", s.Name == "", p.IsWord(lex.KwIn), p.IsWord(lex.KwSet), p.IsWord(lex.KwReset):
		s.Options = []ast.RoleOption{p.alterRole(kind)}
	default:
		p.AcceptWord(lex.KwWith)
		s.Options = p.roleOptions(true)
	}
	s.Source = p.source(pos)
	return s
}

// alterRole reads RENAME TO, [IN DATABASE …] SET and RESET, or ADD USER and DROP
// USER of a group.
func (p *parser) alterRole(kind string) ast.RoleOption {
	o := ast.RoleOption{Pos: p.Pos()}
	switch {
	case p.AcceptWord(lex.KwRename):
		p.ExpectWord(lex.KwTo)
		o.Kind, o.Roles = "RENAME", []string{p.roleName()}
		return o
	case kind == "GROUP":
		o.Kind = "ADD USER"
		if !p.AcceptWord(lex.KwAdd) {
			p.ExpectWord(lex.KwDrop)
			o.Kind = "DROP USER"
		}
		p.ExpectWord(lex.KwUser)
		o.Roles = p.roleNames()
		return o
	}
	if p.AcceptWord(lex.KwIn) {
		p.ExpectWord(lex.KwDatabase)
		o.Database = p.ColID()
	}
	o.Kind, o.Set = "SET", p.setting(o.Pos)
	return o
}

// setting reads SET or RESET behind ALTER ROLE and ALTER DATABASE, which begins at pos.
func (p *parser) setting(pos int) *ast.SetVar {
	var stmt ast.Stmt
	switch {
	case p.IsWord(lex.KwSet):
		stmt = p.set()
	case p.IsWord(lex.KwReset):
		stmt = p.reset()
	default:
		p.Fail()
	}
	set, ok := stmt.(*ast.SetVar)
	if !ok || set.Local {
		p.Raisef(sqlerr.SyntaxError, pos, "syntax error in the setting of a role")
	}
	return set
}

// roleNames reads a list of roles.
func (p *parser) roleNames() []string {
	var names []string
	for {
		names = append(names, p.roleName())
		if !p.Accept(lex.Comma) {
			return names
		}
	}
}

// roleWords are the attributes of a role, each with NO in front too.
var roleWords = [...]string{"superuser", "inherit", "createrole", "createdb", "login", "replication", "bypassrls"}

// roleOptions reads the options of CREATE ROLE or ALTER ROLE.
func (p *parser) roleOptions(alter bool) []ast.RoleOption {
	var options []ast.RoleOption
	for !p.atEnd() {
		switch p.Tok().Word {
		case lex.KwCreate, lex.KwGrant: // the next element of CREATE SCHEMA
			return options
		}
		options = append(options, p.roleOption(alter))
	}
	return options
}

func (p *parser) roleOption(alter bool) ast.RoleOption {
	t := p.Tok()
	o := ast.RoleOption{Pos: int(t.Pos)}
	if t.Kind != lex.Ident {
		p.Fail()
	}
	for _, w := range roleWords {
		if strings.TrimPrefix(t.Text, "no") == w {
			p.Next()
			o.Kind = strings.ToUpper(t.Text)
			return o
		}
	}
	switch t.Text {
	case "connection":
		p.Next()
		p.ExpectWord(lex.KwLimit)
		n, err := strconv.ParseInt(p.number().(*ast.Const).Raw, 10, 32)
		if err != nil {
			p.FailAt(p.I - 1)
		}
		o.Kind, o.Limit = "CONNECTION LIMIT", int(n)
	case "password", "encrypted":
		if p.Next(); t.Text == "encrypted" {
			p.ExpectWord(lex.KwPassword)
		}
		o.Kind = "PASSWORD"
		if t.Text == "encrypted" || !p.AcceptWord(lex.KwNull) {
			text := p.str()
			o.Text = &text
		}
	case "unencrypted":
		p.Next()
		p.ExpectWord(lex.KwPassword)
		p.str()
		p.later(sqlerr.New(sqlerr.FeatureNotSupported, "UNENCRYPTED PASSWORD is no longer supported").
			WithHint("Remove UNENCRYPTED to store the password in encrypted form instead.").At(o.Pos))
	case "valid":
		p.Next()
		p.ExpectWord(lex.KwUntil)
		text := p.str()
		o.Kind, o.Text = "VALID UNTIL", &text
	case "sysid":
		p.Next()
		p.Expect(lex.Integer)
		o.Kind = "SYSID"
	case "role", "user":
		p.Next()
		o.Kind, o.Roles = "ROLE", p.roleNames()
		if alter && t.Text == "role" {
			p.FailAt(p.I - 1)
		}
	case "admin":
		p.Next()
		o.Kind, o.Roles = "ADMIN", p.roleNames()
	case "in":
		p.Next()
		if !p.AcceptWord(lex.KwRole) && !p.AcceptWord(lex.KwGroup) {
			p.Fail()
		}
		o.Kind, o.Roles = "IN ROLE", p.roleNames()
	default:
		p.Raisef(sqlerr.SyntaxError, o.Pos, "unrecognized role option \"%s\"", t.Text)
	}
	return o
}

// owned reads what follows DROP OWNED BY and REASSIGN OWNED BY.
func (p *parser) owned(pos int, verb string) ast.Stmt {
	s := &ast.Owned{Pos: pos, Roles: p.roleNames()}
	if verb == "reassign" {
		p.ExpectWord(lex.KwTo)
		s.To = p.roleName()
	} else {
		s.Cascade = p.dropBehavior()
	}
	s.Source = p.source(pos)
	return s
}
