package kept

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
)

// Ending records that a statement has taken a committed storage from its table.
type Ending struct {
	// table is the future kept table, without its ID and its times. Its cause is "" as long as no row is
	// lost, as after a rewrite that changes no value.
	table   *schema.Table
	keepFor time.Duration
	// former is the ID of the table that had the storage, and related are the other tables of its definition.
	former  schema.TableID
	related []schema.TableID
	// parent is the partitioned table that the same statement has dropped, or 0.
	parent schema.TableID
	// firstDropped is the first table that the same statement has dropped, or 0.
	firstDropped schema.TableID
}

// Endings are those of one transaction. A value never changes, so savepoints can share it.
type Endings []Ending

// Statement is a change of the catalog that has not been applied yet.
type Statement struct {
	// Before is the catalog of the transaction, and Committed the one that other sessions see.
	Before, Committed *catalog.View
	Change            *schema.Change
	// Tag is the command tag, or "" if the server makes the change itself.
	Tag     string
	KeepFor time.Duration
	// MayKeepRollups says that it has reached LevelKeptRollups.
	MayKeepRollups bool
	// Position returns where a sequence of Before stands.
	Position func(*schema.Object) (schema.SequencePosition, error)
}

// With returns the endings after a statement.
func (e Endings) With(s Statement) Endings {
	r := recorder{Statement: s, positions: map[schema.ObjectID][]schema.SequencePosition{}, isDropped: map[schema.ObjectID]bool{}}
	for _, id := range s.Change.Drop {
		r.isDropped[id] = true
	}
	isCopy, earlier := false, e
	var firstDropped schema.TableID
	losses := sync.OnceValue(func() []string { return lossesOf(s.Before, s.Change) })
	end := func(old *schema.Table, cause schema.KeepCause) {
		if !s.isKeepable(old, cause) {
			return
		}
		if !isCopy {
			e, isCopy = slices.Clone(e), true
		}
		i := earlier.index(old.ID)
		switch {
		case i < 0 && s.Committed.Stores(old.Storage()):
			i, e = len(e), append(e, r.newEnding(old, cause, earlier))
		case i >= 0 && (cause == schema.KeptByDrop || e[i].table.Kept.Cause == ""):
			e[i].table, e[i].keepFor = e[i].copyTable(), s.KeepFor
			e[i].table.Kept.Cause = cause
		}
		if i >= 0 && cause == schema.KeptByDrop {
			firstDropped = cmp.Or(firstDropped, old.ID)
			if e[i].firstDropped = firstDropped; e[i].parent == 0 {
				e[i].table.Kept.Losses = losses()
			}
		}
	}
	for _, id := range s.Change.Drop {
		if old := s.Before.TableByID(schema.TableID(id)); old != nil {
			end(old, schema.KeptByDrop)
		}
	}
	for _, t := range s.Change.Tables {
		if old := s.Before.TableByID(t.ID); old != nil && old.Storage() != t.Storage() {
			end(old, causeOfRewrite(s.Tag, t))
		}
	}
	return e
}

// index returns the position of a table's ending, or -1.
func (e Endings) index(id schema.TableID) int {
	return slices.IndexFunc(e, func(x Ending) bool { return x.former == id })
}

// isKeepable reports whether the rows of a table can be worth keeping. A continuous aggregate cannot compute
// its frozen buckets again, whereas a materialized view can be refreshed.
func (s *Statement) isKeepable(t *schema.Table, cause schema.KeepCause) bool {
	if t.RollupID() != 0 {
		return (t.StoresRollup() || s.MayKeepRollups) && cause == schema.KeptByDrop
	}
	return t.Kept == nil && t.Materialized == nil && !schema.TemporaryNamespace(t.Namespace)
}

// causeOfRewrite returns why a table gets another storage, or "" if that loses nothing.
func causeOfRewrite(tag string, t *schema.Table) schema.KeepCause {
	switch {
	case tag == "TRUNCATE TABLE":
		return schema.KeptByTruncate
	case tag != "ALTER TABLE" || t.Former != nil:
		return ""
	}
	// The rewrite has computed values. Even if it only seems to add a column, a USING beside that may
	// have changed another one without changing its type.
	return schema.KeptByAlter
}

// copyTable returns a copy of the future kept table, whose Kept may be changed.
func (e *Ending) copyTable() *schema.Table {
	t := new(*e.table)
	t.Kept = new(*t.Kept)
	return t
}

// recorder makes the endings of one statement.
type recorder struct {
	Statement
	isDropped map[schema.ObjectID]bool
	// positions has no element for a sequence whose position is unknown. Partitions share their sequences.
	positions map[schema.ObjectID][]schema.SequencePosition
}

// newEnding saves the definition whatever the cause is, because a later statement may drop the table.
func (r *recorder) newEnding(old *schema.Table, cause schema.KeepCause, earlier Endings) Ending {
	e := Ending{table: old.AsKept(cause), keepFor: r.KeepFor, former: old.ID}
	k := e.table.Kept
	if o := r.Before.ObjectByID(old.RollupID()); o != nil {
		if k.Owner = cmp.Or(o.Owner, old.Owner); old.StoresRollup() {
			k.Namespace, k.Name = o.Namespace, o.Name
		} else {
			e.parent = o.Rollup().Rows // the state says which buckets are frozen
		}
		if !r.MayKeepRollups {
			return e
		}
	}
	// A parent that an earlier statement has truncated was saved then, and may have had other columns.
	if p := old.PartitionOf; p != nil && r.isDropped[schema.ObjectID(p.Parent)] && earlier.index(p.Parent) < 0 {
		e.parent = p.Parent
	}
	d := define(r.Before, old, r.isDropped)
	for _, t := range d.Tables[1:] {
		e.related = append(e.related, t.ID)
	}
	for _, o := range d.Objects {
		if o.Sequence != nil && (r.isDropped[o.ID] || o.Sequence.OwnerTable == schema.ObjectID(old.ID)) {
			k.Positions = append(k.Positions, r.position(o)...)
		}
	}
	k.Definition = schema.AppendChange(nil, d)
	return e
}

func (r *recorder) position(o *schema.Object) []schema.SequencePosition {
	list, isKnown := r.positions[o.ID]
	if !isKnown {
		// A failure must not fail the statement (U3). fasti.undrop then warns of the lost position.
		if p, err := r.Position(o); err == nil {
			list = append(list, p)
		}
		r.positions[o.ID] = list
	}
	return list
}
