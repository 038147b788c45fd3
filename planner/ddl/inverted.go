package ddl

import (
	"math"
	"slices"
	"strings"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/resolve"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// checkInvertedClauses refuses the clauses of CREATE INDEX that an index without an order cannot have.
func checkInvertedClauses(s *ast.CreateIndex) error {
	var what string
	switch {
	case s.Unique:
		what = "unique indexes"
	case len(s.Include) > 0 && (s.Method == "gin" || s.Method == "brin"):
		what = "included columns"
	case slices.ContainsFunc(s.Keys, func(k ast.IndexKey) bool { return k.Desc }):
		what = "ASC/DESC options"
	case slices.ContainsFunc(s.Keys, func(k ast.IndexKey) bool { return k.NullsFirst }):
		what = "NULLS FIRST/LAST options"
	default:
		return nil
	}
	return sqlerr.New(sqlerr.FeatureNotSupported, "access method \"%s\" does not support %s", s.Method, what)
}

// checkKeyOfIndex checks that key i of x can have the type t.
func checkKeyOfIndex(x *schema.Index, i int, t types.Type) error {
	if x.Unbuilt != "" {
		return checkUnbuiltKey(x.Unbuilt, x.Keys[i].Class, t)
	}
	if !x.Inverted {
		if t.ID == types.JSONB && x.Keys[i].Column < 0 {
			return nil
		}
		return indexable(t)
	}
	class := x.Keys[i].Class
	var fits bool
	switch class {
	case "":
		if fits = t.ID == types.JSONB || t.ID == types.TSVector || t.ID.IsArray(); !fits {
			return sqlerr.New(sqlerr.UndefinedObject, "data type %s has no default operator class for access method \"gin\"", t.Plain()).
				WithHint("You must specify an operator class for the index or define a default operator class for the data type.")
		}
	case "jsonb_ops", schema.PathClass:
		fits = t.ID == types.JSONB
	case "array_ops":
		fits = t.ID.IsArray()
	case "tsvector_ops":
		fits = t.ID == types.TSVector
	default:
		return sqlerr.New(sqlerr.UndefinedObject, "operator class \"%s\" does not exist for access method \"gin\"", class)
	}
	if !fits {
		return sqlerr.New(sqlerr.DatatypeMismatch, "operator class \"%s\" does not accept data type %s", class, t.Plain())
	}
	if t.ID.IsArray() {
		return indexable(t)
	}
	return nil
}

// checkInvertedKeys sets and checks the operator classes of a new gin index of t.
func checkInvertedKeys(t *schema.Table, x *schema.Index, s *ast.CreateIndex) error {
	for i, k := range s.Keys {
		if k.Class != nil {
			x.Keys[i].Class = strings.TrimPrefix(resolve.JoinName(k.Class.Parts), "pg_catalog.")
		}
		if err := checkKeyOfIndex(x, i, t.KeyType(x, i)); err != nil {
			return err
		}
	}
	return nil
}

// invertedOptions checks WITH (…) of a gin index. Both options tune PostgreSQL's pending list, which
// Fasti does not have, so they are only stored.
func invertedOptions(list []ast.Option) (stored []string, err error) {
	for _, w := range list {
		v, err := optionValue(w)
		switch {
		case err != nil:
		case w.Name == "fastupdate":
			_, err = v.boolean(w.Name)
		case w.Name == "gin_pending_list_limit":
			_, err = v.integer(w.Name, 64, math.MaxInt32)
		case w.Name == "timescaledb.transaction_per_chunk":
			continue
		default:
			err = sqlerr.New(sqlerr.InvalidParameterValue, "unrecognized parameter \"%s\"", w.Name)
		}
		if err != nil {
			return nil, resolve.WithoutPosition(err)
		}
		text := "true"
		if v != nil {
			text = v.text
		}
		stored = append(stored, w.Name+"="+text)
	}
	return stored, nil
}
