package timescale

import (
	"cmp"
	"math"
	"strings"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/ddl"
	"github.com/dejaq/fasti/planner/policy"
	"github.com/dejaq/fasti/planner/privilege"
	"github.com/dejaq/fasti/server/service/syscat"
	"github.com/dejaq/fasti/server/session/statement"
	"github.com/dejaq/fasti/sql/sqlerr"
	sqlformat "github.com/dejaq/fasti/sql/syntax/format"
	"github.com/dejaq/fasti/sql/value"
)

// This file has the functions about jobs and packing that need more than the catalog: run_job,
// alter_job, compress_chunk and their relatives.

// runJob is run_job. The job runs outside the session's transaction and cannot be rolled back.
func runJob(r Session, q *op.Context, c *ddl.Call, commitsCaller bool) ([][]vector.Datum, error) {
	j, err := c.Job(r.Tx.View())
	if err != nil {
		return nil, err
	}
	if err := checkOwnsJob(r, &j); err != nil {
		return nil, err
	}
	switch {
	case r.Tx.Status() == statement.Block || r.InScript() && !commitsCaller:
		return nil, sqlerr.New(sqlerr.ActiveSQLTransaction, "run_job cannot run inside a transaction block")
	case r.Tx.IsReadOnly():
		return nil, sqlerr.New(sqlerr.ReadOnlySQLTransaction, "cannot execute run_job in a read-only transaction")
	}
	if commitsCaller {
		if err := r.EndInProcedure(q.Go, true, false); err != nil {
			return nil, err
		}
	}
	return [][]vector.Datum{{vector.StringDatum("")}}, r.Translate(r.Engine.Jobs.RunNow(q.Go, &j))
}

// alterJob is alter_job. Like TimescaleDB it reports -infinity as the next start of a job that has
// not been scheduled yet.
func alterJob(r Session, q *op.Context, c *ddl.Call) ([][]vector.Datum, error) {
	rows, err := r.RunCall(q, c)
	if err != nil || rows[0][0].Null {
		return rows, err
	}
	j, err := c.Job(r.Tx.View())
	if err != nil {
		return nil, err
	}
	next, err := r.Engine.Jobs.NextStart(q.Go, &j)
	const nextStartColumn = 7
	rows[0][nextStartColumn] = policy.InstantDatum(cmp.Or(next, vector.TimeNegInfinity))
	return rows, r.Translate(err)
}

// checkOwnsRows checks that the current role owns t, or the continuous aggregate that t stores.
func checkOwnsRows(r Session, t *schema.Table) error {
	a, err := r.Identity.Authority()
	if of := policy.SubjectOf(r.Tx.View(), t); err == nil && !a.IsSuperuser && !privilege.Owns(a.View, a.Current.ID, of.Owner) {
		return sqlerr.New(sqlerr.InsufficientPrivilege, "must be owner of table %s", of.Name)
	}
	return err
}

// compressChunk is compress_chunk and its other spellings. It packs every slice of the chunk's table
// that has changed, because slices share their segments. A chunk that is packed already is no
// error, because the sealer packs chunks without being asked.
func compressChunk(r Session, q *op.Context, c *ddl.Call) ([][]vector.Datum, error) {
	t, start, result, err := ownChunk(r, q, c)
	// No segment can have rows that are not committed.
	if t == nil || r.Engine.Catalog.Table(t.ID) == nil {
		return result, err
	}
	figures, err := r.Engine.System.SliceFigures(q, t, false)
	if err == nil && (!figures[start].Compressed() || c.Bool("recompress") || c.Sig.Name == "reorder_chunk") {
		err = r.Engine.DB.Leaders.Pack(q.Go, t.Storage())
	}
	return result, r.Translate(err)
}

// decompressChunk is decompress_chunk and convert_to_rowstore. Scripts call them before they change
// old rows, which Fasti does not need.
func decompressChunk(r Session, q *op.Context, c *ddl.Call) ([][]vector.Datum, error) {
	t, _, result, err := ownChunk(r, q, c)
	if t != nil {
		r.Notice(&sqlerr.Error{
			Severity: "NOTICE", Code: sqlerr.SuccessfulCompletion, Message: c.Sig.Name + " has no effect",
			Detail: "Compressed rows can be inserted, updated and deleted as they are.",
		})
	}
	return result, err
}

// ownChunk finds the chunk that the call's first argument names, and checks that the current role
// owns it. result is what the call returns. t is nil after an error and for a NULL argument.
func ownChunk(r Session, q *op.Context, c *ddl.Call) (t *schema.Table, start int64, result [][]vector.Datum, err error) {
	if !c.Given(c.Sig.Names[0]) {
		return nil, 0, [][]vector.Datum{{vector.NullDatum}}, nil
	}
	name := value.Text(c.Args[0].T, c.Args[0].Value, q.Values)
	t, start, found := findChunk(r, q, name)
	// The error for another role must not tell whether the chunk exists.
	if t != nil {
		if err := cmp.Or(checkOwnsRows(r, t), c.RefuseTimeFunction(t)); err != nil {
			return nil, 0, nil, err
		}
	}
	if !found {
		return nil, 0, nil, sqlerr.New(sqlerr.UndefinedObject, "chunk \"%s\" not found", name).WithHint("show_chunks lists the chunks of a table.")
	}
	if c.Sig.Result == types.Void {
		name = ""
	}
	return t, start, [][]vector.Datum{{vector.StringDatum(name)}}, nil
}

// findChunk returns the table and the start of a chunk. Its name is the one that show_chunks
// returns, or format('%I.%I', chunk_schema, chunk_name) of the view chunks. If only the chunk is
// missing, the table is still returned.
func findChunk(r Session, q *op.Context, name string) (named *schema.Table, start int64, found bool) {
	unquoted := strings.ReplaceAll(name, `"`, "")
	for _, t := range r.Tx.View().Tables() {
		if !strings.HasPrefix(unquoted, strings.ReplaceAll(t.Namespace+"."+t.Name+" ", `"`, "")) {
			continue
		}
		named = t
		for _, id := range r.Engine.DB.Retention.List(t, math.MinInt64, math.MaxInt64) {
			for _, v := range []*value.Settings{q.Values, value.Default()} { // regclass uses the latter
				chunk := syscat.ChunkName(t, id.Start, v)
				if name == t.Namespace+"."+chunk || name == sqlformat.Ident(t.Namespace)+"."+sqlformat.Ident(chunk) {
					return t, id.Start, true
				}
			}
		}
	}
	return named, 0, false
}

// AddJob is add_job.
func AddJob(r Session, q *op.Context, c *ddl.Call) ([][]vector.Datum, error) {
	named, err := r.RunCall(q, c)
	if err != nil {
		return nil, err
	}
	j := policy.OfObject(r.Tx.View(), r.Tx.View().Object(schema.JobObject, "", named[0][0].S))
	if j.ID > schema.MaxJobID {
		return nil, sqlerr.New(sqlerr.ProgramLimitExceeded, "the OID of the new job is too high for its ID")
	}
	return [][]vector.Datum{{vector.IntDatum(int64(j.ID))}}, nil
}

func checkOwnsJob(r Session, j *policy.Job) error {
	if j.Table != nil {
		return checkOwnsRows(r, j.Table)
	}
	a, err := r.Identity.Authority()
	if err == nil && !privilege.Owns(a.View, a.Current.ID, j.Owner()) {
		return sqlerr.New(sqlerr.InsufficientPrivilege, "must be owner of job %d", j.ID)
	}
	return err
}
