package ddl

import (
	"slices"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/policy"
	"github.com/dejaq/fasti/planner/resolve"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
	"github.com/dejaq/fasti/sql/syntax/format"
	"github.com/dejaq/fasti/sql/value"
)

// retention sets how long t keeps its rows.
func (b *binder) retention(t *schema.Table, v *option) (err error) {
	bad := func(detail string) error {
		return sqlerr.New(sqlerr.InvalidParameterValue, "invalid value for option \"retention\": %s", v.text).WithDetail("%s", detail).At(v.pos)
	}
	if v.num && t.TimeUnit == 0 { // microseconds: hardly what is meant
		return bad("An interval is expected, such as '30 days'.")
	}
	if err := policy.CheckUnit("retention", v.text); err != nil && !v.num {
		return resolve.WithPosition(err, v.pos)
	}
	if p := t.Policy(schema.JobRetention); p != nil {
		p.Config = "" // it has the old drop_after
	}
	t.RetentionMonths = 0
	if t.Retention, err = b.duration(t, "retention", v); err != nil || v.num {
		return err
	}
	d, err := value.Parse(types.Of(types.Interval), v.text, b.Options.Values)
	months := storedInterval(d).Months
	if err != nil || months == 0 {
		return err
	}
	if months < 0 || t.Retention < int64(months)*schema.NominalMonth {
		return bad("An interval with months cannot have a negative part.")
	}
	t.RetentionMonths = months
	return nil
}

// retentionPausedOption is the table option that pauses the retention job, as alter_job does. It
// exists because pg_dump keeps a table's options, but not its jobs.
const retentionPausedOption = "retention_paused"

// pauseRetention applies the option retention_paused, if list has it. With reset it resumes the job.
func (b *binder) pauseRetention(t *schema.Table, list []ast.Option, reset bool) error {
	i := slices.IndexFunc(list, func(w ast.Option) bool { return w.Name == retentionPausedOption })
	if i < 0 {
		return nil
	}
	paused, err := booleanOption(list[i])
	if paused = paused && !reset; err != nil || paused == policy.RetentionPaused(t) {
		return err
	}
	j, ok := policy.Get(t, schema.JobRetention)
	if !ok {
		return sqlerr.New(sqlerr.InvalidParameterValue, "option \"%s\" requires option \"retention\"", retentionPausedOption).At(list[i].Pos)
	}
	j.Paused, j.NextStart = paused, 0
	t.SetPolicy(j.Policy)
	return nil
}

// retentionText returns the value of t's option retention.
func retentionText(t *schema.Table) string {
	if t.RetentionMonths != 0 {
		return policy.IntervalText(policy.Retention(t))
	}
	return intervalText(t.Retention)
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
