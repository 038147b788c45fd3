package stored

import (
	"cmp"
	"slices"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/privilege"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// Uses says what the names in a text stand for. The binder fills it in. It may bind a node more than
// once, so the keys are pointers into Tree.
type Uses struct {
	Text Text
	// Tree is parsed from source, which may spell out more than Text does.
	Tree   *Tree
	source string

	// Objects has the relations and the user-defined functions, Types the user-defined types, and
	// Sequences the first arguments of nextval and its relatives.
	Objects   map[*ast.Name]Object
	Types     map[*ast.TypeName]*types.Def
	Sequences map[*ast.Arg]Object
	// Sources has the relations and functions in FROM.
	Sources map[*ast.TableAlias]Source
	// Targets has the aliases of the relations that the text writes to.
	Targets map[*string]Object
	// Columns has the columns for which no alias can stand: those of a target, and those of the row
	// that an expression reads. Fields has the fields that are selected from values of a row type.
	Columns, Fields map[*string]schema.Dependency
	// PresentFields has the present names of the fields that a Query selects from whole rows. Its
	// stored text keeps the names that they had at its creation.
	PresentFields map[*string]string
	// Constraints has the names in ON CONFLICT ON CONSTRAINT, and those of the primary keys on which
	// GROUP BY relies, with their tables.
	Constraints map[*string]*schema.Table
	// Parameters has the names that stand for parameters of the function.
	Parameters map[*ast.ColumnRef]Parameter
	// Literals has, by position, the literals that can contain enum labels or names of objects.
	Literals map[int]Literal
	// ShapelessCasts has the casts of a string, or of a value that has the target type already. They
	// do not depend on the fields of a row type.
	ShapelessCasts map[*ast.Cast]bool
	// Casts has the other casts, except those of untyped literals and of ARRAY[…].
	Casts map[*ast.Cast]Conversion
	// WholeRows lists the relations whose whole rows the text reads as values.
	WholeRows []schema.ObjectID
	// ReadsArchive says that the text calls read_parquet.
	ReadsArchive bool
}

// Object is an object with the name that it had during the analysis. A system table has the ID 0.
type Object struct {
	ID              schema.ObjectID
	Namespace, Name string
}

// Source is an item of FROM.
type Source struct {
	// Object is the relation or function that gives the item its name, unless it has an alias.
	Object
	// RowType is the relation or composite type that has the item's columns, or 0.
	RowType schema.ObjectID
	// Access collects the columns that the text reads. It is nil for a function.
	Access *privilege.Access
}

// Conversion has the types of a cast.
type Conversion struct{ From, To types.Type }

// Parameter is the parameter $N or, with IsField, one of its fields.
type Parameter struct {
	N       int
	IsField bool
}

// Literal is a quoted literal with its value.
type Literal struct {
	Raw   string
	Type  types.Type
	Value vector.Datum
}

// NewUses returns the empty analysis of a text.
func NewUses(text Text, tree *Tree) *Uses {
	return &Uses{
		Text: text, Tree: tree, source: *text.SQL,
		Objects: map[*ast.Name]Object{}, Types: map[*ast.TypeName]*types.Def{}, Sequences: map[*ast.Arg]Object{},
		Sources: map[*ast.TableAlias]Source{}, Targets: map[*string]Object{}, Constraints: map[*string]*schema.Table{},
		Columns: map[*string]schema.Dependency{}, Fields: map[*string]schema.Dependency{}, PresentFields: map[*string]string{},
		Parameters: map[*ast.ColumnRef]Parameter{}, Literals: map[int]Literal{}, ShapelessCasts: map[*ast.Cast]bool{},
		Casts: map[*ast.Cast]Conversion{},
	}
}

// NamesColumn reports whether an expression names a column of its table.
func (u *Uses) NamesColumn(id schema.ColumnID) bool {
	for _, d := range u.Columns {
		if d.Column == id {
			return true
		}
	}
	return false
}

// Depends returns the objects and columns of view that the text cannot be without, in order. For a
// Query it leaves out what follows from its references.
func (u *Uses) Depends(view *catalog.View) (list []schema.Dependency) {
	add := func(id schema.ObjectID, columns ...schema.ColumnID) {
		t, o := view.TableByID(schema.TableID(id)), view.ObjectByID(id)
		if id == u.Text.HolderID() || t == nil && (o == nil || o.Role != nil) {
			return
		}
		before := len(list)
		for _, c := range columns {
			if t != nil && t.ColumnByID(c) >= 0 {
				list = append(list, schema.Dependency{ID: id, Column: c})
			}
		}
		if len(list) == before {
			list = append(list, schema.Dependency{ID: id})
		}
	}
	for _, l := range u.Literals {
		if l.Type.ID.IsReg() {
			add(schema.ObjectID(uint32(l.Value.I)))
		}
	}
	if u.Text.Kind == Query || u.Text.Kind == Body {
		for _, d := range u.Fields {
			add(d.ID, d.Column)
		}
	}
	if u.Text.Kind != Query {
		u.eachNamed(add)
	}
	slices.SortFunc(list, func(a, b schema.Dependency) int {
		return cmp.Or(cmp.Compare(a.ID, b.ID), cmp.Compare(a.Column, b.Column))
	})
	return slices.Compact(list)
}

func (u *Uses) eachNamed(visit func(schema.ObjectID, ...schema.ColumnID)) {
	for _, o := range u.Objects {
		visit(o.ID)
	}
	for _, d := range u.Types {
		visit(schema.ObjectID(d.OID))
	}
	for _, o := range u.Sequences {
		visit(o.ID)
	}
	for _, d := range u.Columns {
		visit(d.ID, d.Column)
	}
	for _, s := range u.Sources {
		if s.Access != nil {
			visit(s.ID, s.Access.Read...)
		}
	}
}

// ColumnsOf returns the columns of a table, a view or a composite type.
func ColumnsOf(view *catalog.View, id schema.ObjectID) []schema.Column {
	if t := view.TableByID(schema.TableID(id)); t != nil {
		return t.Columns
	}
	if o := view.ObjectByID(id); o != nil {
		return o.TypedColumns()
	}
	return nil
}
