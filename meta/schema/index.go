package schema

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/dejaq/fasti/meta/types"
)

// Index is the descriptor of a secondary index or of a UNIQUE constraint. The primary
// key is none; see Table.PrimaryKey.
type Index struct {
	// ID begins the key of every entry. It comes from the counter of table ids, is
	// never used again, and is the index's OID.
	ID   TableID
	Name string
	// Unique: no two rows agree in all keys. Rows with a NULL key are outside of that,
	// unless NullsNotDistinct.
	Unique, NullsNotDistinct bool
	// Constraint says that the index stands behind a UNIQUE constraint of its name.
	Constraint bool
	Keys       []IndexKey
	// Include lists the ordinals of the columns named by INCLUDE. Entries do not hold
	// them.
	Include []int
	// Predicate is the SQL text of the condition of a partial index, "" for none.
	Predicate string
	// Depends lists the user-defined functions that the keys and the predicate call.
	Depends []Dependency
	State   IndexState
	// Since is the commit timestamp from which on the entries are complete: who reads at
	// an older one must not use the index. It says nothing while the index is built.
	Since   Timestamp
	Comment string
	// ConstraintComment describes the UNIQUE constraint, whereas Comment describes the index.
	ConstraintComment string
	// Hash records that the index was declared USING hash. It is stored like any other index.
	Hash bool
	// Inverted marks an index USING gin. It has an entry for each element of an array, and for each
	// key and value of a jsonb document, instead of one entry for each row.
	Inverted bool
	// Unbuilt is the access method of an index that is only a definition, and otherwise "". Such an
	// index is IndexImplied, and its expressions are never computed.
	Unbuilt string
	// Options are the storage parameters of an inverted or unbuilt index, as "name=value". They have no effect.
	Options []string
	// Purpose names the table option that owns the index, and Unit is that option's Deadline.Unit.
	Purpose IndexPurpose
	Unit    int64
	// KeepsEntries makes a due index store its entries although the table has a DueSubstitute. A release
	// that ignores this field gives the entries up, which costs only speed.
	KeepsEntries bool
	// Replaces is the ID of the index that takes over this one's entries when they are complete, or 0.
	// REINDEX CONCURRENTLY sets it. A release that ignores this field keeps both indexes.
	Replaces uint32
	// FirstID is the ID that the index had before it was first rebuilt, or 0; see Table.HasRebuilt. A
	// release that ignores this field fails the statements that still read the former entries.
	FirstID uint32
}

// TakeID gives the index the ID of its rebuilt entries.
func (x *Index) TakeID(id TableID) { x.ID, x.FirstID = id, cmp.Or(x.FirstID, uint32(x.ID)) }

// HasRebuilt reports whether an index of t may have had an ID before a rebuild. A statement that was planned
// with that ID can go on reading its entries, which are complete at the statement's snapshot and outlast it.
func (t *Table) HasRebuilt(id TableID) bool {
	return slices.ContainsFunc(t.Indexes, func(x Index) bool { return x.FirstID != 0 && TableID(x.FirstID) <= id && id < x.ID })
}

// Referable reports whether a foreign key could refer to the keys of the index.
func (x *Index) Referable() bool {
	return x.Unique && x.Predicate == "" && !slices.ContainsFunc(x.Keys, func(k IndexKey) bool { return k.Column < 0 })
}

// IndexKey is one key of an index: a column, or an expression.
type IndexKey struct {
	// Column is an ordinal of the table, -1 for an expression, whose SQL text is Expr.
	Column int
	Expr   string
	// Type is the type of the expression; of a column it is not used.
	Type             types.Type
	Desc, NullsFirst bool
	// Class and Collation are the operator class and the collation that the definition names, or
	// "". They only show in the system catalogs and do not change the order of the entries. The
	// exception is PathClass.
	Class, Collation string
}

// PathClass is the operator class of an inverted index that has one entry for each value of a
// jsonb document together with the keys that lead to it.
const PathClass = "jsonb_path_ops"

// IndexState is where an index stands in its life.
type IndexState uint8

// An index that is being built is kept up to date by every write; when the rows that
// were there before have their entries too, it is ready to be read. One that is implied has
// no entries and is not read: the order in which the rows lie serves instead (Table.Implies).
const (
	IndexBuilding IndexState = iota
	IndexReady
	IndexImplied
)

func (s IndexState) String() string { return [...]string{"building", "ready", "implied"}[s] }

// MaxIndexKeys is PostgreSQL's INDEX_MAX_KEYS.
const MaxIndexKeys = 32

// TimelessIndex returns the name of a unique index of a sliced table, or of its primary key, that lacks the time
// column; "" if there is none. What judges such keys does not go with the slices of their rows.
func (t *Table) TimelessIndex() string {
	if !t.Sliced() {
		return ""
	}
	if len(t.Key) > 0 && !slices.Contains(t.Key, t.Time) {
		return t.KeyName
	}
	for i := range t.Indexes {
		if x := &t.Indexes[i]; x.Unique && !slices.Contains(x.Columns(), t.Time) {
			return x.Name
		}
	}
	return ""
}

// Implies reports whether an index repeats how the rows of t lie: cut by time, and sorted by
// OrderBy or the row key, where they are searched for.
// An unbuilt index needs no entries under any order.
func (t *Table) Implies(x *Index) bool {
	if x.Unbuilt != "" {
		return true
	}
	if !t.Sliced() || x.Predicate != "" || x.Purpose != UserIndex || x.Inverted {
		return false
	}
	if len(t.Key) > 0 {
		return t.keyImplies(x)
	}
	if x.Unique {
		return false
	}
	cols := x.Columns()
	return slices.Equal(cols, []int{t.Time}) || t.Searched() && len(cols) <= len(t.OrderBy) && slices.Equal(cols, t.OrderBy[:len(cols)])
}

// Searched reports whether rows with a value in the first column of SortedBy are searched for.
func (t *Table) Searched() bool {
	by := t.SortedBy()
	if len(by) == 0 {
		return false
	}
	switch t.Columns[by[0]].Type.ID {
	case types.Int2, types.Int4, types.Int8, types.Timestamp, types.Timestamptz, types.Date, types.Text, types.Varchar,
		types.UUID, types.Inet, types.Cidr, types.Numeric, types.Enum, types.Bytea, types.Name, types.Char, types.Bpchar, types.Citext,
		types.Bit, types.Varbit, types.Time, types.Timetz, types.Interval, types.Float4, types.Float8, types.Bool, types.OID:
		return true
	default: // arrays, records, ranges and documents are searched by operators other than equality
		return false
	}
}

// SettleIndexes gives a table without rows the order that its indexes suggest, and gives the indexes
// their states.
func (t *Table) SettleIndexes() {
	t.chooseOrder()
	for i := range t.Indexes {
		x := &t.Indexes[i]
		if x.State = IndexReady; t.Implies(x) {
			x.State = IndexImplied
		}
	}
	// A new layout can leave a queue without a substitute. The due index is then written with the rows.
	if d, ok := t.Due(); ok && t.DueSubstitute() == nil {
		d.Index.Unbuilt, d.Index.State = "", IndexReady
	}
}

// DropUnfinishedIndexes prepares the descriptor of a table whose entries are about to be written again.
// An unfinished CREATE INDEX CONCURRENTLY may yet fail on duplicates, so its index is left out. The index
// of an option cannot fail, and must stay because it stores the option.
func (t *Table) DropUnfinishedIndexes() {
	t.Indexes = slices.DeleteFunc(t.Indexes, func(x Index) bool { return x.IsUnfinished() && x.Purpose == UserIndex })
	if d, ok := t.Due(); ok && d.Index.IsUnfinished() {
		d.Index.State = IndexReady
	}
}

// IsUnfinished reports whether a concurrent build has yet to complete or to drop the index.
func (x *Index) IsUnfinished() bool { return x.State == IndexBuilding || x.Replaces != 0 }

// KeyType returns the type of key i of an index of t.
func (t *Table) KeyType(x *Index, i int) types.Type {
	if k := &x.Keys[i]; k.Column < 0 {
		return k.Type
	}
	return t.Columns[x.Keys[i].Column].Type
}

// Index returns the index with the id, nil if there is none.
func (t *Table) Index(id TableID) *Index {
	for i := range t.Indexes {
		if t.Indexes[i].ID == id {
			return &t.Indexes[i]
		}
	}
	return nil
}

// IndexNamed returns the named index, nil if there is none.
func (t *Table) IndexNamed(name string) *Index {
	for i := range t.Indexes {
		if t.Indexes[i].Name == name {
			return &t.Indexes[i]
		}
	}
	return nil
}

// HasIndexName reports whether an index of t, or its primary key, has the name.
func (t *Table) HasIndexName(name string) bool {
	return len(t.PrimaryKey()) > 0 && t.KeyName == name || t.IndexNamed(name) != nil
}

// Columns returns the ordinals of the keys, -1 for expressions.
func (x *Index) Columns() []int {
	cols := make([]int, len(x.Keys))
	for i, k := range x.Keys {
		cols[i] = k.Column
	}
	return cols
}

// UniqueName returns the name of an index of t, or for 0 that of KeyConstraint.
func (t *Table) UniqueName(id TableID) string {
	if id == 0 {
		name, _ := t.KeyConstraint()
		return name
	}
	if x := t.Index(id); x != nil {
		return x.Name
	}
	return ""
}

// Derived is what indexes need of a row beside its columns: SQL texts of expressions
// and, of type boolean, of predicates.
type Derived struct {
	Text string
	Type types.Type
}

// Derived lists what the indexes of t need beside columns, in the order in which
// batches of rows to be stored have it behind the table's columns: index by index its
// expressions, then its predicate.
func (t *Table) Derived() []Derived {
	var ds []Derived
	for i := range t.Indexes {
		x := &t.Indexes[i]
		if x.Unbuilt != "" {
			continue
		}
		for _, k := range x.Keys {
			if k.Column < 0 {
				ds = append(ds, Derived{k.Expr, k.Type})
			}
		}
		if x.Predicate != "" {
			ds = append(ds, Derived{x.Predicate, types.Of(types.Bool)})
		}
	}
	return ds
}

// Places returns where the keys of an index of t, and its predicate (-1 for none), are
// among the table's columns and what Derived lists behind them.
// An unbuilt index has no places.
func (t *Table) Places(x *Index) (keys []int, predicate int) {
	if x.Unbuilt != "" {
		return nil, -1
	}
	at := len(t.Columns)
	for i := range t.Indexes {
		o := &t.Indexes[i]
		if o.Unbuilt != "" {
			continue
		}
		keys, predicate = nil, -1
		for _, k := range o.Keys {
			c := k.Column
			if c < 0 {
				c = at
				at++
			}
			keys = append(keys, c)
		}
		if o.Predicate != "" {
			predicate = at
			at++
		}
		if o.ID == x.ID {
			break
		}
	}
	return keys, predicate
}

// clone returns a copy that shares nothing with x.
func (x *Index) clone() Index {
	c := *x
	c.Keys, c.Include, c.Options = slices.Clone(x.Keys), slices.Clone(x.Include), slices.Clone(x.Options)
	return c
}

func (t *Table) validateIndexes() error {
	ids, names := make(map[TableID]bool), make(map[string]bool)
	for i := range t.Indexes {
		x := &t.Indexes[i]
		bad := func(format string, args ...any) error {
			return fmt.Errorf("index %q: %s", x.Name, fmt.Sprintf(format, args...))
		}
		switch {
		case x.Name == "" || names[x.Name]:
			return bad("the name is empty or repeated")
		case ids[x.ID]:
			return bad("id %d is repeated", x.ID)
		case len(x.Keys) == 0 || len(x.Keys) > MaxIndexKeys:
			return bad("%d keys", len(x.Keys))
		case x.State > IndexImplied:
			return bad("state %d", x.State)
		case x.Unbuilt != "" && (x.Unique || x.State != IndexImplied):
			return bad("an unbuilt index that needs entries")
		case x.Inverted && x.Unique:
			return bad("an inverted index that is unique")
		case x.Constraint && !x.Unique:
			return bad("a constraint that is not unique")
		}
		ids[x.ID], names[x.Name] = true, true
		for _, k := range x.Keys {
			if k.Column < -1 || k.Column >= len(t.Columns) || (k.Column < 0) == (k.Expr == "") {
				return bad("key of column %d, expression %q", k.Column, k.Expr)
			}
		}
		for _, o := range x.Include {
			if o < 0 || o >= len(t.Columns) {
				return bad("included column %d", o)
			}
		}
		if !t.validPurpose(x) {
			return bad("purpose %d with unit %d does not fit its keys", x.Purpose, x.Unit)
		}
	}
	return nil
}
