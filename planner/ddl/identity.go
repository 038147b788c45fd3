package ddl

import (
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/bound"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// alterIdentity makes column i of t an identity column, changes one, or ends what gives a
// column its values; the values that are there stay.
func (b *binder) alterIdentity(c *bound.Change, st *bound.Statement, t *schema.Table, i int, a *ast.AlterAction) error {
	col := &t.Columns[i]
	refuse := func(what string) error {
		return sqlerr.New(sqlerr.ObjectNotInPrerequisiteState, "column \"%s\" of relation \"%s\" %s", col.Name, t.Name, what)
	}
	absent := func(what string) error {
		if !a.IfExists {
			return refuse(what)
		}
		st.Notice("column \"%s\" of relation \"%s\" %s, skipping", col.Name, t.Name, what)
		return nil
	}
	switch a.Kind {
	case "ADD IDENTITY":
		switch {
		case !col.NotNull:
			return refuse("must be declared NOT NULL before identity can be added")
		case col.Identity != schema.NoIdentity:
			return refuse("is already an identity column")
		case col.Default != "" || col.Sequence != 0:
			return refuse("already has a default value")
		}
		col.Identity = identityKind(a.Always)
		_, err := b.ownSequence(c, t, i, a.Sequence, true)
		return err
	case "SET IDENTITY":
		if col.Identity == schema.NoIdentity {
			return refuse("is not an identity column")
		}
		if a.Generated {
			col.Identity = identityKind(a.Always)
		}
		if len(a.Sequence) == 0 {
			return nil
		}
		return b.alterSequence(c, c.ObjectByID(col.Sequence), a.Sequence)
	case "DROP IDENTITY":
		if col.Identity == schema.NoIdentity {
			return absent("is not an identity column")
		}
		c.DropObject(col.Sequence)
		col.Identity, col.Sequence = schema.NoIdentity, 0
	case "DROP EXPRESSION":
		if !col.Generated {
			return absent("is not a generated column")
		}
		col.Generated, col.Default, col.Depends = false, "", nil
	}
	return nil
}

func identityKind(always bool) schema.Identity {
	if always {
		return schema.IdentityAlways
	}
	return schema.IdentityByDefault
}
