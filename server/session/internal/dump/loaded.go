package dump

import (
	"context"
	"fmt"
	"math"
	"slices"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/ddl"
	"github.com/dejaq/fasti/planner/policy"
	"github.com/dejaq/fasti/server/session/statement"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/format"
)

// loadedTable is a state of a table's definition and slices.
type loadedTable struct {
	storage   schema.TableID
	version   uint32
	shardsRev int64
}

// ProtectLoaded keeps the rows that a COPY or an INSERT of a dump has just written from being deleted by their age, as a restore
// of a backup does. It runs before their commit, so that no job comes in between.
func (s *Session) ProtectLoaded(ctx context.Context, id schema.TableID) error {
	t := s.Tx.View().TableByID(id)
	if t == nil || !t.Sliced() {
		return nil
	}
	// A dump may have an INSERT for each row, of which few make a new slice.
	now := loadedTable{t.Storage(), t.Version, s.Engine.Cluster.View().TableShardsRev(t.Storage())}
	if now == s.protected {
		return nil
	}
	// A dump does not say when the chunks were created. If they counted as new, created_after would select them all.
	if err := s.Engine.Cluster.InheritCreation(ctx, t, t, nil); err != nil {
		return err
	}
	job, ok := policy.Get(t, schema.JobRetention)
	if !ok || policy.RetentionPaused(t) {
		s.protected = now
		return nil
	}
	q, err := s.NewContextWithoutPlan(ctx)
	if err != nil {
		return err
	}
	defer q.Close()
	if !slices.ContainsFunc(s.Engine.DB.Retention.List(t, math.MinInt64, math.MaxInt64), func(id schema.ShardID) bool {
		return !id.Index() && policy.IsBeyondRetention(t, id.Start, q.Now)
	}) {
		s.protected = now
		return nil
	}
	_, err = s.Timescale.RunCall(q, &ddl.Call{
		Sig:  &function.Signature{Name: "alter_job", Names: []string{"job_id", "scheduled"}, Result: types.Int4},
		Args: []expr.Const{{Value: vector.IntDatum(int64(job.ID)), T: types.Of(types.Int4)}, {Value: vector.BoolDatum(false), T: expr.Bool}},
	})
	if err == nil {
		s.Notice(statement.Warning(sqlerr.Warning, fmt.Sprintf(
			"the retention of %s is paused, so that it drops no restored rows; RESET (retention_paused) resumes it", format.Ident(t.Name))))
	}
	return err
}
