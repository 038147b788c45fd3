package bind

import (
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/privilege"
	"github.com/dejaq/fasti/planner/resolve"
	"github.com/dejaq/fasti/planner/stored"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/syntax/ast"
	"github.com/dejaq/fasti/sql/syntax/format"
)

// This file binds stored SQL: for a statement that runs it, and for package stored, whose
// documentation describes the mechanism.

// readExpr parses a stored expression, and calls bindTree with its Binder.
func (b *Binder) readExpr(text stored.Text, bindTree func(*Binder, ast.Expr) (expr.Expr, error)) (expr.Expr, error) {
	tree, err := text.SharedExpr()
	if err != nil {
		return nil, err
	}
	e, err := bindTree(b.inText(text), tree)
	return e, resolve.WithoutPosition(err)
}

// StoredColumn binds the default of column i, or its generation expression over the ordinals of t.
func (b *Binder) StoredColumn(t *schema.Table, i int) (expr.Expr, error) {
	return b.readExpr(stored.OfColumn(t, i), func(b *Binder, tree ast.Expr) (expr.Expr, error) {
		if t.Columns[i].Generated {
			return b.GeneratedColumn(tree, t, i)
		}
		return b.DefaultExpr(tree, t, i)
	})
}

// StoredCheck binds a CHECK constraint over the ordinals of t.
func (b *Binder) StoredCheck(t *schema.Table, k *schema.Check) (expr.Expr, error) {
	return b.readExpr(stored.OfCheck(t, k), func(b *Binder, tree ast.Expr) (expr.Expr, error) { return b.CheckExpr(tree, t) })
}

// Analyzer finds out what the names in stored SQL stand for. It checks no privileges, so the caller
// must first bind a new definition as its author.
type Analyzer struct {
	Options resolve.Options
	// IsNew says that the texts are being defined, so that the search path of Options counts.
	IsNew bool
	// IsRetyped says that a column has a new type, so the text may imply casts that it does not show.
	IsRetyped bool
}

// Store writes the stored form of a new expression into text, and adds its dependencies.
func (b *Binder) Store(text stored.Text, tree ast.Expr) (*stored.Uses, error) {
	*text.SQL = format.Expr(tree)
	return Analyzer{Options: b.Options, IsNew: true}.Fix(text)
}

// Fix brings an expression or a body into its stored form, and adds its dependencies.
func (a Analyzer) Fix(text stored.Text) (*stored.Uses, error) {
	uses, err := a.Analyze(text)
	if err != nil {
		return nil, err
	}
	text.AddDepends(uses.Depends(resolve.New(a.Options).View()))
	*text.SQL, _, err = uses.Rewrite(&stored.Change{})
	return uses, err
}

// WithFixedBody returns the definition of a function with its body in the stored form, even if an
// earlier release has stored it. A body that cannot be bound stays as it is.
func WithFixedBody(options resolve.Options, o *schema.Object) *schema.Function {
	if o.Function.Standard {
		fixed := o.Clone()
		if _, err := (Analyzer{Options: options}).Fix(stored.OfBody(fixed)); err == nil {
			return fixed.Function
		}
	}
	return o.Function
}

// Analyze binds a text, which it does not change. The result describes a form of the text that spells
// out what the binder has inferred.
func (a Analyzer) Analyze(text stored.Text) (*stored.Uses, error) {
	// Earlier releases spelled out everything but bodies. Some constructs have no spelled-out text, such
	// as a * over columns of one name, so each attempt spells out less than the one before.
	if a.IsNew || a.IsRetyped || text.Kind == stored.Body {
		for _, detail := range []spelling{spellCasts, spellColumns, spellLiterals} {
			uses, err := a.bindText(text, detail)
			if err != nil {
				continue
			}
			spelled := text
			spelled.SQL = new(text.Format(uses.Tree))
			if uses, err = a.bindText(spelled, spellNothing); err == nil {
				uses.Text = text
				return uses, nil
			}
		}
	}
	return a.bindText(text, spellNothing)
}

// spelling says how much of what it infers the binder writes into a tree. Each value includes those
// before it.
type spelling uint8

const (
	spellNothing  spelling = iota
	spellLiterals          // their types and values
	spellColumns           // those of * and of INSERT, and the tables of columns
	spellCasts             // implicit ones
)

func (a Analyzer) bindText(text stored.Text, detail spelling) (*stored.Uses, error) {
	tree, err := text.Parse()
	if err != nil {
		return nil, err
	}
	uses := stored.NewUses(text, tree)
	if tree.Expr != nil {
		b := a.newBinder(uses, detail)
		var rows []*item
		if t := text.Table; text.Kind == stored.Trigger {
			rows = b.triggerRows(t)
		} else if t != nil {
			rows = []*item{b.rowItem(t, "")}
		}
		for _, row := range rows {
			row.of(&privilege.Access{Relation: row.relation}, text.Table.Columns)
		}
		_, err = b.withoutParams().bind(tree.Expr, &scope{items: rows, entries: rows, clause: inCheck})
	}
	for i := 0; i < len(tree.Statements) && err == nil; i++ {
		b := a.newBinder(uses, detail)
		if err = b.analyzeStatement(tree.Statements[i], i == len(tree.Statements)-1); err == nil {
			err = b.naming.noteTargets(tree.Statements[i])
		}
	}
	return uses, resolve.WithoutPosition(err)
}

// analyzeStatement binds a stored query, or one statement of a body.
func (b *Binder) analyzeStatement(s ast.Stmt, isLast bool) error {
	q, isQuery := s.(ast.Query)
	if !isQuery {
		_, err := b.Statement(s)
		return err
	}
	r, err := b.query(q, nil)
	if err != nil || !isLast || b.body == nil {
		return err
	}
	// A literal that a function returns has the type of the result.
	result, err := b.resultType(b.body.object.Function, func(t types.Type) (types.Type, error) { return t, nil })
	fields := []types.Field{{Type: result}}
	if result.ID == types.Record && result.Def != nil {
		fields = result.Def.Fields
	}
	for i, f := range fields {
		if err == nil && len(r.cols) == len(fields) && r.cols[i].T.ID == types.Unknown && !f.Type.IsPseudo() {
			err = b.retype(&r, i, f.Type, -1)
		}
	}
	return err
}

// insertedColumns returns the column list that an INSERT of so many values implies.
func insertedColumns(t *schema.Table, v *through, width int) (list []ast.Name) {
	columns := t.Columns
	if v != nil {
		columns = v.view.View.Columns
	}
	for _, c := range columns[:width] {
		list = append(list, ast.Name{Parts: []string{c.Name}})
	}
	return list
}
