package timescale

import (
	"context"
	"fmt"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/ddl"
	"github.com/dejaq/fasti/planner/privilege"
	"github.com/dejaq/fasti/server/service/rollup"
	"github.com/dejaq/fasti/server/session/statement"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value"
)

// Populate fills a continuous aggregate whose creation has just committed. Reads are correct without
// that, so a failure is only a warning.
func Populate(ctx context.Context, r Session, namespace, name string) error {
	o := r.Tx.View().Object(schema.ViewObject, namespace, name)
	if o.Rollup() == nil {
		return nil
	}
	_, err := r.Engine.Rollups.Refresh(ctx, o.ID, rollup.Window{}, rollup.Stale)
	if err != nil && ctx.Err() == nil {
		r.Notice(statement.Warning(sqlerr.Code(r.Translate(err)), fmt.Sprintf("failed to refresh continuous aggregate \"%s\": %v", name, err)))
		return nil
	}
	return err
}

// refreshRollup is refresh_continuous_aggregate. It commits transactions of its own, which could
// wait for the locks of the caller's transaction, so that one must not have run anything else,
// or must be committed first.
func refreshRollup(r Session, q *op.Context, c *ddl.Call, commitsCaller bool) ([][]vector.Datum, error) {
	a, err := r.Identity.Authority()
	if err != nil {
		return nil, err
	}
	o := a.View.ObjectByID(schema.ObjectID(c.Int("continuous_aggregate")))
	switch {
	case !c.Given("continuous_aggregate"):
		return nil, sqlerr.New(sqlerr.InvalidParameterValue, "invalid continuous aggregate")
	case o.Rollup() == nil:
		return nil, sqlerr.New(sqlerr.InvalidParameterValue, "relation is not a continuous aggregate")
	case !a.IsSuperuser && !privilege.Owns(a.View, a.Current.ID, o.Owner):
		return nil, sqlerr.New(sqlerr.InsufficientPrivilege, "must be owner of continuous aggregate \"%s\"", o.Name)
	case commitsCaller:
	case r.Tx.HasOtherStatements() || r.Tx.HasChangedCatalog() || r.Tx.HasPendingDrops():
		return nil, sqlerr.New(sqlerr.ActiveSQLTransaction, "refresh_continuous_aggregate() cannot run inside a transaction block")
	}
	rows := a.View.TableByID(o.Rollup().Rows)
	var w rollup.Window
	if w.Start, err = windowEnd(q, rows, c.Arg("window_start")); err != nil {
		return nil, err
	}
	if w.End, err = windowEnd(q, rows, c.Arg("window_end")); err != nil {
		return nil, err
	}
	if commitsCaller {
		if err := r.EndInProcedure(q.Go, true, false); err != nil {
			return nil, err
		}
	}
	mode := rollup.Stale
	if c.Bool("thaw") {
		mode = rollup.Thaw
	} else if c.Bool("force") {
		mode = rollup.Force
	}
	done, err := r.Engine.Rollups.Refresh(q.Go, o.ID, w, mode)
	if done.KeptFrozen {
		r.Notice(statement.Warning(sqlerr.Warning, fmt.Sprintf("frozen buckets of continuous aggregate \"%s\" were not refreshed", o.Name)).
			WithDetail("Their source rows have been dropped.").WithHint("With thaw => true, they are replaced by whatever rows the source has now."))
	}
	if err == nil && !done.Refreshed && !done.KeptFrozen {
		r.Notice(&sqlerr.Error{
			Severity: "NOTICE", Code: sqlerr.SuccessfulCompletion, Message: fmt.Sprintf("continuous aggregate \"%s\" is already up-to-date", o.Name),
		})
	}
	return [][]vector.Datum{{vector.StringDatum("")}}, err
}

// windowEnd converts an end of a refresh window to a value of the bucket's type, or to nil for NULL.
func windowEnd(q *op.Context, rows *schema.Table, arg expr.Const) (_ *int64, err error) {
	bucket := rows.Columns[rows.Time].Type.Plain()
	switch given := arg.T.ID; {
	case arg.Value.Null:
		return nil, nil
	case arg.T.IsString():
		arg.Value, err = value.Parse(bucket, arg.Value.S, q.Values)
		return &arg.Value.I, err
	case given == bucket.ID, rows.TimeUnit != 0 && (given == types.Int2 || given == types.Int4 || given == types.Int8):
		return &arg.Value.I, nil
	}
	us, err := chunkBound(q, rows, arg)
	return new(rollup.TimeAt(rows, us)), err
}
