package bind

import (
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/expr"
)

// Of the system columns of PostgreSQL (manual, 5.5) a stored table has
//   - ctid, the place of the row, here its locator without the group. It changes only with the key
//     or the time, and not when the shard moves or merges;
//   - tableoid;
//   - xmax, here 0 in every row that is read, as nobody removes what a snapshot shows. RETURNING
//     gives it as PostgreSQL does: (xmax = 0) tells rows that INSERT … ON CONFLICT has made from
//     those that it has changed.
//
// xmin, cmin and cmax would need what is not kept for rows at rest.

func tableOID(t *schema.Table) itemCol {
	oid := types.Of(types.OID)
	return itemCol{name: "tableoid", t: oid, value: expr.Const{T: oid, Value: vector.IntDatum(int64(int32(t.ID)))}}
}

func xmax(e expr.Expr) itemCol { return itemCol{name: "xmax", t: types.Of(types.Xid), value: e} }

// notRemoved is the xmax of a row that nobody removes.
func notRemoved() expr.Expr { return expr.Const{T: types.Of(types.Xid), Value: vector.IntDatum(0)} }

// ownXID is the number of the transaction that runs.
func ownXID() expr.Expr { return expr.Call{Func: "fasti_xid()", T: types.Of(types.Xid)} }

// isCatalogTable reports whether t is one of PostgreSQL's catalogs, which have xmin, and not a view of them.
func isCatalogTable(t *schema.Table) bool {
	const firstOtherOID = 9000
	return t.Namespace == "pg_catalog" && t.ID != 0 && t.ID < firstOtherOID
}
