package session

import (
	"context"
	"errors"
	"slices"

	"github.com/dejaq/fasti/executor/op"
	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/ddl"
	"github.com/dejaq/fasti/planner/policy"
	"github.com/dejaq/fasti/planner/privilege"
	"github.com/dejaq/fasti/server/copyio"
	"github.com/dejaq/fasti/server/pgwire"
	"github.com/dejaq/fasti/server/syscat"
	"github.com/dejaq/fasti/sql/ast"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// addJob is add_job.
func addJob(s *Session, q *op.Context, c *ddl.Call) ([][]vector.Datum, error) {
	named, err := s.runCall(q, c)
	if err != nil {
		return nil, err
	}
	j := policy.OfObject(s.view(), s.view().Object(schema.JobObject, "", named[0][0].S))
	if j.ID > schema.MaxJobID {
		return nil, sqlerr.New(sqlerr.ProgramLimitExceeded, "the OID of the new job is too high for its ID")
	}
	return [][]vector.Datum{{vector.IntDatum(int64(j.ID))}}, nil
}

func checkOwnsJob(s *Session, j *policy.Job) error {
	if j.Table != nil {
		return s.checkOwnsRows(j.Table)
	}
	a, err := s.authority()
	if err == nil && !privilege.Owns(a.view, a.current.ID, j.Owner()) {
		return sqlerr.New(sqlerr.InsufficientPrivilege, "must be owner of job %d", j.ID)
	}
	return err
}

func restoresJobs(st *ast.Copy) bool {
	return st.From && st.Table != nil && slices.Equal(st.Table.Parts, []string{"pg_catalog", syscat.DumpedJobs})
}

// restoreJobs runs the COPY into syscat.DumpedJobs of a dump. Each row has the arguments of one add_job.
func restoreJobs(ctx context.Context, s *Session, st *ast.Copy, options copyio.Options, last bool, w *pgwire.Writer) error {
	sig := &function.Signature{Name: "add_job"}
	var columns []copyio.Column
	for _, c := range s.engine.System.Table("pg_catalog", syscat.DumpedJobs).Columns {
		sig.Names, columns = append(sig.Names, c.Name), append(columns, copyio.Column{Name: c.Name, Type: c.Type})
	}
	switch listsAll := slices.EqualFunc(st.Cols, sig.Names, func(n ast.Name, name string) bool { return n.Parts[0] == name }); {
	case st.Where != nil || st.Cols != nil && !listsAll:
		return sqlerr.NotSupported("COPY of a part of %s", syscat.DumpedJobs)
	case s.tx.isReadOnly(s):
		return sqlerr.New(sqlerr.ReadOnlySQLTransaction, "cannot execute COPY FROM in a read-only transaction")
	}
	q, err := routineSession{s}.NewContext(ctx)
	if err != nil {
		return err
	}
	defer q.Close()
	s.tx.wrote = true
	source := &copySource{}
	if source.reader, err = copyio.NewReader(source.read, options, syscat.DumpedJobs, columns, q.Values); err != nil {
		return err
	}
	defer source.reader.Close()
	if source.in, err = w.CopyIn(ctx, len(columns), options.Binary()); err != nil {
		return err
	}
	var rows int64
	earlier := policy.Procedures(s.view())
	b, err := source.reader.Next()
	for ; b != nil && err == nil; b, err = source.reader.Next() {
		for _, row := range b.Rows().Selection() {
			c := &ddl.Call{Sig: sig}
			for i, v := range b.Cols {
				c.Args = append(c.Args, expr.Const{Value: vector.At(v, int(row)), T: columns[i].Type})
			}
			if earlier, err = restoreJob(s, q, c, earlier); err != nil {
				return err
			}
			rows++
		}
	}
	if err == nil {
		err = s.commitIfLast(ctx, last)
	}
	if err == nil {
		s.completeRows(w, "COPY", rows)
	}
	return err
}

// restoreJob adds the job of one row of a dump, unless it is among the earlier ones, which existed before
// the COPY. It returns those of them that no row has matched yet.
func restoreJob(s *Session, q *op.Context, c *ddl.Call, earlier []policy.Job) ([]policy.Job, error) {
	skip := func(severity, reason string) {
		s.notice(&sqlerr.Error{Severity: severity, Code: sqlerr.Warning, Message: "skipping a job of " + c.Text("proc") + ": " + reason})
	}
	if i := slices.IndexFunc(earlier, func(j policy.Job) bool {
		return j.RoutineName() == c.Text("proc") && s.view().ObjectByID(j.Owner()).Name == c.Text("owner") &&
			j.Config == c.Text("config") && policy.IntervalText(j.Every) == c.Text("schedule_interval")
	}); i >= 0 {
		skip("NOTICE", "it exists already")
		return slices.Delete(earlier, i, i+1), nil
	}
	_, err := addJob(s, q, c)
	// A partial dump may lack the routine or the owner of one job, which must not cost the others.
	if e, ok := errors.AsType[*sqlerr.Error](err); ok && (e.Code == sqlerr.UndefinedFunction || e.Code == sqlerr.UndefinedObject) {
		skip("WARNING", e.Message)
		return earlier, nil
	}
	return earlier, err
}
