package schema

import (
	"errors"
	"fmt"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"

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

const (
	objectComposite = 105 // message
	objectDomain    = 106 // message

	compositeColumn = 1 // message, repeated: a column of a table

	domainValue = 1 // message: a column of a table
	domainCheck = 2 // message, repeated: a check of a table
)

func (c *Composite) clone() *Composite {
	if c == nil {
		return nil
	}
	return &Composite{Columns: slices.Clone(c.Columns)}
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

func appendUserType(b []byte, o *Object) []byte {
	var m []byte
	switch {
	case o.Composite != nil:
		for i := range o.Composite.Columns {
			m = appendMessage(m, compositeColumn, appendColumn(nil, &o.Composite.Columns[i]))
		}
		return appendMessage(b, objectComposite, m)
	case o.Domain != nil:
		m = appendMessage(m, domainValue, appendColumn(nil, &o.Domain.Value))
		for i := range o.Domain.Checks {
			m = appendMessage(m, domainCheck, appendCheck(nil, &o.Domain.Checks[i]))
		}
		return appendMessage(b, objectDomain, m)
	}
	return b
}

func (c *Composite) field(num protowire.Number, f field) error {
	if num != compositeColumn {
		return nil
	}
	col, err := decodeColumn(f)
	c.Columns = append(c.Columns, col)
	return err
}

func (d *Domain) field(num protowire.Number, f field) (err error) {
	switch num {
	case domainValue:
		d.Value, err = decodeColumn(f)
	case domainCheck:
		var c Check
		c, err = decodeCheck(f)
		d.Checks = append(d.Checks, c)
	default: // a field of a later release
	}
	return err
}
