package schema

import (
	"fmt"
	"slices"
	"strings"

	"github.com/dejaq/fasti/meta/types"
)

// This file describes kept tables. A kept table has the storage that DROP TABLE, TRUNCATE or ALTER TABLE
// has taken from another table, so that the mistake can be undone. Package server/service/kept has the rules.

// KeptNamespace holds the kept tables. It is not a schema, and only superusers may name it.
const KeptNamespace = "pg_kept"

// KeepCause says why a table is kept. The values are stored, and shown in fasti.kept_tables.
type KeepCause string

// The causes of keeping.
const (
	KeptByDrop     KeepCause = "drop"
	KeptByTruncate KeepCause = "truncate"
	KeptByAlter    KeepCause = "alter"
	KeptByCopy     KeepCause = "keep_table"
)

// Kept marks a kept table. It never changes once the table is in a catalog, so copies of the descriptor
// share it. The objects that it names by their IDs may have been dropped.
type Kept struct {
	Cause KeepCause
	// Namespace, Name and Owner are those of the table that had the rows. REASSIGN OWNED stores a copy with another Owner.
	Namespace, Name string
	Owner           ObjectID
	// At and Until are µs since the Unix epoch.
	At, Until int64
	// Types are private copies of the enums and composite types that the columns use, each after the
	// types of its fields. They keep the rows readable when the originals are dropped.
	Types []*types.Def

	// The rest is set only for a table that fasti.undrop can bring back.

	// Definition is the record of a Change. Its first table is the dropped one, and its other
	// descriptors say what that table referred to.
	Definition []byte
	// Positions are those of the sequences in Definition that were dropped with the table.
	Positions []SequencePosition
	// Parent is the kept table of the partitioned table with which this partition was dropped, or 0.
	Parent TableID
	// Successors has the other tables of Definition that were kept by the same transaction.
	Successors []Successor
	// Losses names what the dropping statement has removed besides, such as the policies of other tables.
	Losses []string
}

// IsRollupState reports whether the table has the state of a continuous aggregate. Its Parent has the rows.
func (k *Kept) IsRollupState() bool { return k.Namespace == RollupNamespace }

// SequencePosition holds the arguments of setval for a sequence.
type SequencePosition struct {
	ID     ObjectID
	Last   int64
	Called bool
}

// Successor leads from a dropped table to its kept table, whose ID it has when it is brought back.
type Successor struct{ Dropped, Kept TableID }

// AsKept returns a kept table with the storage, the columns and the row key of t. It has no other
// property of t, so it depends on nothing. The caller has to call SetKeptID.
func (t *Table) AsKept(cause KeepCause) *Table {
	k := &Table{
		Database: t.Database, Namespace: KeptNamespace, Name: t.Name, Replicas: t.Replicas,
		// Caches recognize the descriptor of a storage by its version.
		Version: t.Version + 1,
		Dropped: slices.Clone(t.Dropped), LastColumn: t.LastColumn, UnitUnknown: t.UnitUnknown, FixedOrigin: t.FixedOrigin,
		Kept: &Kept{Cause: cause, Namespace: t.Namespace, Name: t.Name, Owner: t.Owner},
	}
	for _, c := range t.Columns {
		k.Columns = append(k.Columns, Column{ID: c.ID, Name: c.Name, Type: k.Kept.copyType(c.Type), NotNull: c.NotNull, Missing: c.Missing})
	}
	k.useStorage(t)
	k.StorageID, k.Since, k.Changed = t.Storage(), 0, 0
	if k.Sliced() {
		k.MergeAfter = NeverMerge // the work would be wasted
	}
	return k
}

// SetKeptID gives a kept table its ID, and a name that the ID makes unique.
func (t *Table) SetKeptID(id TableID) {
	const maxNameBytes = 63
	name, suffix := t.Kept.Name, fmt.Sprintf("_%d", id)
	t.ID, t.Name = id, strings.ToValidUTF8(name[:min(len(name), maxNameBytes-len(suffix))], "")+suffix
}

// copyType returns t without its domain, and with private definitions, which it adds to k.Types.
func (k *Kept) copyType(t types.Type) types.Type {
	if t = t.Base(); t.Def == nil {
		return t
	}
	own := k.Type(ObjectID(t.Def.OID))
	if own == nil {
		own = new(*t.Def)
		own.Namespace, own.Fields = KeptNamespace, slices.Clone(own.Fields)
		for i := range own.Fields {
			own.Fields[i].Type = k.copyType(own.Fields[i].Type)
		}
		k.Types = append(k.Types, own)
	}
	t.Def = own
	return t
}

// Type returns the private copy of a type, or nil.
func (k *Kept) Type(id ObjectID) *types.Def {
	if i := slices.IndexFunc(k.Types, func(d *types.Def) bool { return d.OID == uint32(id) }); i >= 0 {
		return k.Types[i]
	}
	return nil
}

// CanReadAs reports whether the stored values of the enum or composite type old mean the same under the
// type now. That may be a later state of the same type, or another type.
func CanReadAs(old, now *types.Def) bool {
	// Each pair is compared once, because nested types can repeat it exponentially often.
	seen := map[[2]*types.Def]bool{}
	var compare func(old, now *types.Def) bool
	compare = func(old, now *types.Def) bool {
		pair := [2]*types.Def{old, now}
		if old == nil || now == nil || seen[pair] {
			return (old == nil) == (now == nil)
		}
		seen[pair] = true
		names := make(map[int32]string, len(now.Labels))
		for _, l := range now.Labels {
			names[l.Number] = l.Name
		}
		isLost := func(l types.Label) bool { // the same type may have renamed the label
			name, ok := names[l.Number]
			return !ok || name != l.Name && old.OID != now.OID
		}
		isAlike := func(a, b types.Field) bool {
			return a.Type.ID == b.Type.ID && a.Type.Mod == b.Type.Mod && compare(a.Type.Def, b.Type.Def)
		}
		return now.Base.ID == types.Invalid && old.Type().ID == now.Type().ID &&
			!slices.ContainsFunc(old.Labels, isLost) && slices.EqualFunc(old.Fields, now.Fields, isAlike)
	}
	return compare(old, now)
}

// objectOfType returns a descriptor that defines an enum or a composite type.
func objectOfType(d *types.Def) *Object {
	o := &Object{ID: ObjectID(d.OID), Kind: TypeObject, Namespace: KeptNamespace, Name: d.Name}
	for _, l := range d.Labels {
		o.Labels, o.Numbers = append(o.Labels, l.Name), append(o.Numbers, l.Number)
	}
	if d.Fields != nil {
		o.Composite = &Composite{}
		for i, f := range d.Fields {
			o.Composite.Columns = append(o.Composite.Columns, Column{ID: ColumnID(i + 1), Name: f.Name, Type: f.Type})
		}
	}
	return o
}

// addType is the inverse of objectOfType.
func (k *Kept) addType(record []byte) error {
	o, err := DecodeObject(record)
	if err != nil {
		return err
	}
	d := o.TypeDef()
	if d.Namespace = KeptNamespace; o.Composite != nil {
		d.Fields = []types.Field{}
		for _, c := range o.Composite.Columns {
			if stub := c.Type.Def; stub != nil {
				if c.Type.Def = k.Type(ObjectID(stub.OID)); c.Type.Def == nil {
					return fmt.Errorf("%w: type %d comes before the type of its field", ErrCorrupt, o.ID)
				}
			}
			d.Fields = append(d.Fields, types.Field{Name: c.Name, Type: c.Type.Base()})
		}
	}
	k.Types = append(k.Types, d)
	return nil
}
