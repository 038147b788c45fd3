package maintenance

import (
	"context"
	"errors"
	"strconv"
	"strings"

	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/bound"
)

// Reindex is the rest of a REINDEX that runs outside a transaction. It rebuilds one index after the other
// beside the table's writers. Queries use the old entries until the new ones are complete.
func Reindex(ctx context.Context, r Session, left *LeftIndexes, list []bound.Index) error {
	locking := r.Tx.CurrentTxn().Locking
	q, err := r.NewContext(ctx, nil)
	if err != nil {
		return err
	}
	defer q.Close()
	if err := r.Tx.Commit(ctx); err != nil {
		return err
	}
	for _, old := range list {
		name := ""
		tbl, err := beginBuild(ctx, r.Engine, locking, old.Table, func(t *schema.Table) { name = addReplacement(r.Tx.View(), t, old.ID) })
		if err != nil {
			left.Find(r.Engine) // the commit may have succeeded
			return err
		}
		if name == "" {
			continue
		}
		work := indexWork{table: tbl.ID, index: tbl.IndexNamed(name).ID}
		if err := finishIndex(r.Engine, q, locking, work); err != nil && !errors.Is(err, errIndexGone) {
			left.abandon(r, locking, work)
			return err
		}
	}
	return nil
}

// addReplacement adds an empty copy of an index to t, and returns the copy's name. It returns "" if the
// index has been dropped or has given up its entries.
func addReplacement(view *catalog.View, t *schema.Table, id schema.TableID) string {
	old := t.Index(id)
	if old == nil || old.State != schema.IndexReady {
		return ""
	}
	x := *old
	x.ID, x.Replaces, x.State, x.Since = 0, uint32(id), schema.IndexBuilding, 0
	x.Constraint, x.Purpose, x.Unit, x.FirstID = false, schema.UserIndex, 0, 0
	const maxPrefixBytes = 50 // leaves room for the suffix
	base := strings.ToValidUTF8(old.Name[:min(len(old.Name), maxPrefixBytes)], "") + "_ccnew"
	isTaken := func(name string) bool {
		owner, _ := view.Index(t.Namespace, name)
		return owner != nil || view.TableByKeyName(t.Namespace, name) != nil || view.Relation(t.Namespace, name) != 0
	}
	x.Name = base
	for i := 1; isTaken(x.Name); i++ {
		x.Name = base + strconv.Itoa(i)
	}
	t.Indexes = append(t.Indexes, x)
	return x.Name
}
