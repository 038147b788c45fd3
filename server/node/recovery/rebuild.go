package recovery

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/dejaq/fasti/executor/operator/ddl"
	"github.com/dejaq/fasti/kv/cluster/rescue"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
)

// cleanupTimeout limits how long a failed rebuild waits to drop its table of duplicates.
const cleanupTimeout = 10 * time.Second

// verifyIndexes rebuilds a table whose keys or indexes disagree with its rows. A unique key is
// often stored in another group than its row, so either can survive without the other.
func (r *repair) verifyIndexes(ctx context.Context, view *catalog.View, t *schema.Table) error {
	if r.damaged[t.ID] {
		return r.rebuildDamaged(ctx, t)
	}
	if r.mayDisagree(t) && r.hasEntries(t) {
		name := describeTable(view, t)
		r.say("verifying the indexes of %s", name)
		agree, err := r.indexesAgree(ctx, view, t)
		if err == nil && !agree && t.Kept != nil {
			// A kept table has no schema for the rows that a rebuild sets aside.
			r.say("WARNING: dropping %s, which is only kept, because its keys disagree with the surviving rows", name)
			_, err = r.query(ctx, t, "DROP TABLE "+quoteTable(t))
		} else if err == nil && !agree {
			r.say("rebuilding %s, because its indexes disagree with the surviving rows", name)
			err = r.rebuild(ctx, t)
		}
		if err != nil {
			return err
		}
	}
	return r.node.Cluster.MarkVerified(ctx, r.rescues, t.Storage())
}

// rebuildDamaged rebuilds a table that package salvage has made readable.
func (r *repair) rebuildDamaged(ctx context.Context, t *schema.Table) error {
	if t.Kept != nil {
		r.say("WARNING: dropping %s, which is only kept, because it is damaged", describeTable(r.catalog, t))
		_, err := r.query(ctx, t, "DROP TABLE "+quoteTable(t))
		return err
	}
	r.say("rebuilding %s from its rows", describeTable(r.catalog, t))
	return r.rebuild(ctx, t)
}

// hasEntries reports whether indexesAgree has anything to compare with the rows of a table.
func (r *repair) hasEntries(t *schema.Table) bool {
	if !r.isLive() {
		return len(t.Key)+len(t.Indexes) > 0
	}
	isStored := func(x schema.Index) bool { return x.State != schema.IndexImplied }
	return slices.ContainsFunc(t.Indexes, isStored) || rescue.HasUniqueEntries(r.node.Cluster.View(), t)
}

func (r *repair) indexesAgree(ctx context.Context, view *catalog.View, t *schema.Table) (agree bool, err error) {
	if err := r.node.DB.Leaders.CatchUpWith(ctx, t.Storage()); err != nil {
		return false, err
	}
	derive, end, err := r.node.Derive(ctx, view, t)
	if err != nil {
		return false, err
	}
	defer end()
	if !r.isLive() {
		agree = true
		_, err = r.node.DB.Check(ctx, t, derive, func(error) { agree = false })
		return agree, err
	}
	// A concurrent move can make a sound table disagree, and a rebuild would block its writers.
	for range maxAttempts {
		placement := r.node.Cluster.View().PlacementRev()
		if agree, err = r.node.DB.KeysAgree(ctx, t, derive); agree || placement == r.node.Cluster.View().PlacementRev() {
			break
		}
	}
	return agree, err
}

// rebuild gives a table a new storage, and moves the rows with duplicate keys to another table.
func (r *repair) rebuild(ctx context.Context, t *schema.Table) error {
	c := &copier{repair: r}
	mayHaveCommitted, err := r.alter(ctx, t, func(change *catalog.Tx, t *schema.Table) error { return c.copyTable(ctx, change, t) })
	if c.duplicates == nil {
		return err
	}
	if mayHaveCommitted {
		r.say("WARNING: %d rows of %s have the same unique key as another row; they were moved to %s",
			c.duplicateRows, describeTable(r.catalog, t), describeTable(r.catalog, c.duplicates))
	} else if copies := r.node.Catalog.View().TableByID(c.duplicates.ID); copies != nil {
		// The table still has these rows, and the next attempt sets them aside again.
		ctx, cancel := context.WithTimeout(r.node.DB.Halted(), cleanupTimeout)
		defer cancel()
		_, dropErr := r.query(ctx, copies, "DROP TABLE "+quoteTable(copies))
		err = errors.Join(err, dropErr)
	}
	return err
}

// copyTable copies the rows of a table into a new storage, which writes all keys and indexes again.
// It changes t to use that storage.
func (c *copier) copyTable(ctx context.Context, change *catalog.Tx, t *schema.Table) error {
	old := t.Clone()
	// An unfinished index was never promised to be unique, so no row is set aside because of it.
	t.DropUnfinishedIndexes()
	draft, err := change.Draft(ctx, t)
	if err != nil {
		return err
	}
	derive, end, err := c.node.Derive(ctx, change.View(), t)
	if err != nil {
		return err
	}
	defer end()
	c.old, c.draft, c.derive = old, draft, derive
	if err := c.scan(ctx, old, func(b *vector.Batch) error { return c.copyRows(ctx, b) }); err != nil {
		return err
	}
	ddl.UseDraft(t, draft)
	if c.damaged[t.ID] {
		t.Former = nil // it may lack rows
	}
	return nil
}

// copier writes the rows of a table into its new storage.
type copier struct {
	*repair
	old, draft *schema.Table
	derive     txn.Derive // nil if no index has an expression
	// duplicates is the table for the rows that violate a unique key, nil until there is one. Such a
	// row comes back when its deletion was lost and the insertion of its successor was not.
	duplicates    *schema.Table
	duplicateRows int
}

// copyRows inserts a batch. If a key is taken, it halves the batch until it has found the row.
func (c *copier) copyRows(ctx context.Context, b *vector.Batch) (err error) {
	full := b
	if c.derive != nil {
		if full, err = c.derive(b); err != nil {
			return err
		}
	}
	err = c.insert(ctx, c.draft, full)
	if _, duplicate := errors.AsType[*txn.DuplicateKeyError](err); !duplicate {
		return err
	}
	if b.Count() == 1 {
		return c.setAside(ctx, b)
	}
	rows := slices.Clone(b.Rows().Selection())
	for half := range slices.Chunk(rows, (len(rows)+1)/2) {
		if err := c.copyRows(ctx, &vector.Batch{Len: b.Len, Cols: b.Cols, Sel: half}); err != nil {
			return err
		}
	}
	return nil
}

func (c *copier) setAside(ctx context.Context, row *vector.Batch) error {
	if c.duplicates == nil {
		view, like := c.node.Catalog.View().In(c.old.Database), &schema.Table{Namespace: c.old.Namespace}
		for n := 1; like.Name == "" || view.Relation(like.Namespace, like.Name) != 0; n++ {
			// The precision keeps the name within 63 bytes, even if every character has four.
			if like.Name = fmt.Sprintf("%s_duplicates%d", c.old.Name, n); len(like.Name) > 63 {
				like.Name = fmt.Sprintf("%.10s_duplicates%d", c.old.Name, n)
			}
		}
		if _, err := c.query(ctx, c.old, "CREATE TABLE "+quoteTable(like)+" (LIKE "+quoteTable(c.old)+")"); err != nil {
			return err
		}
		created := c.node.Catalog.View().In(c.old.Database).Table(like.Namespace, like.Name)
		if created == nil || !slices.EqualFunc(created.Columns, c.old.Columns, func(a, b schema.Column) bool { return a.Type == b.Type }) {
			return fmt.Errorf("table %s was dropped or changed meanwhile", printable(like.Name))
		}
		c.duplicates = created
	}
	c.duplicateRows++
	return c.insert(ctx, c.duplicates, row)
}

// insert commits one batch.
func (r *repair) insert(ctx context.Context, t *schema.Table, b *vector.Batch) error {
	_, err := r.node.DB.Fill(ctx, t, func() (next *vector.Batch, _ error) {
		next, b = b, nil
		return next, nil
	})
	return err
}

// scan calls f with all rows of a table. A batch is valid until f returns.
func (r *repair) scan(ctx context.Context, t *schema.Table, f func(*vector.Batch) error) (err error) {
	tx := r.node.DB.Begin(txn.ReadCommitted)
	defer func() { err = errors.Join(err, tx.Rollback(context.WithoutCancel(ctx))) }()
	if err := tx.Statement(ctx); err != nil {
		return err
	}
	return tx.EachBatch(ctx, t, f)
}
