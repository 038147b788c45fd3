package session

import (
	"cmp"
	"math"
	"strings"

	"github.com/dejaq/fasti/executor/op"
	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/ddl"
	"github.com/dejaq/fasti/planner/policy"
	"github.com/dejaq/fasti/planner/privilege"
	"github.com/dejaq/fasti/server/syscat"
	sqlformat "github.com/dejaq/fasti/sql/format"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value"
)

// This file has the functions about jobs and packing that need more than the catalog: run_job,
// alter_job, compress_chunk and their relatives.

// runJob is run_job. The job runs outside the session's transaction and cannot be rolled back.
func (s *Session) runJob(q *op.Context, c *ddl.Call) ([][]vector.Datum, error) {
	j, err := c.Job(s.view())
	if err != nil {
		return nil, err
	}
	if err := checkOwnsJob(s, &j); err != nil {
		return nil, err
	}
	switch {
	case s.tx.status == txBlock || s.several && !s.nest.mayCommit:
		return nil, sqlerr.New(sqlerr.ActiveSQLTransaction, "run_job cannot run inside a transaction block")
	case s.tx.isReadOnly(s):
		return nil, sqlerr.New(sqlerr.ReadOnlySQLTransaction, "cannot execute run_job in a read-only transaction")
	}
	if err := commitCaller(q.Go, s); err != nil {
		return nil, err
	}
	return [][]vector.Datum{{vector.StringDatum("")}}, s.translate(s.engine.Jobs.RunNow(q.Go, &j))
}

// alterJob is alter_job. Like TimescaleDB it reports -infinity as the next start of a job that has
// not been scheduled yet.
func (s *Session) alterJob(q *op.Context, c *ddl.Call) ([][]vector.Datum, error) {
	rows, err := s.runCall(q, c)
	if err != nil || rows[0][0].Null {
		return rows, err
	}
	j, err := c.Job(s.view())
	if err != nil {
		return nil, err
	}
	next, err := s.engine.Jobs.NextStart(q.Go, &j)
	const nextStartColumn = 7
	rows[0][nextStartColumn] = policy.InstantDatum(cmp.Or(next, vector.TimeNegInfinity))
	return rows, s.translate(err)
}

// checkOwnsRows checks that the current role owns t, or the continuous aggregate that t stores.
func (s *Session) checkOwnsRows(t *schema.Table) error {
	a, err := s.authority()
	if of := policy.SubjectOf(s.view(), t); err == nil && !a.superuser && !privilege.Owns(a.view, a.current.ID, of.Owner) {
		return sqlerr.New(sqlerr.InsufficientPrivilege, "must be owner of table %s", of.Name)
	}
	return err
}

// compressChunk is compress_chunk and its other spellings. It packs every slice of the chunk's table
// that has changed, because slices share their segments. A chunk that is packed already is no
// error, because the sealer packs chunks without being asked.
func (s *Session) compressChunk(q *op.Context, c *ddl.Call) ([][]vector.Datum, error) {
	t, start, result, err := s.ownChunk(q, c)
	// No segment can have rows that are not committed.
	if t == nil || s.engine.Catalog.Table(t.ID) == nil {
		return result, err
	}
	figures, err := s.engine.System.SliceFigures(q, t, false)
	if err == nil && (!figures[start].Compressed() || c.Bool("recompress") || c.Sig.Name == "reorder_chunk") {
		err = s.engine.DB.Pack(q.Go, t.Storage())
	}
	return result, s.translate(err)
}

// decompressChunk is decompress_chunk and convert_to_rowstore. Scripts call them before they change
// old rows, which Fasti does not need.
func (s *Session) decompressChunk(q *op.Context, c *ddl.Call) ([][]vector.Datum, error) {
	t, _, result, err := s.ownChunk(q, c)
	if t != nil {
		s.notice(&sqlerr.Error{
			Severity: "NOTICE", Code: sqlerr.SuccessfulCompletion, Message: c.Sig.Name + " has no effect",
			Detail: "Compressed rows can be inserted, updated and deleted as they are.",
		})
	}
	return result, err
}

// ownChunk finds the chunk that the call's first argument names, and checks that the current role
// owns it. result is what the call returns. t is nil after an error and for a NULL argument.
func (s *Session) ownChunk(q *op.Context, c *ddl.Call) (t *schema.Table, start int64, result [][]vector.Datum, err error) {
	if !c.Given(c.Sig.Names[0]) {
		return nil, 0, [][]vector.Datum{{vector.NullDatum}}, nil
	}
	name := value.Text(c.Args[0].T, c.Args[0].Value, q.Values)
	t, start, found := s.findChunk(q, name)
	// The error for another role must not tell whether the chunk exists.
	if t != nil {
		if err := cmp.Or(s.checkOwnsRows(t), c.RefuseTimeFunction(t)); err != nil {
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
func (s *Session) findChunk(q *op.Context, name string) (named *schema.Table, start int64, found bool) {
	unquoted := strings.ReplaceAll(name, `"`, "")
	for _, t := range s.view().Tables() {
		if !strings.HasPrefix(unquoted, strings.ReplaceAll(t.Namespace+"."+t.Name+" ", `"`, "")) {
			continue
		}
		named = t
		for _, id := range s.engine.DB.Slices(t, math.MinInt64, math.MaxInt64) {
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
