package bind

import (
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// current returns t with the definition that the statement's view has of it.
func (b *Binder) current(t types.Type) types.Type {
	if userDef(t) != nil {
		if now, ok := b.View().TypeByOID(t.OID()); ok {
			return now
		}
	}
	return t
}

// typeOf resolves a type name in an expression. It also notes a user-defined type for the stored text
// that is being analyzed.
func (b *Binder) typeOf(n *ast.TypeName) (types.Type, error) {
	var stored *types.Def
	if ref := b.viewing.find(n.Pos); ref != nil {
		stored = b.View().TypeDefByID(ref.ID)
	}
	t, err := b.LookupType(*n, stored)
	if err != nil || userDef(t) == nil {
		return t, err
	}
	id := schema.ObjectID(userDef(t).OID)
	b.viewing.note(n.Pos, id, userDef(t).Namespace, nil)
	if b.naming != nil {
		b.naming.Types[n] = userDef(t)
	}
	return t, nil
}
