package bind

import (
	"cmp"
	"slices"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/bound"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/resolve"
	"github.com/dejaq/fasti/planner/stored"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
	"github.com/dejaq/fasti/sql/syntax/format"
	"github.com/dejaq/fasti/sql/syntax/parse"
	"github.com/dejaq/fasti/sql/syntax/skel"
)

// viewing is what the text of a view being bound refers to: each table reference,
// by its place in the text, to a table or view by its id, and to the columns that
// it had when the view was made. So a view stays what it was when others rename
// their things or add columns.
type viewing struct {
	// record: the view is being made. refs grows, and the tree becomes what PostgreSQL
	// would store: * its columns, columns with their tables, literals with their types.
	record bool
	refs   []schema.ViewRef
	scans  []*logical.Scan // of tables, while record is set
	// groupedKeys lists the tables whose primary key the text relies on for GROUP BY.
	groupedKeys []schema.TableID
}

// records reports whether a view is being made.
func (v *viewing) records() bool { return v != nil && v.record }

func (v *viewing) find(pos int) *schema.ViewRef {
	if v == nil || v.record {
		return nil
	}
	i := slices.IndexFunc(v.refs, func(r schema.ViewRef) bool { return r.Pos == pos })
	if i < 0 {
		return nil
	}
	return &v.refs[i]
}

// note remembers a table reference of the view that is being made.
func (v *viewing) note(pos int, id schema.ObjectID, namespace string, cols []schema.Column) {
	if v == nil || !v.record {
		return
	}
	r := schema.ViewRef{Pos: pos, ID: id, Namespace: namespace}
	for _, c := range cols {
		r.Columns = append(r.Columns, schema.ViewColumn{ID: c.ID, Name: c.Name})
	}
	v.refs = append(v.refs, r)
}

// RecordView stores the text of a view's query with what it refers to.
func (b *Binder) RecordView(o *schema.Object, q ast.Query) error {
	v := o.View
	v.Text = format.Stmt(q)
	written := v.Text
	r, seen, tree, err := b.recorded(written, true)
	if err != nil {
		return err
	}
	// Where the casts that it implies do not fit the text has none; and columns of one name in a join have no text:
	// there all stays as it was written.
	for _, casts := range []bool{true, false} {
		if !casts {
			if _, _, tree, err = b.recorded(written, false); err != nil {
				return err
			}
		}
		text := format.Stmt(tree)
		if r2, seen2, _, err := b.recorded(text, true); err == nil {
			v.Text, r, seen = text, r2, seen2
			break
		}
	}
	v.Refs, v.GroupedKeys = seen.refs, seen.groupedKeys
	used := logical.Set{}
	for _, c := range r.cols {
		used.Add(c.ID)
	}
	usedColumns(r.node, used)
	for _, c := range b.ctes {
		usedColumns(c.with.Query, used)
	}
	for _, s := range seen.scans {
		whole := true
		for i, c := range s.Out {
			if (used.Has(c.ID) || s.ReadsArchive()) && s.Ordinals[i] >= 0 {
				o.Depends = append(o.Depends, schema.Dependency{ID: schema.ObjectID(s.Table.ID), Column: s.Table.Columns[s.Ordinals[i]].ID})
				whole = false
			}
		}
		if whole {
			o.Depends = append(o.Depends, schema.Dependency{ID: schema.ObjectID(s.Table.ID)})
		}
	}
	for _, ref := range v.Refs {
		if b.View().ObjectByID(ref.ID) != nil || ref.Columns == nil { // without columns: a row type
			o.Depends = append(o.Depends, schema.Dependency{ID: ref.ID})
		}
	}
	for i := range v.Columns {
		if def := userDef(v.Columns[i].Type); def != nil && def.OID != 0 {
			o.Depends = append(o.Depends, schema.Dependency{ID: schema.ObjectID(def.OID)})
		}
	}
	uses, err := Analyzer{Options: b.Options}.Analyze(stored.OfView(o))
	if err != nil {
		return err
	}
	o.Depends = append(o.Depends, uses.Depends(b.View())...)
	slices.SortFunc(o.Depends, func(a, b schema.Dependency) int {
		if a.ID != b.ID {
			return int(a.ID) - int(b.ID)
		}
		return int(a.Column) - int(b.Column)
	})
	o.Depends = slices.Compact(o.Depends)
	return nil
}

// recorded binds the text of a view that is being made. What it implies is in the tree then: the types of literals, and
// casts if they are wanted.
func (b *Binder) recorded(text string, casts bool) (r result, seen *viewing, tree ast.Query, err error) {
	list, err := parse.Parse(text, parse.Options{})
	if err != nil || len(list) != 1 {
		return r, nil, nil, sqlerr.New(sqlerr.InternalError, "text of a view: %v", err)
	}
	tree = list[0].AST.(ast.Query)
	b = b.inRecordedView(casts)
	if r, err = b.query(tree, nil); err == nil {
		err = b.textUnknowns(&r)
	}
	return r, b.viewing, tree, err
}

// spelled returns a select list with the columns that * and t.* stand for. What is wrong
// with them is for targets to say.
func (b *Binder) spelled(list []ast.Target, sc *scope) []ast.Target {
	if !b.viewing.records() {
		return list
	}
	var out []ast.Target
	for _, t := range list {
		star, ok := t.Expr.(*ast.Star)
		if ok && star.Of != nil {
			out = append(out, b.spellFields(t, star, sc)...)
			continue
		}
		if !ok {
			if t.Alias == "" && needsAlias(t.Expr, b.body != nil) {
				t.Alias = outputName(t.Expr)
			}
			out = append(out, t)
			continue
		}
		items := sc.items
		if len(star.Qualifier) > 0 {
			it, _, err := b.starItem(star, sc)
			if err != nil {
				return list
			}
			items = []*item{it}
		}
		for _, it := range items {
			if len(star.Qualifier) == 0 && !it.colsSeen {
				continue
			}
			for _, c := range it.cols {
				ref := &ast.ColumnRef{Node: ast.Node{Pos: star.Pos}, Parts: []string{c.name}}
				if it.name != "" && (len(sc.items) > 1 || len(star.Qualifier) > 0) {
					ref.Parts = []string{it.name, c.name}
				} else if _, n := sc.lookup(c.name); n > 1 && sc.tableOf(c.id) != "" { // both sides of a join have the name
					ref.Parts = []string{sc.tableOf(c.id), c.name}
				}
				out = append(out, ast.Target{Pos: t.Pos, Expr: ref})
			}
		}
	}
	return out
}

// needsAlias reports whether the stored text of an output column must state its name. A body leaves
// a nameless column alone, unless it is a literal, which a cast would name after its type.
func needsAlias(e ast.Expr, inBody bool) bool {
	switch e := e.(type) {
	case *ast.ColumnRef:
		return false
	case *ast.Const:
		return !inBody || e.Kind == ast.String || e.Kind == ast.Null
	}
	return !inBody || outputName(e) != "?column?"
}

// usedColumns adds the columns that the expressions of n and below read.
func usedColumns(n logical.Node, used logical.Set) {
	switch n := n.(type) {
	case *logical.Project:
		// A select list begins with a named column. A projection that only adds an unnamed one, as below
		// an outer join, passes the others on without reading them.
		for i, e := range n.Exprs {
			if c, ok := e.(expr.Column); !ok || c.Index != n.Out[i].ID || n.Out[0].Name != "" {
				used.AddExpr(e)
			}
		}
	case *logical.Scan, *logical.Values, *logical.Input, *logical.SingleRow, *logical.Limit, *logical.Filter,
		*logical.Aggregate, *logical.Join, *logical.Sort, *logical.DistinctOn:
		logical.Exprs(n, used.AddExpr)
	case *logical.Append:
		for _, ids := range n.In {
			for _, id := range ids {
				used.Add(id)
			}
		}
	default: // whatever reaches it may be read
		for _, in := range n.Inputs() {
			for _, c := range in.Cols() {
				used.Add(c.ID)
			}
		}
	}
	for _, in := range n.Inputs() {
		usedColumns(in, used)
	}
}

// sequenceView returns the view that a sequence is in FROM, without its text.
func sequenceView(o *schema.Object) *schema.Object {
	v := *o
	v.View = &schema.View{Columns: []schema.Column{
		{ID: 1, Name: "last_value", Type: types.Of(types.Int8)},
		{ID: 2, Name: "log_cnt", Type: types.Of(types.Int8)},
		{ID: 3, Name: "is_called", Type: types.Of(types.Bool)},
	}}
	return &v
}

// sequenceRow is the query of sequenceView.
func (b *Binder) sequenceRow(v *schema.Object) result {
	var cols []logical.Col
	for _, c := range v.View.Columns {
		cols = append(cols, b.col(c.Name, c.Type))
	}
	call := logical.SetCall{Func: "fasti_sequence(oid)", Args: []expr.Expr{objectID(v.ID)}, Out: cols}
	return result{&logical.ProjectSet{Input: oneRow(), Calls: []logical.SetCall{call}}, cols}
}

// objectID returns the id of an object as a constant.
func objectID(id schema.ObjectID) expr.Expr {
	return expr.Const{Value: vector.IntDatum(int64(int32(id))), T: types.Of(types.OID)}
}

// viewSkeletons caches the shapes of views' queries, because every statement that reads a view
// parses its text again. A shape has no names or literals, so no catalog change can outdate it.
var viewSkeletons = skel.NewCache(1 << 20)

// viewQuery binds the query of a view, as its owner.
func (b *Binder) viewQuery(o *schema.Object, lock *ast.Lock, sc *scope) (r result, err error) {
	list, err := parse.Parse(o.View.Text, parse.Options{Skeletons: viewSkeletons})
	if err != nil || len(list) != 1 {
		return result{}, sqlerr.New(sqlerr.InternalError, "text of view \"%s\": %v", o.Name, err)
	}
	b = b.inView(o)
	r, err = b.query(b.locking.locked(list[0].AST.(ast.Query), lock), &scope{level: sc.level})
	if err == nil {
		err = cmp.Or(b.textUnknowns(&r), b.keepStoredTypes(&r, o.View.Columns))
	}
	return r, err
}

// keepStoredTypes casts the outputs of a stored query that were text when it was stored. Before cluster
// level 12, the catalogs had text in the place of pg_lsn.
func (b *Binder) keepStoredTypes(r *result, stored []schema.Column) (err error) {
	for i := 0; i < min(len(r.cols), len(stored)) && err == nil; i++ {
		if r.cols[i].T.ID.Elem() != types.LSN || stored[i].Type.ID.Elem() != types.Text {
			continue
		}
		p := &logical.Project{Input: r.node}
		for k, c := range r.cols {
			p.Exprs, p.Out = append(p.Exprs, c.Ref()), append(p.Out, b.col(c.Name, c.T))
			if k == i {
				p.Out[i].T = stored[i].Type
				p.Exprs[i], err = b.cast(c.Ref(), stored[i].Type, -1)
			}
		}
		r.node, r.cols = p, p.Out
	}
	return err
}

// viewRef binds a view in FROM as the subquery that it stands for.
func (b *Binder) viewRef(o *schema.Object, t *ast.TableRef, sc *scope, shown *schema.ViewRef) (logical.Node, []*item, error) {
	if t.Only {
		return nil, nil, sqlerr.NotSupported("ONLY").At(t.Pos)
	}
	if err := b.enter(); err != nil {
		return nil, nil, err
	}
	defer b.leave()
	if err := b.countView(); err != nil {
		return nil, nil, err
	}
	lock, need := b.locking.find(t), schema.Select
	if lock != nil {
		need |= schema.Update
	}
	var r result
	var err error
	if o.Sequence != nil {
		if lock != nil {
			return nil, nil, sqlerr.New(sqlerr.WrongObjectType, "cannot lock rows in sequence \"%s\"", o.Name)
		}
		o = sequenceView(o)
		r = b.sequenceRow(o)
	}
	access := b.RequireObject(o, need)
	if o.Rollup() != nil && lock == nil { // with a lock the query itself is refused, as it groups
		r, err = b.rollupQuery(o, o.View.Columns, sc)
	} else if o.Sequence == nil {
		r, err = b.viewQuery(o, lock, sc)
	}
	if err == nil && len(r.cols) != len(o.View.Columns) {
		err = sqlerr.New(sqlerr.InternalError, "view \"%s\" has %d columns, its query %d", o.Name, len(o.View.Columns), len(r.cols))
	}
	if err != nil {
		return nil, nil, resolve.WithoutPosition(err)
	}
	it := &item{name: o.Name, namespace: o.Namespace, relation: o.ID, relSeen: true, colsSeen: true}
	for i, c := range o.View.Columns {
		it.cols = append(it.cols, itemCol{name: c.Name, id: r.cols[i].ID, t: r.cols[i].T})
		b.noteSource(r.cols[i].ID, bound.Source{Relation: uint32(o.ID), Column: int16(i + 1)})
	}
	it.of(access, o.View.Columns)
	b.naming.noteRelation(t, namedObject(o), access)
	b.viewing.note(t.Pos, o.ID, o.Namespace, o.View.Columns)
	if err := it.rename(it.show(shown, t, o.View.Columns), "table", t.Pos); err != nil {
		return nil, nil, err
	}
	sc.entries = append(sc.entries, it)
	return withViewBarrier(o, r.node), []*item{it}, nil
}

// show leaves of an item the columns that a view has seen, under the names that
// all had then; cols are those of the item, t the reference to it. It returns what is left to do of t's alias.
// Outside a view shown is nil.
func (it *item) show(shown *schema.ViewRef, t *ast.TableRef, cols []schema.Column) ast.TableAlias {
	alias := t.Alias
	if shown == nil {
		return alias
	}
	it.name, it.namespace = t.Name.Parts[len(t.Name.Parts)-1], shown.Namespace
	all := it.cols
	it.cols, it.current, it.creationFields = nil, all, nil
	for k, s := range shown.Columns {
		i := slices.IndexFunc(cols, func(c schema.Column) bool { return c.ID == s.ID })
		if i >= 0 {
			c := all[i]
			if c.name = s.Name; k < len(alias.Cols) { // by its place of then
				c.name = alias.Cols[k]
			}
			it.cols, it.creationFields = append(it.cols, c), append(it.creationFields, rowField{s.Name, i})
		}
	}
	alias.Cols = nil
	return alias
}
