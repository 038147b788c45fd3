package foreignkey

import (
	"slices"

	"github.com/dejaq/fasti/executor/base/hash"
	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/operator/write"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/bound"
)

// keySet are different keys of one foreign key, without NULLs: what rows have got in its columns,
// or what rows that it may refer to have there no more.
type keySet struct {
	of    bound.ForeignKey
	side  side
	gone  schema.Action // what is to become of those who refer to them
	types []types.Type
	keys  *hash.Table
	to    *vector.Builder // what the rows have instead of each; nil for none
}

type side uint8

const (
	referring side = iota // rows of the table with the foreign key
	deleted               // rows of the other one
	updated
)

// Watch returns the observer of an operator that writes t; see executor.Env.Keys.
func (f *Enforcer) Watch(t, below *schema.Table) write.Keys {
	w, hasKeys := &watcher{enforcer: f, table: t}, false
	for _, level := range f.session.View().Lineage(t) {
		if below != nil && level.ID == below.ID {
			break
		}
		hasKeys = hasKeys || len(level.ForeignKeys)+len(level.Referrers) > 0
		w.addKeysOf(level)
	}
	if !hasKeys {
		return nil
	}
	return w
}

// addKeysOf watches the foreign keys from and to t, which is the written table or an ancestor of it.
func (w *watcher) addKeysOf(t *schema.Table) {
	add := func(of schema.TableID, k *schema.ForeignKey, own bool, columns []schema.ColumnID) {
		ordinals := t.Ordinals(columns)
		if t != w.table {
			inTable := t.OrdinalsIn(w.table)
			for i, o := range ordinals {
				if o < 0 || inTable[o] < 0 {
					return // DDL has changed both tables since the plan was made, so the write will plan again
				}
				ordinals[i] = inTable[o]
			}
		}
		w.add(keyWatch{bound.ForeignKey{Table: of, ID: k.ID}, k, own, ordinals})
	}
	for i := range t.ForeignKeys {
		if k := &t.ForeignKeys[i]; !k.ChecksDisabled {
			add(t.ID, k, true, k.Columns)
		}
	}
	view := w.enforcer.session.View()
	for _, id := range t.Referrers {
		from := view.TableByID(id)
		for i := 0; from != nil && i < len(from.ForeignKeys); i++ {
			if k := &from.ForeignKeys[i]; k.Table == t.ID && !k.ActionsDisabled {
				add(id, k, false, k.Referenced)
			}
		}
	}
}

// watcher is a write.Keys.
type watcher struct {
	enforcer *Enforcer
	table    *schema.Table
	watches  []keyWatch
	columns  []int
	sel      []uint16
}

// keyWatch is one end of a foreign key in a table, own for the one that refers.
type keyWatch struct {
	of      bound.ForeignKey
	key     *schema.ForeignKey
	own     bool
	columns []int
}

func (w *watcher) add(k keyWatch) {
	w.watches = append(w.watches, k)
	w.columns = append(w.columns, k.columns...)
}

// Columns implements write.Keys.
func (w *watcher) Columns() []int { return w.columns }

// Begin implements write.Keys: what is looked at afterwards has to be locked by then.
func (w *watcher) Begin() {
	if s := w.enforcer.session; !s.ChecksAtCommit() {
		s.LockEagerly()
	}
}

// Changed implements write.Keys.
func (w *watcher) Changed(q *op.Context, old, now []*vector.Vector, rows vector.Rows) error {
	// PostgreSQL enforces foreign keys with triggers, which do not fire in the replica role. The
	// setting is read here because a prepared statement keeps its watcher between executions.
	if w.enforcer.session.Settings().ReplicaRole {
		return nil
	}
	for i := range w.watches {
		k := &w.watches[i]
		cols, side, action := now, referring, schema.NoAction
		if !k.own {
			if cols, side, action = old, updated, k.key.OnUpdate; now == nil {
				side, action = deleted, k.key.OnDelete
			}
		}
		if cols == nil {
			continue
		}
		sel, err := w.touched(k, old, now, cols, rows)
		if err != nil {
			return q.Explain(err)
		}
		if len(sel) == 0 {
			continue
		}
		var to []*vector.Vector
		if side == updated && action == schema.Cascade {
			to = pick(now, k.columns)
		}
		if err := w.enforcer.noteKeys(k, w.table, side, action, pick(cols, k.columns), to, vector.Rows{N: rows.N, Sel: sel}); err != nil {
			return err
		}
	}
	return nil
}

func pick(all []*vector.Vector, columns []int) []*vector.Vector {
	cols := make([]*vector.Vector, len(columns))
	for i, c := range columns {
		cols[i] = all[c]
	}
	return cols
}

// touched returns the rows that have got a new key in cols, or have lost it, in which nothing is NULL.
func (w *watcher) touched(k *keyWatch, old, now, cols []*vector.Vector, rows vector.Rows) ([]uint16, error) {
	w.sel = w.sel[:0]
	for _, r := range rows.Selection() {
		nulls, changed := 0, old == nil || now == nil
		for _, c := range k.columns {
			if cols[c].IsNull(int(r)) {
				nulls++
			}
			changed = changed || !sameValue(vector.At(old[c], int(r)), vector.At(now[c], int(r)))
		}
		switch {
		case !changed:
		case nulls == 0:
			w.sel = append(w.sel, r)
		case nulls < len(k.columns) && k.own && k.key.Full:
			return nil, mixedKey(w.table, k.key)
		}
	}
	return w.sel, nil
}

func sameValue(a, b vector.Datum) bool { return a == b || a.F != a.F && b.F != b.F }

// maxSpareSets bounds Enforcer.spare.
const maxSpareSets = 4

// emptySet returns a set for keys in some columns of t.
func (f *Enforcer) emptySet(t *schema.Table, columns []int) *keySet {
	hasType := func(column int, typ types.Type) bool { return t.Columns[column].Type == typ }
	for i, set := range f.spare {
		if slices.EqualFunc(columns, set.types, hasType) {
			f.spare = slices.Delete(f.spare, i, i+1)
			return set
		}
	}
	ts := make([]types.Type, len(columns))
	for i, c := range columns {
		ts[i] = t.Columns[c].Type
	}
	return &keySet{types: ts, keys: hash.New(ts)}
}

// recycle keeps a set that has been checked for emptySet. Making one costs more than the check of a single key.
func (f *Enforcer) recycle(set *keySet) {
	if len(f.spare) == maxSpareSets {
		f.spare = slices.Delete(f.spare, 0, 1)
	}
	set.keys.Reset()
	set.to, f.spare = nil, append(f.spare, set)
}

// noteKeys adds keys to those that the statement has changed.
func (f *Enforcer) noteKeys(k *keyWatch, t *schema.Table, of side, action schema.Action, cols, to []*vector.Vector, rows vector.Rows) error {
	i := slices.IndexFunc(f.now, func(o *keySet) bool { return o.of == k.of && o.side == of })
	if i < 0 {
		n := f.emptySet(t, k.columns)
		if n.of, n.side, n.gone = k.of, of, action; to != nil {
			kinds := make([]vector.Kind, len(n.types))
			for i, typ := range n.types {
				kinds[i] = vector.KindOf(typ)
			}
			n.to = vector.NewBuilder(kinds...)
		}
		i, f.now = len(f.now), append(f.now, n)
	}
	set := f.now[i]
	if f.ids == nil {
		f.ids = make([]uint32, vector.MaxRows)
	}
	if err := set.keys.Map(f.ids, cols, rows); err != nil {
		return err
	}
	if fresh := set.keys.Fresh(); set.to != nil && len(fresh) > 0 {
		sel := make([]uint16, len(fresh))
		for i, r := range fresh {
			sel[i] = uint16(r)
		}
		if err := set.to.Append(&vector.Batch{Len: rows.N, Sel: sel, Cols: to}); err != nil {
			return err
		}
	}
	return f.accountKeys()
}
