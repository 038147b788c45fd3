package stored

import (
	"slices"
	"strings"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/partition"
	"github.com/dejaq/fasti/planner/resolve"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
	"github.com/dejaq/fasti/sql/syntax/format"
	"github.com/dejaq/fasti/sql/syntax/lex"
	"github.com/dejaq/fasti/sql/syntax/parse"
)

// Kind says what a text is for.
type Kind uint8

// The kinds of text.
const (
	Default   Kind = iota // of a column, a domain or a parameter
	Check                 // of a table or a domain
	Generated             // the expression of a generated column
	Index                 // a key or a predicate
	Trigger               // a WHEN condition
	Query                 // of a view, a materialized view, a continuous aggregate or a policy
	Body                  // RETURN or BEGIN ATOMIC
)

// Text is one piece of stored SQL. Its pointers lead into a descriptor, so only the owner of a copy
// may write through them. Copies of descriptors share slices: replace Depends and Refs as a whole.
type Text struct {
	Kind Kind
	SQL  *string
	// Depends may be shared with other texts, as among the keys of an index.
	Depends *[]schema.Dependency
	// Refs is set for a Query.
	Refs *[]schema.ViewRef
	// Table has the columns that an expression can name. It holds the text unless Object is set.
	Table  *schema.Table
	Object *schema.Object
}

// OfColumn returns the default or the generation expression of column i.
func OfColumn(t *schema.Table, i int) Text {
	c, kind := &t.Columns[i], Default
	if c.Generated {
		kind = Generated
	}
	return Text{Kind: kind, SQL: &c.Default, Depends: &c.Depends, Table: t}
}

// OfCheck returns the condition of a constraint of t.
func OfCheck(t *schema.Table, k *schema.Check) Text {
	return Text{Kind: Check, SQL: &k.Text, Depends: &k.Depends, Table: t}
}

// OfIndex returns the key expressions of an index of t, followed by its predicate.
func OfIndex(t *schema.Table, x *schema.Index) (list []Text) {
	for i := range x.Keys {
		if x.Keys[i].Column < 0 {
			list = append(list, Text{Kind: Index, SQL: &x.Keys[i].Expr, Depends: &x.Depends, Table: t})
		}
	}
	if x.Predicate != "" {
		list = append(list, Text{Kind: Index, SQL: &x.Predicate, Depends: &x.Depends, Table: t})
	}
	return list
}

// OfPartitionKey returns the expression of a partition key of t.
func OfPartitionKey(t *schema.Table, k *schema.PartitionKey) Text {
	return Text{Kind: Index, SQL: &k.Expr, Depends: &t.Depends, Table: t}
}

// OfPartitionValue returns a value in the bound of the partition t.
func OfPartitionValue(t *schema.Table, value *string) Text {
	return Text{Kind: Default, SQL: value, Depends: &t.Depends, Table: t}
}

// OfTrigger returns the condition of a trigger on t.
func OfTrigger(t *schema.Table, g *schema.Trigger) Text {
	return Text{Kind: Trigger, SQL: &g.When, Depends: &g.Depends, Table: t}
}

// OfPolicy returns a condition of a policy of t.
func OfPolicy(t *schema.Table, c *schema.RowCondition) Text {
	return Text{Kind: Query, SQL: &c.Text, Depends: &c.Depends, Refs: &c.Refs, Table: t}
}

// OfView returns the query of a view.
func OfView(o *schema.Object) Text {
	return Text{Kind: Query, SQL: &o.View.Text, Depends: &o.Depends, Refs: &o.View.Refs, Object: o}
}

// OfBody returns the RETURN or BEGIN ATOMIC body of a function.
func OfBody(o *schema.Object) Text {
	return Text{Kind: Body, SQL: &o.Function.Body, Depends: &o.Depends, Object: o}
}

// OfParameter returns the default of a parameter of the function o.
func OfParameter(o *schema.Object, p *schema.Param) Text {
	return Text{Kind: Default, SQL: &p.Default, Depends: &o.Depends, Object: o}
}

// OfDomainDefault returns the default of a domain.
func OfDomainDefault(o *schema.Object) Text {
	return Text{Kind: Default, SQL: &o.Domain.Value.Default, Depends: &o.Domain.Value.Depends, Object: o}
}

// OfTable returns all texts of a table.
func OfTable(t *schema.Table) (list []Text) {
	for i := range t.Columns {
		if t.Columns[i].Default != "" && t.Columns[i].Sequence == 0 {
			list = append(list, OfColumn(t, i))
		}
	}
	for i := range t.Checks {
		list = append(list, OfCheck(t, &t.Checks[i]))
	}
	for i := range t.Indexes {
		list = append(list, OfIndex(t, &t.Indexes[i])...)
	}
	for i := range t.Triggers {
		list = append(list, OfTrigger(t, &t.Triggers[i]))
	}
	for i := range t.RowSecurity.Policies {
		p := &t.RowSecurity.Policies[i]
		list = append(list, OfPolicy(t, &p.Using), OfPolicy(t, &p.Check))
	}
	for i := 0; t.Partitioning != nil && i < len(t.Partitioning.Keys); i++ {
		list = append(list, OfPartitionKey(t, &t.Partitioning.Keys[i]))
	}
	for i := 0; t.PartitionOf != nil && i < len(t.PartitionOf.Values); i++ {
		if v := &t.PartitionOf.Values[i]; partition.HasCast(*v) { // the others name nothing
			list = append(list, OfPartitionValue(t, v))
		}
	}
	if m := t.Materialized; m != nil {
		list = append(list, Text{Kind: Query, SQL: &m.Query.Text, Depends: &t.Depends, Refs: &m.Query.Refs, Table: t})
	}
	return slices.DeleteFunc(list, Text.isEmpty)
}

// OfObject returns all texts of a view, a function or a domain.
func OfObject(o *schema.Object) (list []Text) {
	switch {
	case o.View != nil:
		list = append(list, OfView(o))
		for i := range o.View.Columns {
			if o.View.Columns[i].Default != "" {
				list = append(list, OfColumn(&schema.Table{ID: schema.TableID(o.ID), Namespace: o.Namespace, Name: o.Name, Columns: o.View.Columns}, i))
			}
		}
		for i := range o.Triggers {
			list = append(list, OfTrigger(&schema.Table{ID: schema.TableID(o.ID), Name: o.Name, Columns: o.View.Columns}, &o.Triggers[i]))
		}
	case o.Function != nil:
		for i := range o.Function.Params {
			list = append(list, OfParameter(o, &o.Function.Params[i]))
		}
		if o.Function.Standard {
			list = append(list, OfBody(o))
		}
	case o.Domain != nil:
		list = append(list, OfDomainDefault(o))
		row := &schema.Table{Name: o.Name, Columns: []schema.Column{{ID: 1, Name: "value", Type: o.Domain.Value.Type}}}
		for i := range o.Domain.Checks {
			list = append(list, OfCheck(row, &o.Domain.Checks[i]))
		}
	}
	for i := range list {
		list[i].Object = o
	}
	return slices.DeleteFunc(list, Text.isEmpty)
}

func (t Text) isEmpty() bool { return *t.SQL == "" }

// HolderID returns the ID of the table or object whose descriptor has the text.
func (t Text) HolderID() schema.ObjectID {
	if t.Object != nil {
		return t.Object.ID
	}
	return schema.ObjectID(t.Table.ID)
}

// Scope returns what the lookup of names needs to know about the text.
func (t Text) Scope() *resolve.Stored {
	s := &resolve.Stored{ID: t.HolderID(), Depends: *t.Depends}
	if t.Object == nil {
		s.Owner, s.Namespace, s.MayBeCopy = t.Table.Owner, t.Table.Namespace, t.Kind == Check || t.Kind == Generated
		return s
	}
	s.Owner, s.Namespace = t.Object.Owner, t.Object.Namespace
	if t.Kind == Body {
		s.Function = t.Object.Function
	}
	return s
}

// Lacks reports whether one of the dependencies is not recorded.
func (t Text) Lacks(depends []schema.Dependency) bool {
	return slices.ContainsFunc(depends, func(d schema.Dependency) bool { return !slices.Contains(*t.Depends, d) })
}

// AddDepends records further dependencies.
func (t Text) AddDepends(depends []schema.Dependency) {
	list := slices.Clone(*t.Depends)
	for _, d := range depends {
		if !slices.Contains(list, d) {
			list = append(list, d)
		}
	}
	*t.Depends = list
}

// Tree is a parsed text. It has Statements for a Query or a Body, and otherwise Expr.
type Tree struct {
	Expr       ast.Expr
	Statements []ast.Stmt
}

// Parse reads the text.
func (t Text) Parse() (*Tree, error) {
	var tree Tree
	var err error
	if t.Kind == Query || t.Kind == Body {
		tree.Statements, err = parse.FunctionBody(*t.SQL, t.Kind == Body)
	} else {
		tree.Expr, err = parse.Expr(*t.SQL)
	}
	if err != nil {
		return nil, sqlerr.New(sqlerr.InternalError, "stored SQL of object %d: %v", t.HolderID(), err)
	}
	return &tree, nil
}

// Format prints a tree of the text.
func (t Text) Format(tree *Tree) string {
	switch {
	case tree.Expr != nil:
		return format.Expr(tree.Expr)
	case t.Kind == Query:
		return format.Stmt(tree.Statements[0])
	case lex.Open(*t.SQL).IsWord(lex.KwReturn):
		if s, ok := tree.Statements[0].(*ast.Select); ok && len(s.Targets) == 1 {
			return "RETURN " + format.Expr(s.Targets[0].Expr)
		}
	}
	var body strings.Builder
	for _, s := range tree.Statements {
		body.WriteString(" " + format.Stmt(s) + ";\n")
	}
	return "BEGIN ATOMIC\n" + body.String() + "END"
}

// KeyColumns is x.Columns as the user has declared them. The two differ for a jsonb column, which an
// ordered index has as an expression that only names the column.
func KeyColumns(t *schema.Table, x *schema.Index) []int {
	columns := x.Columns()
	for i, k := range x.Keys {
		if k.Column < 0 {
			columns[i] = slices.IndexFunc(t.Columns, func(c schema.Column) bool { return format.Ident(c.Name) == k.Expr })
		}
	}
	return columns
}
