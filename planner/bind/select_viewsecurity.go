package bind

import (
	"cmp"
	"slices"
	"strings"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/value"
)

// hasOption reports whether a boolean option of a view is on.
func hasOption(o *schema.Object, name string) bool {
	return slices.ContainsFunc(o.View.Options, func(option string) bool {
		text, found := strings.CutPrefix(option, name+"=")
		on, err := value.Parse(expr.Bool, text, value.Default())
		return found && err == nil && on.I != 0
	})
}

// ViewRole returns the role whose privileges and policies apply to the relations that a view names.
// With security_invoker it is 0, the current role, even if another view reads this one.
func ViewRole(o *schema.Object) schema.ObjectID {
	if hasOption(o, "security_invoker") {
		return 0
	}
	return cmp.Or(o.Owner, schema.BootstrapRole)
}

// withViewBarrier keeps a reader's conditions from seeing the rows that a security_barrier view hides.
func withViewBarrier(o *schema.Object, rows logical.Node) logical.Node {
	if hasOption(o, "security_barrier") {
		return &logical.Limit{Input: rows, Barrier: new(logical.Barrier)}
	}
	return rows
}
