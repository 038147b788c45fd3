package recovery

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/nested"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/syntax/format"
	"github.com/dejaq/fasti/sql/syntax/lex"
)

// Rows can survive the loss of the ADD COLUMN or ADD VALUE that they were written after. This file fills those places
// in the definitions, so that the rows can be read and no later column or label takes their values over.

const (
	// maxLostColumns bounds the columns of one table whose stored forms are guessed. Each multiplies the attempts.
	maxLostColumns = 3
	// maxLostLabels bounds the labels that one column adds to its type.
	maxLostLabels = 100
)

// storedForms has one type for each way in which a row stores a value.
var storedForms = []types.ID{types.Bytea, types.Int8, types.Int4, types.Bool, types.Float8, types.UUID, types.Int2, types.Float4}

// coverLostColumns gives a table dropped columns for the values that its rows have beyond its last column.
func (r *repair) coverLostColumns(ctx context.Context, view *catalog.View, t *schema.Table) error {
	if r.damaged[t.ID] {
		return nil
	}
	// A row does not describe its values, but its length fits only the right forms.
	guesses, attempt := [][]schema.Column{nil}, uint32(0)
	for ; len(guesses) > 0; guesses, attempt = guesses[1:], attempt+1 {
		lost, probe := guesses[0], t.Clone()
		if probe.Dropped = append(probe.Dropped, lost...); attempt > 0 {
			probe.Version = ^attempt // codecs are cached by version
		}
		switch err := r.readRows(ctx, probe); {
		case err == nil:
			return r.dropLost(ctx, view, t, lost)
		case !errors.Is(err, mvcc.ErrCorrupt):
			return err
		case len(lost) < maxLostColumns:
			for _, id := range storedForms {
				guesses = append(guesses, append(slices.Clip(lost), schema.Column{ID: probe.NextColumn(), Type: types.Of(id)}))
			}
		}
	}
	r.say("WARNING: rows of %s do not fit its surviving definition; repeat its last ADD COLUMN statements before any other change", describeTable(view, t))
	return nil
}

// dropLost adds the columns that single rows have been found to have as dropped ones, and then those that only
// packed rows have. These name their columns, so their types do not matter.
func (r *repair) dropLost(ctx context.Context, view *catalog.View, t *schema.Table, lost []schema.Column) error {
	last, err := r.lastPackedColumn(t)
	for id := t.NextColumn() + schema.ColumnID(len(lost)); id <= last; id++ {
		lost = append(lost, schema.Column{ID: id, Type: types.Of(types.Bytea)})
	}
	if err != nil || len(lost) == 0 {
		return err
	}
	r.say("WARNING: rows of %s have %d more columns than its surviving definition; their values are DISCARDED", describeTable(view, t), len(lost))
	_, err = r.alter(ctx, t, func(_ *catalog.Tx, t *schema.Table) error {
		t.Dropped = append(t.Dropped, lost...)
		return nil
	})
	return err
}

// lastPackedColumn returns the highest column ID in the packed rows of a table.
func (r *repair) lastPackedColumn(t *schema.Table) (last schema.ColumnID, err error) {
	parts, err := mvcc.NewParts(r.node.Host.Rows().Live(), mvcc.MaxTimestamp)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, parts.Close()) }()
	for _, s := range r.node.Cluster.View().AllShards(t.Storage()) {
		parts.Seek(keys.ShardBounds(s.Group, s.ID))
		for {
			p, err := parts.Next(false)
			if err != nil {
				return 0, err
			}
			if p == nil {
				break
			}
			last = max(last, p.LastColumn())
		}
	}
	return last, nil
}

// readRows reads all rows of a table. Asking for their locators makes the scan read them where they are
// written, and not in a columnar copy.
func (r *repair) readRows(ctx context.Context, t *schema.Table) (err error) {
	tx := r.node.DB.Begin(txn.ReadCommitted)
	defer func() { err = errors.Join(err, tx.Rollback(context.WithoutCancel(ctx))) }()
	if err := tx.Statement(ctx); err != nil {
		return err
	}
	return read.EachBatch(ctx, tx, read.Whole(t, read.Locator), func(*vector.Batch) error { return nil })
}

// coverLostLabels adds a label for each stored value that its enum type lacks, also inside arrays and composite values.
func (r *repair) coverLostLabels(ctx context.Context, _ *catalog.View, t *schema.Table) error {
	var columns []int
	for i := range t.Columns {
		if t.Columns[i].Type.ID.HasDef() {
			columns = append(columns, i)
		}
	}
	if len(columns) == 0 || r.damaged[t.ID] || t.Kept != nil {
		return nil
	}
	used := usedLabels{}
	err := r.scan(ctx, t, func(b *vector.Batch) error {
		for _, i := range columns {
			for _, row := range b.Rows().Selection() {
				if err := used.add(t.Columns[i].Type, vector.At(b.Cols[i], int(row))); err != nil {
					return err
				}
			}
		}
		return nil
	})
	if errors.Is(err, mvcc.ErrCorrupt) { // coverLostColumns has reported that
		return nil
	}
	for _, enum := range slices.Sorted(maps.Keys(used)) {
		for _, number := range slices.Sorted(maps.Keys(used[enum])) {
			if err == nil {
				err = r.addLabel(ctx, t, enum, number)
			}
		}
	}
	return err
}

// usedLabels has the numbers of the labels that values use, by enum type.
type usedLabels map[schema.ObjectID]map[int32]bool

func (u usedLabels) add(t types.Type, d vector.Datum) error {
	switch {
	case d.Null || !t.ID.HasDef() || t.Def == nil:
		return nil
	case t.ID == types.Enum:
		enum := schema.ObjectID(t.Def.OID)
		if u[enum] == nil {
			u[enum] = map[int32]bool{}
		}
		u[enum][int32(d.I)] = true
		return nil
	case t.ID.IsArray():
		array, err := nested.OpenArray([]byte(d.S))
		for i := 0; err == nil && i < array.Len(); i++ {
			err = u.add(t.Base().Elem(), array.Peek(i))
		}
		return err
	}
	record, err := nested.OpenRecord([]byte(d.S))
	for i := 0; err == nil && i < min(record.Len(), len(t.Def.Fields)); i++ {
		var id types.ID
		if id, d, err = record.Next(); err == nil && id == t.Def.Fields[i].Type.ID {
			err = u.add(t.Def.Fields[i].Type, d)
		}
	}
	return err
}

// addLabel adds labels to an enum type until one has a number. A label's number follows from those of its
// neighbours, so this repeats the lost statements, also those for labels that no row has.
func (r *repair) addLabel(ctx context.Context, t *schema.Table, enum schema.ObjectID, number int32) error {
	for range maxLostLabels {
		o := r.node.Catalog.Object(enum)
		at, isKnown := slices.BinarySearch(o.Numbers, number)
		if isKnown {
			return nil
		}
		label, place := fmt.Sprint("lost_label_", len(o.Labels)+1), ""
		if at < len(o.Labels) {
			place = " BEFORE " + format.String(o.Labels[at])
		}
		name := lex.QuoteIdent(o.Namespace) + "." + lex.QuoteIdent(o.Name)
		if _, err := r.query(ctx, t, "ALTER TYPE "+name+" ADD VALUE "+format.String(label)+place); err != nil {
			return err
		}
		r.say("WARNING: a label of type %s is lost, and is now called %s; rename it", printable(name), label)
	}
	return fmt.Errorf("no label of its enum type stands for the stored value %d", number)
}
