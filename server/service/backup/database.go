package backup

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// selectDatabase reduces the wanted descriptors to one database, and the missing roles that it names.
func (p *planner) selectDatabase() (err error) {
	all := p.wanted
	i := slices.IndexFunc(all, func(d descriptor) bool { return d.is(schema.DatabaseObject) && d.name() == p.def.Database })
	if i < 0 {
		return sqlerr.New(sqlerr.InvalidCatalogName, "the backup has no database %q", p.def.Database).
			WithHint("If it was dropped before this backup, choose an earlier one with --backup.")
	}
	name := cmp.Or(p.def.AsName, p.def.Database)
	if len(name) > maxNameBytes || strings.ContainsRune(name, 0) {
		return sqlerr.New(sqlerr.InvalidName, "the new name of the database must have at most %d bytes, and no zero byte", maxNameBytes)
	}
	p.database, all[i].object.Name = all[i].id(), name
	p.wanted = slices.DeleteFunc(slices.Clone(all), func(d descriptor) bool { return d.id() != p.database && d.database() != p.database })
	p.wanted, p.notes, err = repair(p.wanted, func(id schema.ObjectID) bool { return p.saved[id].is(schema.RoleObject) })
	isNamed := map[schema.ObjectID]bool{}
	for _, d := range p.wanted {
		d.eachID(func(id schema.ObjectID) { isNamed[id] = true })
	}
	for _, d := range all {
		if d.is(schema.RoleObject) && isNamed[d.id()] {
			p.provideRole(d)
		}
	}
	return err
}

// provideRole finds a role of the backup in the target, where it stays as it is, or else creates one of
// its name that can do nothing. Restoring the role itself could bring back a login that was dropped on
// purpose. Giving its objects to the current role would run its jobs, views and functions as a superuser.
func (p *planner) provideRole(d descriptor) {
	if old := p.existing(d); old.exists() {
		p.ids[d.id()] = old.id()
		return
	}
	if isFixed(d.id()) && p.Catalog.ObjectByID(d.id()) != nil {
		return // a built-in role that has been renamed
	}
	p.wanted = append(p.wanted, descriptor{object: &schema.Object{
		ID: d.id(), Kind: schema.RoleObject, Name: d.name(), Role: &schema.Role{Inherit: true, Limit: -1},
	}})
	p.notes = append(p.notes, fmt.Sprintf("%s was missing, and was created without LOGIN, other attributes and memberships", d))
}
