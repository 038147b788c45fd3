package schema

import (
	"errors"
	"fmt"
	"slices"

	"github.com/dejaq/fasti/meta/types"
)

// Composite is the body of a type that CREATE TYPE … AS (…) defines.
type Composite struct {
	// Columns are the attributes. They use the fields ID, Name, Type, Collation and Comment.
	Columns []Column
}

// Domain is the body of a domain.
type Domain struct {
	// Value describes the domain's values as a column without a name: its Type is the base type.
	// It also uses the fields NotNull, Default, Depends (of the default) and Collation.
	Value Column
	// Checks are the CHECK constraints, in which the column "value" stands for the value.
	Checks []Check
}

func (t *Composite) clone() *Composite {
	if t == nil {
		return nil
	}
	return &Composite{Columns: slices.Clone(t.Columns)}
}

func (d *Domain) clone() *Domain {
	if d == nil {
		return nil
	}
	c := &Domain{Value: d.Value, Checks: slices.Clone(d.Checks)}
	c.Value.Depends = slices.Clone(d.Value.Depends)
	return c
}

// TypedColumns returns the columns of a view, the attributes of a composite type or the value of a
// domain. The slice belongs to the descriptor, except for a domain.
func (o *Object) TypedColumns() []Column {
	switch {
	case o.View != nil:
		return o.View.Columns
	case o.Composite != nil:
		return o.Composite.Columns
	case o.Domain != nil:
		return []Column{o.Domain.Value}
	}
	return nil
}

func (o *Object) needsOfUserType(f func(Dependency)) {
	if o.Kind == TypeObject {
		needsOfColumns(o.TypedColumns(), f)
	}
}

// NeedsOfType calls f with the type, table or view that defines t, unless t is built in.
func NeedsOfType(t types.Type, f func(Dependency)) {
	switch {
	case t.Domain != nil:
		f(Dependency{ID: ObjectID(t.Domain.OID)})
	case t.Def != nil:
		f(Dependency{ID: ObjectID(t.Def.OID)})
	}
}

func (o *Object) validateUserType() error {
	if o.Composite == nil && o.Domain == nil {
		return nil
	}
	if o.Kind != TypeObject || len(o.Labels) > 0 || o.Composite != nil && o.Domain != nil {
		return errors.New("wrong body")
	}
	for _, c := range o.TypedColumns() {
		if !c.Type.ID.Valid() || c.Type.IsPseudo() {
			return fmt.Errorf("type %d cannot be stored", c.Type.ID)
		}
	}
	return nil
}
