package bind

import (
	"cmp"

	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/planner/privilege"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// rowSecurity is the row level security of one reference to a table. A nil *rowSecurity stands for a
// reference that is not restricted. The decision is part of the plan, which is safe because a session
// plans again whenever its role, its settings or the catalog change.
type rowSecurity struct {
	table *schema.Table
	// role is the current role, or the owner of the view that names the table.
	role schema.ObjectID
}

// rowSecurityOf returns the row level security for a reference to t through the updatable views v,
// which may be nil.
func (b *Binder) rowSecurityOf(t *schema.Table, v *through) (*rowSecurity, error) {
	// The query of a view is only analyzed when the view is created, so nothing is read yet.
	if !t.RowSecurity.Enabled || b.viewing.records() {
		return nil, nil
	}
	role := cmp.Or(b.ViewOwner, b.User())
	for ; v != nil; v = v.below {
		role = cmp.Or(v.view.Owner, schema.BootstrapRole)
	}
	if !privilege.RowSecurityApplies(b.View(), role, t) {
		return nil, nil
	}
	// pg_dump turns row_security off, because it prefers an error to an incomplete dump.
	if setting := b.Options.Setting; setting != nil {
		if value, _ := setting("row_security"); value == "off" {
			err := sqlerr.New(sqlerr.InsufficientPrivilege, "query would be affected by row-level security policy for table \"%s\"", t.Name)
			if privilege.Owns(b.View(), role, t.Owner) {
				err = err.WithHint("To disable the policy for the table's owner, use ALTER TABLE NO FORCE ROW LEVEL SECURITY.")
			}
			return nil, err
		}
	}
	return &rowSecurity{table: t, role: role}, nil
}

// denied is the condition of a table without a policy.
func denied() expr.Expr { return expr.Const{Value: vector.BoolDatum(false), T: expr.Bool} }

// visibleRows returns the rows of a scan that row level security lets the statement see.
func (b *Binder) visibleRows(s *logical.Scan, v *through) (logical.Node, error) {
	security, err := b.rowSecurityOf(s.Table, v)
	if security == nil {
		return s, err
	}
	// No condition passes a Limit on its way down to a scan, so none can fail on a hidden row.
	return &logical.Limit{Input: &logical.Filter{Input: s, Conds: []expr.Expr{denied()}}}, nil
}

// securedChecks returns what a new row of t must fulfil: row level security, then the CHECK constraints.
func (b *Binder) securedChecks(t *schema.Table, v *through) ([]physical.Check, error) {
	security, err := b.rowSecurityOf(t, v)
	if err != nil {
		return nil, err
	}
	checks, err := b.TableChecks(t)
	if security != nil {
		checks = append([]physical.Check{{Policy: true, Cond: denied()}}, checks...)
	}
	return checks, err
}

// checkCopyFrom refuses COPY FROM into a table whose policies apply, as PostgreSQL does.
func (b *Binder) checkCopyFrom(t *schema.Table) error {
	security, err := b.rowSecurityOf(t, nil)
	if security != nil {
		return sqlerr.New(sqlerr.FeatureNotSupported, "COPY FROM not supported with row-level security").WithHint("Use INSERT statements instead.")
	}
	return err
}
