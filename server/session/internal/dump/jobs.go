package dump

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/planner/ddl"
	"github.com/dejaq/fasti/planner/policy"
	"github.com/dejaq/fasti/server/protocol/copyio"
	"github.com/dejaq/fasti/server/protocol/pgwire"
	"github.com/dejaq/fasti/server/service/jobs"
	"github.com/dejaq/fasti/server/service/syscat"
	"github.com/dejaq/fasti/server/session/internal/timescale"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

func restoresJobs(st *ast.Copy) bool {
	return st.From && st.Table != nil && slices.Equal(st.Table.Parts, []string{"pg_catalog", syscat.DumpedJobs})
}

// restoreJobs runs the COPY into syscat.DumpedJobs of a dump. Each row has the arguments of one add_job.
func (s *Session) restoreJobs(ctx context.Context, st *ast.Copy, options copyio.Options, w *pgwire.Writer) (rows int64, err error) {
	table, sig := s.Engine.System.Table("pg_catalog", syscat.DumpedJobs), &function.Signature{Name: "add_job"}
	for _, c := range table.Columns {
		sig.Names = append(sig.Names, c.Name)
	}
	listsAll := slices.EqualFunc(st.Cols, sig.Names, func(n ast.Name, name string) bool { return n.Parts[0] == name })
	if st.Where != nil || st.Cols != nil && !listsAll {
		return 0, sqlerr.NotSupported("COPY of a part of %s", syscat.DumpedJobs)
	}
	if err := s.Tx.BeginWrite("COPY FROM"); err != nil {
		return 0, err
	}
	q, err := s.NewContextWithoutPlan(ctx)
	if err != nil {
		return 0, err
	}
	defer q.Close()
	reader, err := receiveRows(ctx, table, options, q.Values, w)
	if err != nil {
		return 0, err
	}
	defer reader.Close()
	// The jobs come before the rows that they work on. So they must not run until the session ends.
	if s.Vars.Values().IsRestore {
		// A job holds the lock only for a moment. After a timeout, another such session has it.
		_, err := s.Advisory.Lock(ctx, nil, jobs.LoadingKey(s.CurrentDatabase()), false, replica.WaitForLock, time.Second)
		if err != nil && !errors.Is(err, replica.ErrLockTimeout) {
			return 0, err
		}
	}
	earlier := policy.Procedures(s.Tx.View())
	b, err := reader.Next()
	for ; b != nil && err == nil; b, err = reader.Next() {
		for _, row := range b.Rows().Selection() {
			c := &ddl.Call{Sig: sig}
			for i, v := range b.Cols {
				c.Args = append(c.Args, expr.Const{Value: vector.At(v, int(row)), T: table.Columns[i].Type})
			}
			if earlier, err = restoreJob(s, q, c, earlier); err != nil {
				return 0, err
			}
			rows++
		}
	}
	return rows, err
}

// restoreJob adds the job of one row of a dump, unless it is among the earlier ones, which existed before
// the COPY. It returns those of them that no row has matched yet.
func restoreJob(s *Session, q *op.Context, c *ddl.Call, earlier []policy.Job) ([]policy.Job, error) {
	skip := func(severity, reason string) {
		s.Notice(&sqlerr.Error{Severity: severity, Code: sqlerr.Warning, Message: "skipping a job of " + c.Text("proc") + ": " + reason})
	}
	if i := slices.IndexFunc(earlier, func(j policy.Job) bool {
		return j.RoutineName() == c.Text("proc") && s.Tx.View().ObjectByID(j.Owner()).Name == c.Text("owner") &&
			j.Config == c.Text("config") && policy.IntervalText(j.Every) == c.Text("schedule_interval")
	}); i >= 0 {
		skip("NOTICE", "it exists already")
		return slices.Delete(earlier, i, i+1), nil
	}
	_, err := timescale.AddJob(s.Timescale, q, c)
	// A partial dump may lack the routine or the owner of one job, which must not cost the others.
	if e, ok := errors.AsType[*sqlerr.Error](err); ok && (e.Code == sqlerr.UndefinedFunction || e.Code == sqlerr.UndefinedObject) {
		skip("WARNING", e.Message)
		return earlier, nil
	}
	return earlier, err
}
