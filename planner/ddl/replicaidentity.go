package ddl

import (
	"slices"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/bound"
	"github.com/dejaq/fasti/planner/stored"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// setReplicaIdentity binds ALTER TABLE … REPLICA IDENTITY.
func (b *binder) setReplicaIdentity(st *bound.Statement, t *schema.Table, a *ast.AlterAction) error {
	kinds := map[string]schema.ReplicaIdentity{"DEFAULT": schema.ReplicaDefault, "FULL": schema.ReplicaFull, "NOTHING": schema.ReplicaNothing, "": schema.ReplicaIndex}
	if t.Feed.Identity, t.Feed.IdentityKey = kinds[a.To], nil; a.Name == "" {
		return nil
	}
	ordinals, err := identityOrdinals(t, a.Name)
	if err != nil {
		return err
	}
	for _, o := range ordinals {
		if !declaresNotNull(t, o) {
			return sqlerr.New(sqlerr.WrongObjectType, "index \"%s\" cannot be used as replica identity because column \"%s\" is nullable", a.Name, t.Columns[o].Name)
		}
		t.Feed.IdentityKey = append(t.Feed.IdentityKey, t.Columns[o].ID)
	}
	if _, isPlain := t.Identifier(t.Feed.IdentityKey); !isPlain { // the keys for citext are stored as expressions
		st.Notice("using REPLICA IDENTITY FULL instead of index \"%s\"", a.Name)
		t.Feed.Identity, t.Feed.IdentityKey = schema.ReplicaFull, nil
	}
	return nil
}

func identityOrdinals(t *schema.Table, index string) ([]int, error) {
	switch x := t.IndexNamed(index); {
	case x == nil:
		return t.PrimaryKey(), nil
	case !x.Unique:
		return nil, sqlerr.New(sqlerr.WrongObjectType, "cannot use non-unique index \"%s\" as replica identity", index)
	case slices.Contains(stored.KeyColumns(t, x), -1):
		return nil, sqlerr.New(sqlerr.FeatureNotSupported, "cannot use expression index \"%s\" as replica identity", index)
	case x.Predicate != "":
		return nil, sqlerr.New(sqlerr.FeatureNotSupported, "cannot use partial index \"%s\" as replica identity", index)
	default:
		return stored.KeyColumns(t, x), nil
	}
}

// checkIdentityNotNull refuses a change that would let a column of the identity's index hold NULL.
func checkIdentityNotNull(t *schema.Table) error {
	if t.Feed.Identity == schema.ReplicaIndex {
		for _, o := range t.IdentityKey() {
			if !declaresNotNull(t, o) {
				return sqlerr.New(sqlerr.InvalidTableDefinition, "column \"%s\" is in index used as replica identity", t.Columns[o].Name)
			}
		}
	}
	return nil
}
