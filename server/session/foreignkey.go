package session

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/dejaq/fasti/executor"
	"github.com/dejaq/fasti/executor/hash"
	"github.com/dejaq/fasti/executor/op"
	"github.com/dejaq/fasti/executor/write"
	"github.com/dejaq/fasti/kv/nested"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/build"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/planner/privilege"
	"github.com/dejaq/fasti/sql/ast"
	"github.com/dejaq/fasti/sql/lex"
	"github.com/dejaq/fasti/sql/parse"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value"
)

// foreignKeys has what a transaction has changed of foreign keys. As in PostgreSQL they are enforced by
// statements of the server's own (ri_triggers.c), which run when the one that has changed rows is over; here by one
// for all of its rows.
type foreignKeys struct {
	now []*keySet // changed by the statement that runs
	waitingKeys
	memory *op.Account // of all sets; nil for none
	inner  map[string]*statement
	ids    []uint32
}

// waitingKeys is what ROLLBACK TO brings back.
type waitingKeys struct {
	// later are the sets to be looked at when the transaction ends. They may have keys that are gone since, or never came.
	later []*keySet
	// deferred says for which foreign keys SET CONSTRAINTS has decided.
	deferred map[build.ForeignKey]bool
}

func (w waitingKeys) clone() waitingKeys {
	return waitingKeys{slices.Clone(w.later), maps.Clone(w.deferred)}
}

// keySet are different keys of one foreign key, without NULLs: what rows have got in its columns,
// or what rows that it may refer to have there no more.
type keySet struct {
	of    build.ForeignKey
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

// innerStatements bounds the plans that a session keeps of the server's own statements.
const innerStatements = 64

// watch returns who hears of the changes of t, which has foreign keys or is referred to.
func (s *Session) watch(t *schema.Table) write.Keys {
	w := &watcher{session: s, table: t}
	for i := range t.ForeignKeys {
		k := &t.ForeignKeys[i]
		w.add(keyWatch{build.ForeignKey{Table: t.ID, ID: k.ID}, k, true, t.Ordinals(k.Columns)})
	}
	view := s.view()
	for _, id := range t.Referrers {
		from := view.TableByID(id)
		for i := 0; from != nil && i < len(from.ForeignKeys); i++ {
			if k := &from.ForeignKeys[i]; k.Table == t.ID {
				w.add(keyWatch{build.ForeignKey{Table: id, ID: k.ID}, k, false, t.Ordinals(k.Referenced)})
			}
		}
	}
	return w
}

// watcher is a write.Keys.
type watcher struct {
	session *Session
	table   *schema.Table
	watches []keyWatch
	columns []int
	sel     []uint16
}

// keyWatch is one end of a foreign key in a table, own for the one that refers.
type keyWatch struct {
	of      build.ForeignKey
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
func (w *watcher) Begin() { w.session.lockEarly() }

// lockEarly has the transaction lock what it writes, also if it is a single statement.
func (s *Session) lockEarly() { s.tx.alone, s.tx.txn.Early = false, true }

// Changed implements write.Keys.
func (w *watcher) Changed(q *op.Context, old, now []*vector.Vector, rows vector.Rows) error {
	// PostgreSQL enforces foreign keys with triggers, which do not fire in the replica role. The
	// setting is read here because a prepared statement keeps its watcher between executions.
	if w.session.vars.Values().ReplicaRole {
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
		if err := w.session.noteKeys(k, w.table, side, action, pick(cols, k.columns), to, vector.Rows{N: rows.N, Sel: sel}); err != nil {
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

// noteKeys adds keys to those that the statement has changed.
func (s *Session) noteKeys(k *keyWatch, t *schema.Table, of side, action schema.Action, cols, to []*vector.Vector, rows vector.Rows) error {
	f := &s.foreign
	i := slices.IndexFunc(f.now, func(o *keySet) bool { return o.of == k.of && o.side == of })
	if i < 0 {
		ts := make([]types.Type, len(k.columns))
		kinds := make([]vector.Kind, len(k.columns))
		for i, c := range k.columns {
			ts[i], kinds[i] = t.Columns[c].Type, vector.KindOf(t.Columns[c].Type)
		}
		n := &keySet{of: k.of, side: of, gone: action, types: ts, keys: hash.New(ts)}
		if to != nil {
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
	return s.accountKeys()
}

// accountKeys counts the memory of all keys.
func (s *Session) accountKeys() error {
	f := &s.foreign
	if f.memory == nil {
		f.memory = op.NewAccount(s.engine.Memory, s.vars.Values().MaxQueryMemory).Child("foreign keys")
	}
	var used int64
	for _, list := range [][]*keySet{f.now, f.later} {
		for _, k := range list {
			if used += k.keys.Bytes(); k.to != nil {
				used += k.to.Bytes()
			}
		}
	}
	return f.memory.Set(used)
}

// forgetKeys ends the transaction for foreign keys.
func (s *Session) forgetKeys() {
	f := &s.foreign
	f.now, f.waitingKeys = nil, waitingKeys{}
	if f.memory != nil {
		f.memory.Close()
		f.memory = nil
	}
}

// enforce does what the foreign keys ask for after a statement, and checks them: those that wait for the end of
// the transaction then.
func (s *Session) enforce(ctx context.Context) error {
	f := &s.foreign
	var checks []*keySet
	for len(f.now) > 0 {
		sets := f.now
		f.now = nil
		for _, set := range sets {
			var err error
			switch {
			case set.side == referring || set.gone == schema.NoAction:
				checks = append(checks, set)
			case set.gone == schema.Restrict:
				err = s.checkReferrers(ctx, set)
			default:
				err = s.actOn(ctx, set)
			}
			if err != nil {
				return err
			}
		}
	}
	for _, set := range checks {
		var err error
		if s.waits(set.of) {
			err = s.postpone(set)
		} else {
			err = s.checkKeys(ctx, set, false)
		}
		if err != nil {
			return err
		}
	}
	if f.memory == nil {
		return nil
	}
	return s.accountKeys()
}

// postpone adds a set to those that are looked at when the transaction ends.
func (s *Session) postpone(set *keySet) error {
	f := &s.foreign
	i := slices.IndexFunc(f.later, func(o *keySet) bool { return o.of == set.of && o.side == set.side })
	if i < 0 {
		f.later = append(f.later, set)
		return nil
	}
	var w vector.Window
	for from, n := 0, set.keys.Len(); from < n; from += vector.MaxRows {
		b := w.Slice(set.keys.Keys(), from, min(from+vector.MaxRows, n))
		if err := f.later[i].keys.Map(f.ids, b.Cols, b.Rows()); err != nil {
			return err
		}
	}
	return nil
}

// settle checks the foreign keys that have waited: all, or those that do not any more.
func (s *Session) settle(ctx context.Context, all bool) error {
	later := s.foreign.later
	s.foreign.later = nil
	for _, set := range later {
		if !all && s.waits(set.of) {
			s.foreign.later = append(s.foreign.later, set)
		} else if err := s.checkKeys(ctx, set, true); err != nil {
			return err
		}
	}
	return nil
}

// waits reports whether a foreign key is checked at the end of the transaction.
func (s *Session) waits(of build.ForeignKey) bool {
	k, _, _ := s.foreignKey(of)
	if k == nil || !k.Deferrable {
		return false
	}
	if d, ok := s.foreign.deferred[of]; ok {
		return d
	}
	return k.Deferred
}

// foreignKey returns a foreign key with its table and the one that it refers to; nil if it is gone.
func (s *Session) foreignKey(of build.ForeignKey) (k *schema.ForeignKey, from, to *schema.Table) {
	view := s.view()
	if from = view.TableByID(of.Table); from == nil {
		return nil, nil, nil
	}
	if k = from.ForeignKey(of.ID); k == nil {
		return nil, nil, nil
	}
	return k, from, view.TableByID(k.Table)
}

// pendingKeys refuses to take a foreign key away that is still to be checked, or to change the types of its columns.
func (s *Session) pendingKeys(plan *plan) error {
	c, ok := plan.Plan.(*physical.Change)
	if !ok {
		return nil
	}
	for _, set := range s.foreign.later {
		k, from, to := s.foreignKey(set.of)
		if k == nil {
			continue
		}
		t, columns := from, k.Columns
		if set.side != referring {
			t, columns = to, k.Referenced
		}
		for _, n := range c.Change.Tables {
			kept := n.ID != from.ID || n.ForeignKey(k.ID) != nil
			for _, id := range columns {
				i := n.ColumnByID(id)
				kept = kept && (n.ID != t.ID || i >= 0 && n.Columns[i].Type == t.Columns[t.ColumnByID(id)].Type)
			}
			if !kept {
				return sqlerr.New(sqlerr.ObjectInUse, "cannot %s \"%s\" because it has pending trigger events", plan.Tag, n.Name)
			}
		}
	}
	return nil
}

func (s *Session) checkKeys(ctx context.Context, set *keySet, late bool) error {
	if set.side != referring {
		return s.checkReferrers(ctx, set)
	}
	return s.checkReferred(ctx, set, late)
}

// lockKeysMost is how many rows a check locks; behind that it locks their table.
const lockKeysMost = 1 << 17

// checkReferred checks that a table has the keys that rows of another have got, and has it keep them until the
// transaction ends. late says that the rows may be gone since.
func (s *Session) checkReferred(ctx context.Context, set *keySet, late bool) error {
	k, _, to := s.foreignKey(set.of)
	if k == nil {
		return nil
	}
	locks := set.keys.Len() <= lockKeysMost
	if !locks {
		if err := s.keepOthersOut(ctx, to); err != nil {
			return err
		}
	}
	return s.eachChunk(set, to, func(keys []int) error {
		missing, err := s.absent(ctx, set, keys, locks)
		if len(missing) == 0 || err != nil {
			return err
		}
		row := missing[0]
		if late {
			if row, err = s.referred(ctx, set, missing); row < 0 || err != nil {
				return err
			}
		}
		k, from, to := s.foreignKey(set.of)
		return s.notPresent(from, to, k, rowOf(set.keys.Keys(), row))
	})
}

// checkReferrers checks that nobody refers to keys that are gone. It looks at what all others have done.
func (s *Session) checkReferrers(ctx context.Context, set *keySet) error {
	k, from, _ := s.foreignKey(set.of)
	if k == nil {
		return nil
	}
	if err := s.coverUnlocked(ctx, from); err != nil {
		return err
	}
	return s.eachChunk(set, from, func(keys []int) (err error) {
		if set.gone != schema.Restrict {
			if keys, err = s.absent(ctx, set, keys, false); len(keys) == 0 || err != nil {
				return err
			}
		}
		row, err := s.referred(ctx, set, keys)
		if row < 0 || err != nil {
			return err
		}
		k, from, to := s.foreignKey(set.of)
		if k == nil { // dropped meanwhile
			return nil
		}
		e := sqlerr.New(sqlerr.ForeignKeyViolation, "update or delete on table \"%s\" violates foreign key constraint \"%s\" on table \"%s\"", to.Name, k.Name, from.Name)
		return s.violation(e, from, k, to, k.Referenced, rowOf(set.keys.Keys(), row), "is still referenced from table \""+from.Name+"\"")
	})
}

// coverUnlocked makes up for rows that were removed without a lock, there being too many: nobody else may refer to
// any then.
func (s *Session) coverUnlocked(ctx context.Context, from *schema.Table) error {
	if !s.tx.txn.Unlocked() {
		return nil
	}
	return s.keepOthersOut(ctx, from)
}

// keepOthersOut lets nobody else write a table until the transaction ends.
func (s *Session) keepOthersOut(ctx context.Context, t *schema.Table) error {
	x, err := s.transaction()
	if err == nil {
		err = x.LockTable(ctx, t.Storage(), txn.Share, true)
	}
	return err
}

// absent returns those of some keys that no row of the referenced table has. With locks the rows that have the
// others stay until the transaction ends.
func (s *Session) absent(ctx context.Context, set *keySet, keys []int, locks bool) (missing []int, err error) {
	found := make([]bool, len(keys))
	look := func() error {
		return s.inner(ctx, set, keys, func(k *schema.ForeignKey, _, to *schema.Table) string {
			text := "SELECT k.n FROM " + tableName(to) + " AS t, " + set.source() + " WHERE " + matches(to, k.Referenced)
			if locks {
				text += " FOR KEY SHARE OF t"
			}
			return text
		}, func(b *vector.Batch) {
			if b == nil {
				clear(found)
				return
			}
			for _, r := range b.Rows().Selection() {
				found[b.Cols[0].Int(int(r))-1] = true
			}
		})
	}
	if !locks {
		err = s.tx.txn.Newest(look)
	} else if err = look(); errors.As(err, new(*txn.ConflictError)) && s.tx.txn.Snapshot() != 0 {
		// A row has changed since the snapshot. That is no matter if it has kept its key.
		conflict := err
		locks = false
		if err = look(); err == nil {
			seen := slices.Clone(found)
			locks = true
			err = s.tx.txn.Newest(look)
			for i := range found {
				if err == nil && seen[i] && !found[i] {
					err = conflict
				}
				found[i] = seen[i]
			}
		}
	}
	for i, f := range found {
		if !f {
			missing = append(missing, keys[i])
		}
	}
	return missing, err
}

// referred returns one of some keys that a row refers to, below 0 for none.
func (s *Session) referred(ctx context.Context, set *keySet, keys []int) (row int, err error) {
	err = s.tx.txn.Newest(func() error {
		return s.inner(ctx, set, keys, func(k *schema.ForeignKey, from, _ *schema.Table) string {
			return "SELECT k.n FROM " + tableName(from) + " AS t, " + set.source() + " WHERE " + matches(from, k.Columns) + " LIMIT 1 FOR KEY SHARE OF t"
		}, func(b *vector.Batch) {
			if row = -1; b != nil {
				row = keys[b.Cols[0].Int(int(b.Rows().Selection()[0]))-1]
			}
		})
	})
	return row, err
}

// actOn does with the rows that refer to keys that are gone what the foreign key says.
func (s *Session) actOn(ctx context.Context, set *keySet) error {
	k, from, _ := s.foreignKey(set.of)
	if k == nil {
		return nil
	}
	if err := s.coverUnlocked(ctx, from); err != nil {
		return err
	}
	err := s.eachChunk(set, from, func(keys []int) error {
		err := s.inner(ctx, set, keys, set.action, func(*vector.Batch) {})
		if err != nil || s.tx.txn.Snapshot() == 0 {
			return err
		}
		// What others have committed since the snapshot is not the transaction's to change.
		if keys, err = s.absent(ctx, set, keys, false); len(keys) == 0 || err != nil {
			return err
		}
		if row, err := s.referred(ctx, set, keys); row < 0 || err != nil {
			return err
		}
		return sqlerr.New(sqlerr.SerializationFailure, "could not serialize access due to concurrent update")
	})
	if err != nil || set.gone != schema.SetDefault {
		return err
	}
	// Rows whose default is the key that is gone have not changed.
	return s.checkReferrers(ctx, set)
}

// action is the statement that carries out the set's action.
func (k *keySet) action(key *schema.ForeignKey, from, _ *schema.Table) string {
	where := " WHERE " + matches(from, key.Columns)
	if k.side == deleted && k.gone == schema.Cascade {
		return "DELETE FROM " + tableName(from) + " AS t USING " + k.source() + where
	}
	columns := key.Columns
	if k.side == deleted && len(key.Sets) > 0 {
		columns = key.Sets
	}
	var sets []string
	for i, id := range columns {
		v := map[schema.Action]string{schema.Cascade: fmt.Sprint("k.b", i), schema.SetNull: "NULL", schema.SetDefault: "DEFAULT"}[k.gone]
		sets = append(sets, columnName(from, id)+" = "+v)
	}
	return "UPDATE " + tableName(from) + " AS t SET " + strings.Join(sets, ", ") + " FROM " + k.source() + where
}

// validate checks all rows that are there against a foreign key.
func (s *Session) validate(ctx context.Context, of build.ForeignKey) error {
	k, from, to := s.foreignKey(of)
	if k == nil {
		return nil
	}
	columns, nulls := make([]string, len(k.Columns)), make([]string, len(k.Columns))
	for i, id := range k.Columns {
		columns[i] = "t." + columnName(from, id)
		nulls[i] = columns[i] + " IS NULL"
	}
	var found []vector.Datum
	first := func(text string) error {
		return s.run(ctx, func() (string, []types.Type, []vector.Datum) { return text + " LIMIT 1", nil, nil }, func(b *vector.Batch) {
			if found = nil; b != nil {
				found = rowOf(b.Cols, int(b.Rows().Selection()[0]))
			}
		})
	}
	text := "SELECT " + strings.Join(columns, ", ") + " FROM " + tableName(from) + " AS t WHERE "
	if k.Full && len(columns) > 1 {
		if err := first(text + "(" + strings.Join(nulls, " OR ") + ") AND NOT (" + strings.Join(nulls, " AND ") + ")"); err != nil {
			return err
		}
		if found != nil {
			return mixedKey(from, k)
		}
	}
	same := make([]string, len(k.Columns))
	for i, id := range k.Referenced {
		same[i] = "o." + columnName(to, id) + " = " + columns[i]
	}
	text += "NOT (" + strings.Join(nulls, " OR ") + ") AND NOT EXISTS (SELECT FROM " + tableName(to) + " AS o WHERE " + strings.Join(same, " AND ") + ")"
	if err := first(text); err != nil || found == nil {
		return err
	}
	return s.notPresent(from, to, k, found)
}

func (s *Session) notPresent(from, to *schema.Table, k *schema.ForeignKey, key []vector.Datum) error {
	e := sqlerr.New(sqlerr.ForeignKeyViolation, "insert or update on table \"%s\" violates foreign key constraint \"%s\"", from.Name, k.Name)
	return s.violation(e, from, k, from, k.Columns, key, "is not present in table \""+to.Name+"\"")
}

// violation adds to an error which key it is about, columns of t, as ri_ReportViolation does: without the values for
// those who may not read them.
func (s *Session) violation(e *sqlerr.Error, from *schema.Table, k *schema.ForeignKey, t *schema.Table, columns []schema.ColumnID, key []vector.Datum, what string) error {
	e.Schema, e.Table, e.Constraint = from.Namespace, from.Name, k.Name
	values := s.valuesNow()
	if !s.mayRead(t, columns) {
		return e.WithDetail("Key %s.", what)
	}
	names, texts := make([]string, len(columns)), make([]string, len(columns))
	for i, id := range columns {
		c := t.Columns[t.ColumnByID(id)]
		names[i], texts[i] = c.Name, string(value.Append(nil, c.Type, key[i], values))
	}
	return e.WithDetail("Key (%s)=(%s) %s.", strings.Join(names, ", "), strings.Join(texts, ", "), what)
}

// mixedKey is the error of a row that MATCH FULL does not let through.
func mixedKey(t *schema.Table, k *schema.ForeignKey) error {
	e := sqlerr.New(sqlerr.ForeignKeyViolation, "insert or update on table \"%s\" violates foreign key constraint \"%s\"", t.Name, k.Name).
		WithDetail("MATCH FULL does not allow mixing of null and nonnull key values.")
	e.Schema, e.Table, e.Constraint = t.Namespace, t.Name, k.Name
	return e
}

func rowOf(cols []*vector.Vector, row int) []vector.Datum {
	d := make([]vector.Datum, len(cols))
	for i, v := range cols {
		d[i] = vector.At(v, row)
	}
	return d
}

func tableName(t *schema.Table) string {
	return lex.QuoteIdent(t.Namespace) + "." + lex.QuoteIdent(t.Name)
}

func columnName(t *schema.Table, id schema.ColumnID) string {
	return lex.QuoteIdent(t.Columns[t.ColumnByID(id)].Name)
}

// source is the relation k of keys: columns a0, a1, …, b0, … of what rows have instead, and the number n of each
// from 1 on.
func (k *keySet) source() string {
	var params, names []string
	for half, cols := range k.halves() {
		for i := range cols {
			names = append(names, fmt.Sprintf("%c%d", "ab"[half], i))
			params = append(params, fmt.Sprint("$", len(params)+1))
		}
	}
	return "pg_catalog.unnest(" + strings.Join(params, ", ") + ") WITH ORDINALITY AS k(" + strings.Join(names, ", ") + ", n)"
}

// halves are the columns of the keys, and of what rows have instead.
func (k *keySet) halves() [2][]*vector.Vector {
	if k.to == nil {
		return [2][]*vector.Vector{k.keys.Keys()}
	}
	return [2][]*vector.Vector{k.keys.Keys(), k.to.Columns()}
}

// matches is the condition that columns of the table t are the key in k.
func matches(t *schema.Table, columns []schema.ColumnID) string {
	same := make([]string, len(columns))
	for i, id := range columns {
		same[i] = fmt.Sprintf("t.%s = k.a%d", columnName(t, id), i)
	}
	return strings.Join(same, " AND ")
}

// eachChunk calls f for as many keys at a time as are looked up in t one by one, or for all if reading t costs less.
// Keys that become others come all at once: rows that have got a new one must not be found by it as an old one.
func (s *Session) eachChunk(set *keySet, t *schema.Table, f func(keys []int) error) error {
	all := make([]int, set.keys.Len())
	for i := range all {
		all[i] = i
	}
	step := physical.FeedMost
	if rows, ok := s.engine.rows(t); !ok || int64(len(all)) > rows/100 || set.to != nil {
		step = max(1, len(all))
	}
	for keys := range slices.Chunk(all, step) {
		if err := f(keys); err != nil {
			return err
		}
	}
	return nil
}

// inner runs a statement of the server's own over some keys of a set.
func (s *Session) inner(ctx context.Context, set *keySet, keys []int, text func(k *schema.ForeignKey, from, to *schema.Table) string, each func(*vector.Batch)) error {
	var given []types.Type
	var params []vector.Datum
	var b nested.Builder
	for _, cols := range set.halves() {
		for i, v := range cols {
			b.Reset(v.Kind)
			for _, row := range keys {
				b.AppendRow(v, row)
			}
			given = append(given, set.types[i].Array())
			params = append(params, vector.StringDatum(string(b.AppendTo(nil, nested.Dim{Len: int32(len(keys)), Lower: 1}))))
		}
	}
	return s.run(ctx, func() (string, []types.Type, []vector.Datum) {
		k, from, to := s.foreignKey(set.of)
		if k == nil {
			return "", nil, nil
		}
		return text(k, from, to), given, params
	}, each)
}

// run runs a statement of the server's own, which text makes over the catalog as it is, and again as long as others
// have changed what it has found. each gets nil, and then the batches; and nil again when they do not count.
func (s *Session) run(ctx context.Context, text func() (string, []types.Type, []vector.Datum), each func(*vector.Batch)) error {
	before := s.foreign.now
	defer func() { s.foreign.now = append(before, s.foreign.now...) }()
	for {
		s.foreign.now = nil
		each(nil)
		view := s.view()
		sql, given, params := text()
		if sql == "" { // the foreign key is gone
			return nil
		}
		st, err := s.innerStatement(sql, given)
		if err != nil {
			return err
		}
		plan, err := s.begin(ctx, st)
		if s.view().DefinitionsRev() != view.DefinitionsRev() && ctx.Err() == nil {
			continue // something may have another name
		}
		if err == nil {
			err = s.runOnce(ctx, plan, params, each)
		}
		if errors.Is(err, txn.ErrIndexNewer) && !s.tx.behind {
			s.tx.behind = true
		} else if !s.outdated() {
			return err
		}
		if err := errors.Join(s.tx.txn.Restart(), context.Cause(ctx)); err != nil {
			return err
		}
	}
}

func (s *Session) runOnce(ctx context.Context, p *plan, params []vector.Datum, each func(*vector.Batch)) error {
	if err := s.mayUseSequences(p); err != nil {
		return err
	}
	if err := s.openDrafts(ctx); err != nil {
		return err
	}
	t, err := s.data(ctx)
	if err != nil {
		return err
	}
	s.lockEarly()
	q, err := s.opContext(ctx, params)
	if err != nil {
		return err
	}
	defer q.Close()
	root, err := executor.Build(p.Plan, s.env(executor.Over(t), nil))
	if err != nil {
		return err
	}
	return executor.Run(q, root, func(b *vector.Batch) error {
		if b.Count() > 0 {
			each(b)
		}
		return nil
	})
}

// mayUseSequences checks the sequences that SET DEFAULT calls, for the owner of the table that it changes.
func (s *Session) mayUseSequences(p *plan) error {
	view, owner := s.view(), schema.BootstrapRole
	var calls []*privilege.Access
	for _, a := range p.Access {
		if t := view.TableByID(schema.TableID(a.Relation)); t == nil {
			calls = append(calls, a)
		} else if len(a.Updated) > 0 {
			owner = cmp.Or(t.Owner, owner)
		}
	}
	return privilege.Check(view, owner, calls)
}

// innerStatement returns a statement of the server's own, with the plan that it had the last time.
func (s *Session) innerStatement(text string, given []types.Type) (*statement, error) {
	f := &s.foreign
	key := fmt.Sprint(text, given)
	if st := f.inner[key]; st != nil {
		return st, nil
	}
	list, err := parse.Parse(text, s.parseOptions())
	if err != nil {
		return nil, err
	}
	if f.inner == nil || len(f.inner) >= innerStatements {
		f.inner = map[string]*statement{}
	}
	f.inner[key] = &statement{text: text, ast: list[0].AST, given: given, inner: true}
	return f.inner[key], nil
}

// setConstraints is SET CONSTRAINTS.
func (s *Session) setConstraints(ctx context.Context, st *ast.SetConstraints) error {
	s.wantBlock("SET CONSTRAINTS")
	if s.foreign.deferred == nil {
		s.foreign.deferred = map[build.ForeignKey]bool{}
	}
	tables := s.view().Tables()
	for _, n := range st.Names {
		name := n.Parts[len(n.Parts)-1]
		found, deferrable := false, false
		for _, t := range tables {
			if len(n.Parts) > 1 && t.Namespace != n.Parts[len(n.Parts)-2] || !build.HasConstraint(t, name) {
				continue
			}
			found = true
			for i := range t.ForeignKeys {
				if k := &t.ForeignKeys[i]; k.Name == name && k.Deferrable {
					deferrable = true
					s.foreign.deferred[build.ForeignKey{Table: t.ID, ID: k.ID}] = st.Deferred
				}
			}
		}
		switch {
		case !found:
			return sqlerr.New(sqlerr.UndefinedObject, "constraint \"%s\" does not exist", name)
		case !deferrable:
			return sqlerr.New(sqlerr.WrongObjectType, "constraint \"%s\" is not deferrable", name)
		}
	}
	if len(st.Names) == 0 { // ALL
		for _, t := range tables {
			for i := range t.ForeignKeys {
				s.foreign.deferred[build.ForeignKey{Table: t.ID, ID: t.ForeignKeys[i].ID}] = st.Deferred
			}
		}
	}
	return s.settle(ctx, false)
}
