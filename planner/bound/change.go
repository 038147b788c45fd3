package bound

import (
	"cmp"
	"slices"

	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/physical"
)

// Change is a change of the catalog while a statement is bound: copies of the
// descriptors that it touches, and what is new.
type Change struct {
	View    *catalog.View
	Plan    physical.Change
	NextID  schema.ObjectID
	Tables  map[schema.TableID]*schema.Table
	Objects map[schema.ObjectID]*schema.Object
}

// NewChange begins a change of the catalog view v.
func NewChange(v *catalog.View) *Change {
	return &Change{
		View: v, Plan: physical.Change{Change: &schema.Change{At: v.DefinitionsRev()}}, NextID: schema.NewID,
		Tables: map[schema.TableID]*schema.Table{}, Objects: map[schema.ObjectID]*schema.Object{},
	}
}

// Table returns the copy of t that the change stores.
func (c *Change) Table(t *schema.Table) *schema.Table {
	if have := c.Tables[t.ID]; have != nil {
		return have
	}
	n := t.Clone()
	c.Tables[t.ID] = n
	c.Plan.Change.Tables = append(c.Plan.Change.Tables, n)
	return n
}

// Object returns the copy of o that the change stores.
func (c *Change) Object(o *schema.Object) *schema.Object {
	if have := c.Objects[o.ID]; have != nil {
		return have
	}
	n := o.Clone()
	c.Objects[o.ID] = n
	c.Plan.Change.Objects = append(c.Plan.Change.Objects, n)
	return n
}

// ObjectByID returns an object as the change has left it so far; it may be a new one.
func (c *Change) ObjectByID(id schema.ObjectID) *schema.Object {
	return cmp.Or(c.Objects[id], c.View.ObjectByID(id))
}

// DropObject drops an object, or takes back its creation if the same change created it.
func (c *Change) DropObject(id schema.ObjectID) {
	delete(c.Objects, id)
	c.Plan.Change.Objects = slices.DeleteFunc(c.Plan.Change.Objects, func(o *schema.Object) bool { return o.ID == id })
	if id < schema.NewID {
		c.Plan.Change.Drop = append(c.Plan.Change.Drop, id)
	}
}

// id returns a placeholder for something new.
func (c *Change) id() schema.ObjectID {
	c.NextID++
	return c.NextID - 1
}

// AddObject stores something new.
func (c *Change) AddObject(o *schema.Object) *schema.Object {
	o.ID = c.id()
	return c.Object(o)
}

// Statement is the statement that makes the change.
func (c *Change) Statement(tag string) *Statement {
	return &Statement{Plan: &c.Plan, Tag: tag, Writes: true}
}
