package schema

import "slices"

// ForeignKey is a FOREIGN KEY constraint: what a row has in Columns, unless one of them is
// NULL, some row of Table has in Referenced.
type ForeignKey struct {
	// ID tells it from the others of its table, whatever their names become.
	ID      uint32
	Name    string
	Columns []ColumnID
	// Table may be the table itself.
	Table TableID
	// Referenced are as many columns, which together are the key of Table or of one of its
	// unique indexes.
	Referenced         []ColumnID
	OnDelete, OnUpdate Action
	// Sets are those of Columns that OnDelete sets to NULL or their defaults; none means all.
	Sets []ColumnID
	// Full is MATCH FULL: all of Columns are NULL, or none.
	Full bool
	// Deferrable constraints may wait for the end of the transaction, and Deferred ones do so
	// unless SET CONSTRAINTS says otherwise.
	Deferrable, Deferred bool
	// NotValid says that rows stored before it have not been checked.
	NotValid bool
	Comment  string
	// ALTER TABLE … DISABLE TRIGGER ALL sets ChecksDisabled if it names the referencing table, and
	// ActionsDisabled if it names the referenced table. Writes to that table then ignore the key.
	ChecksDisabled, ActionsDisabled bool
}

// Action is what becomes of rows when the row that they refer to goes, or gets another key.
type Action uint8

// NoAction refuses that at the end of the statement or transaction, Restrict whatever
// happens until then.
const (
	NoAction Action = iota
	Restrict
	Cascade
	SetNull
	SetDefault
)

// String returns the action as SQL has it.
func (a Action) String() string {
	return [...]string{"NO ACTION", "RESTRICT", "CASCADE", "SET NULL", "SET DEFAULT"}[a]
}

// ForeignKey returns the foreign key of t with an id, nil if there is none.
func (t *Table) ForeignKey(id uint32) *ForeignKey {
	for i := range t.ForeignKeys {
		if t.ForeignKeys[i].ID == id {
			return &t.ForeignKeys[i]
		}
	}
	return nil
}

func (k ForeignKey) clone() ForeignKey {
	k.Columns, k.Referenced, k.Sets = slices.Clone(k.Columns), slices.Clone(k.Referenced), slices.Clone(k.Sets)
	return k
}

// Ordinals returns the places of columns in t.
func (t *Table) Ordinals(ids []ColumnID) []int {
	places := make([]int, len(ids))
	for i, id := range ids {
		places[i] = t.ColumnByID(id)
	}
	return places
}

// Identifier returns the unique index of t whose keys are the columns in any order, 0 for the primary key:
// no two rows agree in all of them. ok is false if there is none.
func (t *Table) Identifier(columns []ColumnID) (index TableID, ok bool) {
	places := slices.Sorted(slices.Values(t.Ordinals(columns)))
	same := func(key []int) bool { return slices.Equal(slices.Sorted(slices.Values(key)), places) }
	switch {
	case slices.Contains(places, -1): // a column is gone
		return 0, false
	case len(t.PrimaryKey()) > 0 && same(t.Key):
		return 0, true
	}
	for i := range t.Indexes {
		if x := &t.Indexes[i]; x.Unique && x.Predicate == "" && x.State != IndexBuilding && same(x.Columns()) {
			return x.ID, true
		}
	}
	return 0, false
}
