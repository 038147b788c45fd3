package ddl

import (
	"cmp"

	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/bound"
	"github.com/dejaq/fasti/sql/format"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// retentionPolicy binds TimescaleDB's add_retention_policy(relation, drop_after, …) and
// remove_retention_policy(relation, if_exists): ALTER TABLE SET and RESET (retention). The id
// of the job that they speak of is the table's.
func (b *binder) retentionPolicy(f *Call) (*bound.Statement, error) {
	add, lenient := f.Sig.Name == "add_retention_policy", f.Bool("if_not_exists") || f.Bool("if_exists")
	after := f.option("drop_after")
	t, err := b.ownTable(f, "relation")
	if err != nil {
		return nil, err
	}
	c := bound.NewChange(b.View())
	st := c.Statement("")
	answer := vector.IntDatum(int64(t.ID))
	switch {
	case add && after == nil:
		return nil, sqlerr.New(sqlerr.InvalidParameterValue, "drop_after of add_retention_policy is missing")
	case add && t.Retention != 0 && !lenient:
		return nil, sqlerr.New(sqlerr.DuplicateObject, "retention policy already exists for hypertable \"%s\"", t.Name)
	case add && t.Retention != 0:
		st.Notice("retention policy already exists for hypertable \"%s\", skipping", t.Name)
		answer = vector.IntDatum(-1)
	case add:
		n := c.Table(t)
		if err = b.retention(n, after); err == nil {
			err = cmp.Or(canExpire(n), checkRetentionUnit(n))
		}
	case t.Retention == 0 && !lenient:
		return nil, sqlerr.New(sqlerr.UndefinedObject, "retention policy not found for hypertable \"%s\"", t.Name)
	case t.Retention == 0:
		st.Notice("retention policy not found for hypertable \"%s\", skipping", t.Name)
	default:
		c.Table(t).Retention = 0
	}
	if !add {
		answer = vector.StringDatum("")
	}
	result := f.answer(c, answer)
	result.Notices = st.Notices
	return result, err
}

// checkRetentionUnit refuses a retention on an integer time column whose unit nobody has named.
// With a wrong guess, fresh rows would look decades old.
func checkRetentionUnit(t *schema.Table) error {
	if !t.RetentionSuspended() {
		return nil
	}
	return sqlerr.New(sqlerr.InvalidParameterValue, "retention requires the unit of integer time column \"%s\"", t.Columns[t.Time].Name).
		WithHint("%s", nameUnitHint(t))
}

// SuspendedRetention returns the warning for a table whose retention is not applied; see
// schema.Table.RetentionSuspended.
func SuspendedRetention(t *schema.Table) *sqlerr.Error {
	w := sqlerr.New(sqlerr.Warning, "retention of \"%s\" is not applied: the unit of time column \"%s\" is unknown", t.Name, t.Columns[t.Time].Name).
		WithHint("%s", nameUnitHint(t))
	w.Severity = "WARNING"
	return w
}

func nameUnitHint(t *schema.Table) string {
	return "Name the unit ('s', 'ms', 'us' or 'ns') together with the retention, for example: ALTER TABLE " +
		format.Ident(t.Namespace) + "." + format.Ident(t.Name) + " SET (time_unit = 's', retention = '30 days')."
}
