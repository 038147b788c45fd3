package acl

import (
	"slices"
	"strings"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/privilege"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// onBuiltin applies the statement to a function, a language or a type that the system has.
// Everybody may use those, so a grant says what is true already, and only taking that
// from PUBLIC would change something.
func (g *grants) onBuiltin(kind, name string) error {
	none := []schema.Grant(nil)
	target := privilege.Target{Kind: kind, Name: name, Owner: schema.BootstrapRole}
	if err := g.apply(target, g.whole, g.all, nil, func() *[]schema.Grant { return &none }); err != nil {
		return err
	}
	if g.Revoke && !g.Option && slices.Contains(g.grantees, 0) {
		return sqlerr.NotSupported("REVOKE ON %s from PUBLIC", g.Kind).At(g.Pos)
	}
	return nil
}

// builtinFunction finds a function as GRANT names it, with or without its arguments.
func (g *grants) builtinFunction(text string) (name string, err error) {
	name, _, args := strings.Cut(text, "(")
	reg := types.Regproc
	if args {
		reg = types.Regprocedure
	}
	_, err = g.Options.Values.Names.NameOID(reg, text)
	return name[strings.LastIndexByte(name, '.')+1:], err
}

// builtinLanguage finds a language.
func builtinLanguage(name string) error {
	switch name {
	case "sql", "plpgsql":
		return nil
	case "c", "internal":
		return sqlerr.New(sqlerr.WrongObjectType, "language \"%s\" is not trusted", name).
			WithDetail("GRANT and REVOKE are not allowed on untrusted languages, because only superusers can use untrusted languages.")
	}
	return sqlerr.New(sqlerr.UndefinedObject, "language \"%s\" does not exist", name)
}
