package foreignkey

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/bound"
	"github.com/dejaq/fasti/planner/ddl"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/server/protocol/settings"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
	"github.com/dejaq/fasti/sql/value"
)

// Session is what an Enforcer needs from the session whose transaction it checks.
type Session interface {
	// ExpiryTime returns the instant by which the statement judges whether a row has expired.
	ExpiryTime() time.Time
	// View returns the catalog with the transaction's own changes.
	View() *catalog.View
	// Txn returns the open storage transaction.
	Txn() *txn.Txn
	// LockEagerly makes the transaction lock rows as it writes them, even in autocommit.
	LockEagerly()
	// ChecksAtCommit reports whether the running statement may leave its references to its commit. It is
	// then the only one of its transaction, removes no keys, and runs again after a conflict.
	ChecksAtCommit() bool
	// BlockWriters keeps other transactions from writing t until this one ends.
	BlockWriters(ctx context.Context, t *schema.Table) error
	// Run runs a statement without privilege checks, and restarts it after a write conflict. Each
	// attempt calls each(nil) and statement, and then passes its non-empty batches to each. The
	// text is rebuilt for each attempt because a table may have been renamed meanwhile.
	Run(ctx context.Context, statement func() Statement, each func(*vector.Batch)) error
	// EstimateRows returns about how many rows t has, if that is known.
	EstimateRows(t *schema.Table) (rows int64, ok bool)
	// MayRead reports whether an error may show the current role values of these columns.
	MayRead(t *schema.Table, columns []schema.ColumnID) bool
	// Settings and ValueFormat return the session's parameters.
	Settings() *settings.Values
	ValueFormat() *value.Settings
}

// Statement is SQL with its parameters. An empty Text means that there is nothing to run, because
// the foreign key has been dropped.
type Statement struct {
	Text   string
	Types  []types.Type
	Params []vector.Datum
	// FiresTriggers is set for referential actions. The removal of expired rows fires none.
	FiresTriggers bool
}

// Enforcer enforces the foreign keys for the transactions of one session.
type Enforcer struct {
	session  Session
	budget   *op.Account // of the node
	now      []*keySet   // changed by the running statement
	deferred Deferred
	memory   *op.Account // of all sets; nil for none
	ids      []uint32
	spare    []*keySet // empty, for later statements
}

// New returns the Enforcer of a session. The keys that it holds are counted against budget, and
// bounded by max_query_memory.
func New(session Session, budget *op.Account) *Enforcer {
	return &Enforcer{session: session, budget: budget}
}

// Deferred is the state that a rollback to a savepoint restores.
type Deferred struct {
	// later are the sets to check when the transaction ends. They may hold keys whose rows have
	// been deleted or rolled back since.
	later []*keySet
	// modes holds what SET CONSTRAINTS has chosen: true for DEFERRED.
	modes map[bound.ForeignKey]bool
}

// HasModes reports whether the transaction has run SET CONSTRAINTS.
func (f *Enforcer) HasModes() bool { return len(f.deferred.modes) > 0 }

// IsDeferring reports whether the transaction has modes, or keys to check at its end.
func (f *Enforcer) IsDeferring() bool { return f.HasModes() || len(f.deferred.later) > 0 }

// Save returns the state for a savepoint.
func (f *Enforcer) Save() Deferred { return f.deferred.clone() }

// Restore returns to a saved state, which stays valid.
func (f *Enforcer) Restore(d Deferred) { f.deferred = d.clone() }

func (d Deferred) clone() Deferred {
	return Deferred{slices.Clone(d.later), maps.Clone(d.modes)}
}

// BeginStatement forgets the keys of an earlier statement or attempt that failed.
func (f *Enforcer) BeginStatement() { f.now = nil }

// Suspended holds the keys of a statement while a function runs another one inside it.
type Suspended struct{ now []*keySet }

// Suspend sets the keys of the running statement aside, because they are checked only at its end.
func (f *Enforcer) Suspend() Suspended {
	s := Suspended{f.now}
	f.now = nil
	return s
}

// Resume returns to a suspended statement.
func (f *Enforcer) Resume(s Suspended) { f.now = s.now }

// HasChanges reports whether the running statement has left work for Enforce.
func (f *Enforcer) HasChanges() bool { return len(f.now) > 0 }

// CheckAtCommit checks the deferred foreign keys.
func (f *Enforcer) CheckAtCommit(ctx context.Context) error { return f.checkDeferred(ctx, true) }

// accountKeys counts the memory of all keys.
func (f *Enforcer) accountKeys() error {
	if f.memory == nil {
		f.memory = op.NewAccount(f.budget, f.session.Settings().MaxQueryMemory).Child("foreign keys")
	}
	var used int64
	for _, list := range [][]*keySet{f.now, f.deferred.later} {
		for _, k := range list {
			if used += k.keys.Bytes(); k.to != nil {
				used += k.to.Bytes()
			}
		}
	}
	return f.memory.Set(used)
}

// EndTransaction forgets all keys and the modes of SET CONSTRAINTS.
func (f *Enforcer) EndTransaction() {
	f.now, f.deferred = nil, Deferred{}
	if f.memory != nil {
		f.memory.Close()
		f.memory = nil
	}
}

// Enforce runs after a statement. It carries out the referential actions, which may change further
// keys, and then checks the foreign keys that are not deferred.
func (f *Enforcer) Enforce(ctx context.Context) error {
	if len(f.now) > 0 && f.session.ChecksAtCommit() {
		return f.enforceAtCommit(ctx)
	}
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
				err = f.checkReferrers(ctx, set)
			default:
				err = f.actOn(ctx, set)
			}
			if err != nil {
				return err
			}
		}
	}
	for _, set := range checks {
		var err error
		if f.isDeferred(set.of) {
			err = f.postpone(set)
		} else {
			err = f.checkKeys(ctx, set, false)
			f.recycle(set)
		}
		if err != nil {
			return err
		}
	}
	if f.memory == nil {
		return nil
	}
	return f.accountKeys()
}

// postpone adds a set to those that are looked at when the transaction ends.
func (f *Enforcer) postpone(set *keySet) error {
	i := slices.IndexFunc(f.deferred.later, func(o *keySet) bool { return o.of == set.of && o.side == set.side })
	if i < 0 {
		f.deferred.later = append(f.deferred.later, set)
		return nil
	}
	var w vector.Window
	for from, n := 0, set.keys.Len(); from < n; from += vector.MaxRows {
		b := w.Slice(set.keys.Keys(), from, min(from+vector.MaxRows, n))
		if err := f.deferred.later[i].keys.Map(f.ids, b.Cols, b.Rows()); err != nil {
			return err
		}
	}
	return nil
}

// checkDeferred checks the postponed keys: all, or those whose foreign key is no longer deferred.
func (f *Enforcer) checkDeferred(ctx context.Context, all bool) error {
	later := f.deferred.later
	f.deferred.later = nil
	for _, set := range later {
		if !all && f.isDeferred(set.of) {
			f.deferred.later = append(f.deferred.later, set)
		} else if err := f.checkKeys(ctx, set, true); err != nil {
			return err
		}
	}
	return nil
}

// isDeferred reports whether a foreign key is checked at the end of the transaction.
func (f *Enforcer) isDeferred(of bound.ForeignKey) bool {
	k, _, _ := f.foreignKey(of)
	if k == nil || !k.Deferrable {
		return false
	}
	if d, ok := f.deferred.modes[of]; ok {
		return d
	}
	return k.Deferred
}

// foreignKey returns a foreign key with its table and the one that it refers to; nil if it is gone.
func (f *Enforcer) foreignKey(of bound.ForeignKey) (k *schema.ForeignKey, from, to *schema.Table) {
	view := f.session.View()
	if from = view.TableByID(of.Table); from == nil {
		return nil, nil, nil
	}
	if k = from.ForeignKey(of.ID); k == nil {
		return nil, nil, nil
	}
	return k, from, view.TableByID(k.Table)
}

// CheckNotPending refuses DDL that drops a foreign key with unchecked keys, or changes the types
// of its columns. tag names the command in the error.
func (f *Enforcer) CheckNotPending(plan physical.Node, tag string) error {
	c, ok := plan.(*physical.Change)
	if !ok {
		return nil
	}
	for _, set := range f.deferred.later {
		k, from, to := f.foreignKey(set.of)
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
			// The checks search the partitioned table, and would miss the rows of a partition that has left it.
			if old := f.session.View().TableByID(n.ID); n.PartitionOf == nil && old != nil && old.PartitionOf != nil {
				kept = kept && !slices.ContainsFunc(f.session.View().Lineage(old)[1:], func(above *schema.Table) bool { return above.ID == from.ID })
			}
			if !kept {
				return sqlerr.New(sqlerr.ObjectInUse, "cannot %s \"%s\" because it has pending trigger events", tag, n.Name)
			}
		}
	}
	return nil
}

// SetConstraints is SET CONSTRAINTS.
func (f *Enforcer) SetConstraints(ctx context.Context, st *ast.SetConstraints) error {
	if f.deferred.modes == nil {
		f.deferred.modes = map[bound.ForeignKey]bool{}
	}
	tables := f.session.View().Tables()
	for _, n := range st.Names {
		name := n.Parts[len(n.Parts)-1]
		found, deferrable := false, false
		for _, t := range tables {
			if len(n.Parts) > 1 && t.Namespace != n.Parts[len(n.Parts)-2] || !ddl.HasConstraint(t, name) {
				continue
			}
			found = true
			if g := schema.TriggerNamed(t.Triggers, name); g != nil && g.Deferrable {
				deferrable = true
			}
			for i := range t.ForeignKeys {
				if k := &t.ForeignKeys[i]; k.Name == name && k.Deferrable {
					deferrable = true
					f.deferred.modes[bound.ForeignKey{Table: t.ID, ID: k.ID}] = st.Deferred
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
				f.deferred.modes[bound.ForeignKey{Table: t.ID, ID: t.ForeignKeys[i].ID}] = st.Deferred
			}
		}
	}
	return f.checkDeferred(ctx, false)
}
