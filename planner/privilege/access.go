package privilege

import (
	"slices"

	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// Access is what a statement does with one relation: it travels with the plan and
// is checked each time that the plan runs.
type Access struct {
	// Relation is a table, view or sequence; 0 for a system table that only
	// superusers read.
	Relation schema.ObjectID
	// Kind and Name are what the error calls it.
	Kind, Name string
	// As is the role whose rights count, the owner of the view that names the
	// relation; 0: the role that runs the statement.
	As schema.ObjectID
	// Need are the privileges that are needed, all of them; with Any one is enough.
	Need schema.Privilege
	Any  bool
	// Unpopulated marks a materialized view that has no data, so that the statement cannot run.
	Unpopulated bool
	// IsKept marks a kept table.
	IsKept bool
	// Read, Inserted and Updated are the columns for which Select, Insert and Update
	// are enough; none: any one column.
	Read, Inserted, Updated []schema.ColumnID
	// Below is set for a view that the statement writes through. It is the access to the view's relation,
	// which needs Select only if the statement reads the view.
	Below *Access
	// OnCall marks the use of a sequence that is checked by each call, as in PostgreSQL. Check skips
	// it, so that a statement which never makes the call succeeds.
	OnCall bool
}

// SequenceCall returns what a call of nextval, currval or setval over a sequence needs.
func SequenceCall(function string, o *schema.Object) *Access {
	need := schema.Update
	switch function {
	case "nextval":
		need = schema.Usage | schema.Update
	case "currval":
		need = schema.Usage | schema.Select
	}
	return &Access{Relation: o.ID, Kind: o.Kind.String(), Name: o.Name, Need: need, Any: true}
}

// SystemColumn stands in Access.Read for ctid and its like, which no grant on columns gives: a ctid has the row's key.
const SystemColumn schema.ColumnID = 0

// Reads notes that the statement reads a column.
func (a *Access) Reads(c schema.ColumnID) {
	if a == nil {
		return
	}
	for x := a; x != nil; x = x.Below {
		x.Need |= schema.Select
	}
	if !slices.Contains(a.Read, c) {
		a.Read = append(a.Read, c)
	}
}

// Check returns 42501 for the first access that the role may not have. Relations
// that are gone are not its concern.
func Check(v *catalog.View, role schema.ObjectID, list []*Access) error {
	for _, a := range list {
		as := role
		if a.As != 0 {
			as = a.As
		}
		if !a.OnCall && !a.allowed(v, as) {
			return Denied(a.Kind, a.Name)
		}
	}
	return nil
}

// Denied is the error of a missing privilege.
func Denied(kind, name string) *sqlerr.Error {
	return sqlerr.New(sqlerr.InsufficientPrivilege, "permission denied for %s %s", kind, name)
}

func (a *Access) allowed(v *catalog.View, role schema.ObjectID) bool {
	if Superuser(v, role) {
		return true
	}
	var target Target
	var columns []schema.Column
	if t := v.TableByID(schema.TableID(a.Relation)); t != nil {
		if t.Kept != nil {
			return false // it has lost the grants and policies that protected its rows
		}
		target, columns = Table(t), t.Columns
	} else if o := v.ObjectByID(a.Relation); o != nil {
		target = Object(o)
		if o.View != nil {
			columns = o.View.Columns
		}
	} else {
		return a.Relation != 0
	}
	have, _ := Rights(v, role, target)
	missing := a.Need &^ have
	switch {
	case missing == 0, a.Any && have&a.Need != 0:
		return true
	case a.Any, missing&^(schema.Select|schema.Insert|schema.Update) != 0, columns == nil,
		missing&schema.Select != 0 && slices.Contains(a.Read, SystemColumn):
		return false
	}
	for _, x := range []struct {
		p    schema.Privilege
		cols []schema.ColumnID
	}{{schema.Select, a.Read}, {schema.Insert, a.Inserted}, {schema.Update, a.Updated}} {
		if missing&x.p != 0 && !onColumns(v, role, target.Owner, columns, x.cols, x.p) {
			return false
		}
	}
	return true
}

// onColumns reports whether a role has a privilege on each of the columns, or for
// none on any.
func onColumns(v *catalog.View, role, own schema.ObjectID, columns []schema.Column, ids []schema.ColumnID, p schema.Privilege) bool {
	for i := range columns {
		if len(ids) > 0 && !slices.Contains(ids, columns[i].ID) {
			continue
		}
		have, _ := Rights(v, role, Column(&columns[i], own))
		if granted := have&p != 0; granted != (len(ids) > 0) {
			return granted
		}
	}
	return len(ids) > 0
}
