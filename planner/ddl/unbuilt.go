package ddl

import (
	"cmp"
	"slices"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/bind"
	"github.com/dejaq/fasti/planner/resolve"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// This file binds the indexes that Fasti stores as definitions only. They enforce nothing, so queries
// return the same rows without them.

func isUnbuiltMethod(method string) bool {
	return method == "brin" || method == "gist" || method == "spgist"
}

// className returns the operator class of a key without the schema of its extension, or "".
func className(k ast.IndexKey) string {
	if k.Class == nil {
		return ""
	}
	return k.Class.Parts[len(k.Class.Parts)-1]
}

// needsExtension reports whether the gin index x has a key that PostgreSQL needs btree_gin or pg_trgm for.
func needsExtension(t *schema.Table, x *schema.Index, s *ast.CreateIndex) bool {
	for i, k := range s.Keys {
		if typ := t.KeyType(x, i); !typ.ID.IsArray() && typ.ID != types.JSONB && typ.ID != types.TSVector && checkUnbuiltKey("gin", className(k), typ) == nil {
			return true
		}
	}
	return false
}

// setUnbuiltClasses makes x an unbuilt index, and sets and checks its operator classes.
func setUnbuiltClasses(t *schema.Table, x *schema.Index, s *ast.CreateIndex) error {
	x.Unbuilt = s.Method
	for i, k := range s.Keys {
		x.Keys[i].Class = className(k)
		if err := checkUnbuiltKey(s.Method, className(k), t.KeyType(x, i)); err != nil {
			return err
		}
	}
	return nil
}

// checkUnbuiltKey checks that an access method has the operator class for t, or with "" a default one.
func checkUnbuiltKey(method, class string, t types.Type) error {
	if method == "btree" || method == "hash" {
		return nil
	}
	switch classes := unbuiltClasses(method, t); {
	case class == "" && len(classes) == 0:
		return sqlerr.New(sqlerr.UndefinedObject, "data type %s has no default operator class for access method \"%s\"", t.Plain(), method)
	case class != "" && !slices.Contains(classes, class):
		return sqlerr.New(sqlerr.UndefinedObject, "operator class \"%s\" does not exist for access method \"%s\" and data type %s", class, method, t.Plain())
	}
	return nil
}

// unbuiltClasses returns the operator classes for t of PostgreSQL, btree_gin, btree_gist and pg_trgm.
func unbuiltClasses(method string, t types.Type) (classes []string) {
	names := []string{t.Base().Udt()}
	switch {
	case t.ID == types.JSONB && method == "gin":
		return []string{"jsonb_ops", schema.PathClass}
	case t.ID.IsArray() && method == "gin":
		return []string{"array_ops"}
	case t.ID == types.TSVector && method != "brin":
		return []string{"tsvector_ops"}
	case t.ID.IsRange() && method != "gin":
		names = []string{"range"}
	case t.ID.IsArray() || t.ID.IsRange() || indexable(t) != nil:
		return nil
	case t.ID == types.Enum:
		names = []string{"enum"}
	case t.ID == types.Cidr:
		names = append(names, "inet")
	case t.ID == types.Text || t.ID == types.Varchar || t.ID == types.Citext:
		names, classes = []string{"text", "varchar"}, map[string][]string{"gin": {"gin_trgm_ops"}, "gist": {"gist_trgm_ops"}}[method]
	}
	for _, name := range names {
		switch method {
		case "brin":
			classes = append(classes, name+"_minmax_ops", name+"_minmax_multi_ops", name+"_bloom_ops", name+"_inclusion_ops")
		case "gist":
			classes = append(classes, name+"_ops", "gist_"+name+"_ops")
		default:
			classes = append(classes, name+"_ops")
		}
	}
	return classes
}

// settleUnbuilt completes a new index whose expressions are derived. One that has to call a function
// stays unbuilt too, unless it is unique.
func (b *binder) settleUnbuilt(x *schema.Index, s *ast.CreateIndex, derived []expr.Expr) error {
	if err := checkInlined(derived); x.Unique || err == nil && x.Unbuilt == "" {
		return err
	}
	x.Unbuilt, x.State, x.Inverted = cmp.Or(s.Method, "btree"), schema.IndexImplied, false
	return nil
}

// retypeUnbuilt checks the expressions of an unbuilt index as CREATE INDEX does, after a column of t
// has changed its type. Otherwise a dump would not restore.
func (b *binder) retypeUnbuilt(t *schema.Table, x *schema.Index) error {
	// Only the expressions of a built index are bound.
	alone := *t
	alone.Indexes = []schema.Index{*x}
	alone.Indexes[0].Unbuilt = ""
	derived, err := b.IndexExprs(&alone)
	for k := 0; k < len(x.Keys) && err == nil; k++ {
		if key := &x.Keys[k]; key.Column < 0 {
			key.Type = derived[0].Type()
			err = cmp.Or(b.immutable(derived[0], "expression"), checkUnbuiltKey(x.Unbuilt, key.Class, key.Type))
			derived = derived[1:]
		}
	}
	if err == nil && x.Predicate != "" {
		err = b.immutable(derived[0], "predicate")
	}
	return resolve.WithoutPosition(err)
}

// unbuiltNotice tells the user that x speeds nothing up, and why.
func unbuiltNotice(x *schema.Index, derived []expr.Expr) *sqlerr.Error {
	n := sqlerr.New(sqlerr.SuccessfulCompletion, "index \"%s\" is recorded but not built, so queries will not use it", x.Name)
	n.Severity = "NOTICE"
	if isUnbuiltMethod(x.Unbuilt) {
		return n.WithDetail("Fasti builds no %s indexes.", x.Unbuilt)
	}
	if called := calledRoutines(derived...); len(called) > 0 {
		return n.WithDetail("Function %s cannot be computed in an index.", called[0].DisplayName()).WithHint(bind.InlinedOnlyHint)
	}
	return n.WithDetail("Fasti builds a gin index only if all its keys are jsonb or arrays.")
}

// unbuiltOptions checks WITH (…) of a BRIN, GiST or SP-GiST index, and returns it as name=value.
func unbuiltOptions(s *ast.CreateIndex) (list []string, err error) {
	for _, w := range s.Options {
		v, err := optionValue(w)
		v = cmp.Or(v, &option{text: "true"})
		switch {
		case err != nil:
		case w.Name == "pages_per_range" && s.Method == "brin":
			_, err = v.integer(w.Name, 1, 131072)
		case w.Name == "fillfactor" && s.Method != "brin":
			_, err = v.integer(w.Name, 10, 100)
		case w.Name == "buffering" && s.Method == "gist" && v.text == "auto":
		case w.Name == "buffering" && s.Method == "gist", w.Name == "autosummarize" && s.Method == "brin":
			_, err = v.boolean(w.Name)
		case w.Name == "timescaledb.transaction_per_chunk":
			continue
		default:
			err = sqlerr.New(sqlerr.InvalidParameterValue, "unrecognized parameter \"%s\"", w.Name)
		}
		if err != nil {
			return nil, resolve.WithoutPosition(err)
		}
		list = append(list, w.Name+"="+v.text)
	}
	return list, nil
}
