package ddl

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/acl"
	"github.com/dejaq/fasti/planner/bound"
	"github.com/dejaq/fasti/planner/resolve"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// sequenceRange is a type that a sequence may have, with its range.
type sequenceRange struct {
	id       types.ID
	name     string
	min, max int64
}

func sequenceTypes() []sequenceRange {
	return []sequenceRange{
		{types.Int2, "smallint", math.MinInt16, math.MaxInt16},
		{types.Int4, "integer", math.MinInt32, math.MaxInt32},
		{types.Int8, "bigint", math.MinInt64, math.MaxInt64},
	}
}

func sequenceTypeOf(id types.ID) (sequenceRange, bool) {
	for _, k := range sequenceTypes() {
		if k.id == id {
			return k, true
		}
	}
	return sequenceRange{}, false
}

// sequenceOptions applies options to s, a new sequence (typ is its type when AS
// does not say) or the one that ALTER changes, as init_params does. OWNED BY is the
// caller's.
func sequenceOptions(s *schema.Sequence, options []ast.SequenceOption, typ types.ID, isNew bool) error {
	seen := map[string]*ast.SequenceOption{}
	for i := range options {
		o := &options[i]
		kind := strings.TrimPrefix(o.Kind, "NO ")
		if seen[kind] != nil {
			return sqlerr.New(sqlerr.SyntaxError, "conflicting or redundant options").At(o.Pos)
		}
		seen[kind] = o
	}
	resetMin, resetMax := isNew, isNew
	if o := seen["AS"]; o != nil {
		t, err := resolve.BuiltinType(o.Type)
		if err != nil {
			return err
		}
		k, ok := sequenceTypeOf(t.ID)
		if !ok {
			return sqlerr.New(sqlerr.InvalidParameterValue, "sequence type must be smallint, integer, or bigint")
		}
		if !isNew {
			for _, k := range sequenceTypes() {
				if k.name == s.Type {
					resetMax = s.Max == k.max
					resetMin = s.Min == k.min
				}
			}
		}
		s.Type = k.name
	} else if isNew {
		k, ok := sequenceTypeOf(typ)
		if !ok {
			return sqlerr.New(sqlerr.InvalidParameterValue, "identity column type must be smallint, integer, or bigint")
		}
		s.Type = k.name
	}
	var kind sequenceRange
	for _, k := range sequenceTypes() {
		if k.name == s.Type {
			kind = k
		}
	}
	value := func(name string) (int64, bool, error) {
		o := seen[name]
		if o == nil || o.Value == nil {
			return 0, false, nil
		}
		n, err := strconv.ParseInt(o.Value.Raw, 10, 64)
		if err != nil {
			return 0, false, sqlerr.New(sqlerr.NumericValueOutOfRange, "value \"%s\" is out of range for type bigint", o.Value.Raw)
		}
		return n, true, nil
	}
	if isNew {
		s.Increment, s.Cache = 1, 1
	}
	n, ok, err := value("INCREMENT")
	switch {
	case err != nil:
		return err
	case ok && n == 0:
		return sqlerr.New(sqlerr.InvalidParameterValue, "INCREMENT must not be zero")
	case ok:
		s.Increment = n
	}
	if o := seen["CYCLE"]; o != nil {
		s.Cycle = o.Kind == "CYCLE"
	}
	bound := func(name string, dst *int64, reset bool, def int64) error {
		n, ok, err := value(name)
		switch o := seen[name]; {
		case err != nil:
			return err
		case ok:
			*dst = n
		case o != nil || reset:
			*dst = def
		}
		if *dst < kind.min || *dst > kind.max {
			return sqlerr.New(sqlerr.InvalidParameterValue, "%s (%d) is out of range for sequence data type %s", name, *dst, kind.name)
		}
		return nil
	}
	maxDefault, minDefault := kind.max, int64(1)
	if s.Increment < 0 {
		maxDefault, minDefault = -1, kind.min
	}
	if err := bound("MAXVALUE", &s.Max, resetMax, maxDefault); err != nil {
		return err
	}
	if err := bound("MINVALUE", &s.Min, resetMin, minDefault); err != nil {
		return err
	}
	if s.Min >= s.Max {
		return sqlerr.New(sqlerr.InvalidParameterValue, "MINVALUE (%d) must be less than MAXVALUE (%d)", s.Min, s.Max)
	}
	within := func(name string, n int64) error {
		if n < s.Min {
			return sqlerr.New(sqlerr.InvalidParameterValue, "%s value (%d) cannot be less than MINVALUE (%d)", name, n, s.Min)
		}
		if n > s.Max {
			return sqlerr.New(sqlerr.InvalidParameterValue, "%s value (%d) cannot be greater than MAXVALUE (%d)", name, n, s.Max)
		}
		return nil
	}
	n, ok, err = value("START")
	switch {
	case err != nil:
		return err
	case ok:
		s.Start = n
	case isNew && s.Increment > 0:
		s.Start = s.Min
	case isNew:
		s.Start = s.Max
	}
	if err := within("START", s.Start); err != nil {
		return err
	}
	n, ok, err = value("RESTART")
	switch {
	case err != nil:
		return err
	case isNew:
		s.Restart = s.Start
	case seen["RESTART"] != nil:
		if !ok {
			n = s.Start
		}
		if err := within("RESTART", n); err != nil {
			return err
		}
		s.Epoch, s.Restart = s.Epoch+1, n
	}
	n, ok, err = value("CACHE")
	switch {
	case err != nil:
		return err
	case ok && n <= 0:
		return sqlerr.New(sqlerr.InvalidParameterValue, "CACHE (%d) must be greater than zero", n)
	case ok:
		s.Cache = n
	}
	return nil
}

// ownedBy resolves OWNED BY table.column, of a table with the owner of the sequence.
func (b *binder) ownedBy(s *schema.Sequence, options []ast.SequenceOption, namespace string, owner schema.ObjectID) error {
	for _, o := range options {
		if o.Kind != "OWNED BY" {
			continue
		}
		parts := o.Name.Parts
		if len(parts) == 0 {
			s.OwnerTable, s.OwnerColumn = 0, 0
			return nil
		}
		if len(parts) == 1 {
			return sqlerr.New(sqlerr.SyntaxError, "invalid OWNED BY option").WithHint("Specify OWNED BY table.column or OWNED BY NONE.")
		}
		t, virtual, err := b.LookupTable(ast.Name{Parts: parts[:len(parts)-1]})
		switch {
		case err != nil:
			return resolve.WithoutPosition(err)
		case virtual:
			return resolve.SystemTableError(t.Name)
		case t.Materialized != nil:
			return sqlerr.New(sqlerr.WrongObjectType, "sequence cannot be owned by relation \"%s\"", t.Name).
				WithDetail("This operation is not supported for materialized views.")
		case cmp.Or(t.Owner, schema.BootstrapRole) != cmp.Or(owner, schema.BootstrapRole):
			return sqlerr.New(sqlerr.ObjectNotInPrerequisiteState, "sequence must have same owner as table it is linked to")
		case t.Namespace != namespace:
			return sqlerr.New(sqlerr.ObjectNotInPrerequisiteState, "sequence must be in same schema as table it is linked to")
		}
		i := t.Column(parts[len(parts)-1])
		if i < 0 {
			return sqlerr.New(sqlerr.UndefinedColumn, "column \"%s\" of relation \"%s\" does not exist", parts[len(parts)-1], t.Name)
		}
		s.OwnerTable, s.OwnerColumn = schema.ObjectID(t.ID), t.Columns[i].ID
	}
	return nil
}

// createSequence binds CREATE SEQUENCE.
func (b *binder) createSequence(s *ast.CreateSequence) (*bound.Statement, error) {
	ns, name, err := b.TargetName(s.Name, s.Temp)
	if err != nil {
		return nil, err
	}
	c := bound.NewChange(b.View())
	st := c.Statement("CREATE SEQUENCE")
	b.temporary(st, ns, name, ast.NoOnCommit, b.relationExists(ns, name))
	if b.relationExists(ns, name) {
		if !s.IfNotExists {
			return nil, sqlerr.New(sqlerr.DuplicateTable, "relation \"%s\" already exists", name)
		}
		st.Notice("relation \"%s\" already exists, skipping", name)
		st.Notices[0].Code = sqlerr.DuplicateTable
		return st, nil
	}
	o := &schema.Object{Kind: schema.SequenceObject, Namespace: ns, Name: name, Owner: b.User(), ACL: acl.Default(b.Resolver, "SEQUENCES", b.User(), ns), Sequence: &schema.Sequence{}}
	o.Sequence.IsUnlogged = s.Unlogged
	if err := sequenceOptions(o.Sequence, s.Options, types.Int8, true); err != nil {
		return nil, err
	}
	if err := b.ownedBy(o.Sequence, s.Options, ns, b.User()); err != nil {
		return nil, err
	}
	c.AddObject(o)
	return st, nil
}

// ownSequence makes the sequence of a serial or identity column and returns what the
// change stores.
func (b *binder) ownSequence(c *bound.Change, t *schema.Table, i int, options []ast.SequenceOption, identity bool) (*schema.Object, error) {
	col := &t.Columns[i]
	name := freeName(joinNames(t.Name, col.Name, "seq"), func(n string) bool {
		if b.relationExists(t.Namespace, n) {
			return true
		}
		return slices.ContainsFunc(c.Plan.Change.Objects, func(o *schema.Object) bool { return o.Name == n && o.Namespace == t.Namespace })
	})
	o := &schema.Object{Kind: schema.SequenceObject, Namespace: t.Namespace, Name: name, Owner: t.Owner, ACL: acl.Default(b.Resolver, "SEQUENCES", t.Owner, t.Namespace), Sequence: &schema.Sequence{
		OwnerTable: schema.ObjectID(t.ID), OwnerColumn: col.ID, Identity: identity, IsUnlogged: t.Feed.IsUnlogged,
	}}
	for _, x := range options {
		if x.Kind == "SEQUENCE NAME" {
			o.Name = x.Name.Parts[len(x.Name.Parts)-1]
		}
	}
	if err := sequenceOptions(o.Sequence, options, col.Type.ID, true); err != nil {
		return nil, err
	}
	n := c.AddObject(o)
	col.Sequence, col.NotNull = n.ID, true
	return n, nil
}

// joinNames is makeObjectName: name1_name2_label cut to 63 bytes, the longer of the
// names first.
func joinNames(a, b, label string) string {
	const maxName = 63
	for len(a)+len(b)+len(label)+2 > maxName {
		if len(a) > len(b) {
			a = a[:len(a)-1]
		} else {
			b = b[:len(b)-1]
		}
	}
	return strings.ToValidUTF8(a, "") + "_" + strings.ToValidUTF8(b, "") + "_" + label
}

// serialType returns the type that a serial stands for.
func serialType(n ast.TypeName) (types.ID, bool) {
	if len(n.Name.Parts) != 1 {
		return 0, false
	}
	switch n.Name.Parts[0] {
	case "serial", "serial4":
		return types.Int4, true
	case "bigserial", "serial8":
		return types.Int8, true
	case "smallserial", "serial2":
		return types.Int2, true
	}
	return 0, false
}

// alterSequence binds ALTER SEQUENCE with options.
func (b *binder) alterSequence(c *bound.Change, o *schema.Object, options []ast.SequenceOption) error {
	n := c.Object(o)
	if n.Sequence.Identity {
		for _, x := range options {
			if x.Kind == "OWNED BY" {
				return b.linkedSequenceError(o, "cannot change ownership of identity sequence")
			}
		}
	}
	if err := sequenceOptions(n.Sequence, options, types.Int8, false); err != nil {
		return err
	}
	return b.ownedBy(n.Sequence, options, n.Namespace, n.Owner)
}

// linkedSequenceError refuses to separate a sequence from the table that owns it.
func (b *binder) linkedSequenceError(o *schema.Object, message string) error {
	return sqlerr.New(sqlerr.FeatureNotSupported, "%s", message).
		WithDetail("Sequence \"%s\" is linked to table \"%s\".", o.Name, b.tableName(o.Sequence.OwnerTable))
}

func (b *binder) tableName(id schema.ObjectID) string {
	if t := b.View().TableByID(schema.TableID(id)); t != nil {
		return t.Name
	}
	return fmt.Sprint(id)
}
