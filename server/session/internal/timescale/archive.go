package timescale

import (
	"errors"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/ddl"
	"github.com/dejaq/fasti/server/session/statement"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// archiveSlices is fasti.archive_slices. It returns the folder that gets the table's files.
func archiveSlices(r Session, q *op.Context, c *ddl.Call) ([][]vector.Datum, error) {
	a, err := r.Identity.Authority()
	switch {
	case err != nil:
		return nil, err
	case !a.IsSuperuser: // the server writes with its own user and its own keys
		return nil, sqlerr.New(sqlerr.InsufficientPrivilege, "permission denied for function %s", c.Sig.Name)
	case r.Tx.IsReadOnly():
		return nil, sqlerr.New(sqlerr.ReadOnlySQLTransaction, "cannot execute %s() in a read-only transaction", c.Sig.Name)
	case r.Engine.Archives == nil:
		return nil, sqlerr.New(sqlerr.FeatureNotSupported, "%s needs a node", c.Sig.Name)
	case !c.Given("place"):
		return nil, sqlerr.New(sqlerr.NullValueNotAllowed, "place must not be NULL").WithHint("ALTER TABLE … RESET (archive) ends the archiving.")
	}
	t, err := c.Table(r.Tx.View(), "relation")
	if err == nil {
		err = ddl.CheckArchivable(t)
	}
	if err != nil {
		return nil, err
	}
	// The place comes before the catalog, so that no writer waits for a slow bucket.
	folder, origin, warning, err := r.Engine.Archives.Claim(q.Go, r.Tx.View(), t, c.Text("place"), c.Bool("take_over"))
	if err != nil {
		return nil, r.Translate(err)
	}
	if warning != "" {
		r.Notice(statement.Warning(sqlerr.Warning, warning))
	}
	c.Folder, c.Origin = folder, origin
	_, err = r.RunCall(q, c)
	return [][]vector.Datum{{vector.StringDatum(folder)}}, err
}

// archiveAhead archives the slices that drop_chunks has selected, before it locks their table. The
// removal after the commit then has nothing to write, unless the slices have changed meanwhile.
func archiveAhead(r Session, q *op.Context, t *schema.Table, starts [][]int64) error {
	// Other transactions cannot read a table that this one has created or rewritten.
	committed := r.Engine.Catalog.Table(t.ID)
	if t.Archive == "" || r.Engine.Archives == nil || committed == nil || committed.Storage() != t.Storage() || committed.Archive != t.Archive {
		return nil
	}
	for _, neighbours := range starts {
		shards := r.Engine.DB.Retention.List(t, neighbours[0], t.SliceEnd(neighbours[len(neighbours)-1]))
		// After concurrent DDL, the removal itself writes the files.
		if err := r.Engine.Archives.Prepare(q.Go, committed, shards); err != nil && !errors.Is(err, txn.ErrBusy) {
			return r.Translate(err)
		}
	}
	return nil
}
