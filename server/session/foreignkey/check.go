package foreignkey

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/dejaq/fasti/internal/optimization"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/bound"
	"github.com/dejaq/fasti/server/service/expiry"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value"
)

func (f *Enforcer) checkKeys(ctx context.Context, set *keySet, late bool) error {
	if set.side != referring {
		return f.checkReferrers(ctx, set)
	}
	return f.checkReferred(ctx, set, late)
}

// lockKeysMost is how many rows a check locks; behind that it locks their table.
const lockKeysMost = 1 << 17

// checkReferred checks that a table has the keys that rows of another have got, and has it keep them until the
// transaction ends. late says that the rows may be gone since.
func (f *Enforcer) checkReferred(ctx context.Context, set *keySet, late bool) error {
	k, from, to := f.foreignKey(set.of)
	if k == nil {
		return nil
	}
	if err := f.mayLookUp(to, k.Referenced); err != nil {
		return err
	}
	if set.keys.Len() == 1 && f.isPrimaryKey(set, k, from, to) { // the usual case of a one-row INSERT
		if isLocked, err := f.session.Txn().RowLocks.TryLockKey(ctx, to, rowOf(set.keys.Keys(), 0)); isLocked || err != nil {
			return err
		}
	}
	locks := set.keys.Len() <= lockKeysMost
	if !locks {
		if err := f.session.BlockWriters(ctx, to); err != nil {
			return err
		}
	}
	return f.eachChunk(set, to, func(keys []int) error {
		missing, err := f.absent(ctx, set, keys, locks)
		if len(missing) == 0 || err != nil {
			return err
		}
		row := missing[0]
		if late {
			if row, err = f.referred(ctx, set, missing); row < 0 || err != nil {
				return err
			}
		}
		k, from, to := f.foreignKey(set.of)
		return f.notPresent(from, to, k, rowOf(set.keys.Keys(), row))
	})
}

// isPrimaryKey reports whether the keys of a set may be looked up as they are, as primary keys of the referenced table.
func (f *Enforcer) isPrimaryKey(set *keySet, k *schema.ForeignKey, from, to *schema.Table) bool {
	isSameType := func(ordinal int, t types.Type) bool { return to.Columns[ordinal].Type.ID == t.ID }
	return refersToPrimaryKey(k, from, to) && slices.EqualFunc(to.Key, set.types, isSameType) && f.session.Settings().Off.Use(optimization.KeyProbes)
}

// checkReferrers checks that nobody refers to keys that are gone. It looks at what all others have done.
func (f *Enforcer) checkReferrers(ctx context.Context, set *keySet) error {
	k, from, to := f.foreignKey(set.of)
	if k == nil {
		return nil
	}
	if err := f.coverUnlocked(ctx, from); err != nil {
		return err
	}
	return f.eachChunk(set, from, func(keys []int) (err error) {
		if set.gone != schema.Restrict {
			if err := f.mayLookUp(to, k.Referenced); err != nil {
				return err
			}
			if keys, err = f.absent(ctx, set, keys, false); len(keys) == 0 || err != nil {
				return err
			}
		}
		if err := f.mayLookUp(from, k.Columns); err != nil {
			return err
		}
		if err := f.deleteExpired(ctx, set, keys, from); err != nil {
			return err
		}
		row, err := f.referred(ctx, set, keys)
		if row < 0 || err != nil {
			return err
		}
		k, from, to := f.foreignKey(set.of)
		if k == nil { // dropped meanwhile
			return nil
		}
		if set.gone == schema.Restrict {
			e := sqlerr.New(sqlerr.RestrictViolation, "update or delete on table \"%s\" violates RESTRICT setting of foreign key constraint \"%s\" on table \"%s\"", to.Name, k.Name, from.Name)
			return f.violation(e, from, k, to, k.Referenced, rowOf(set.keys.Keys(), row), "is referenced from table \""+from.Name+"\"")
		}
		e := sqlerr.New(sqlerr.ForeignKeyViolation, "update or delete on table \"%s\" violates foreign key constraint \"%s\" on table \"%s\"", to.Name, k.Name, from.Name)
		return f.violation(e, from, k, to, k.Referenced, rowOf(set.keys.Keys(), row), "is still referenced from table \""+from.Name+"\"")
	})
}

// deleteExpired deletes the expired rows of a table that refer to some keys, so that they do not
// prevent the removal of those keys.
func (f *Enforcer) deleteExpired(ctx context.Context, set *keySet, keys []int, from *schema.Table) error {
	if _, ok := from.TTL(); !ok {
		return nil
	}
	return f.inner(ctx, set, keys, func(k *schema.ForeignKey, from, _ *schema.Table) string {
		if _, ok := from.TTL(); !ok { // reset meanwhile
			return ""
		}
		return "DELETE FROM " + expiry.TableAs(from) + " USING " + set.source() + " WHERE " + matches(from, k.Columns) +
			" AND " + expiry.Condition(from, f.session.ExpiryTime())
	}, func(*vector.Batch) {})
}

// coverUnlocked makes up for rows that were removed without a lock, there being too many: nobody else may refer to
// any then.
func (f *Enforcer) coverUnlocked(ctx context.Context, from *schema.Table) error {
	if !f.session.Txn().RowLocks.Unlocked() {
		return nil
	}
	return f.session.BlockWriters(ctx, from)
}

// absent returns those of some keys that no row of the referenced table has. With locks the rows that have the
// others stay until the transaction ends.
func (f *Enforcer) absent(ctx context.Context, set *keySet, keys []int, locks bool) (missing []int, err error) {
	found := make([]bool, len(keys))
	look := func() error {
		return f.inner(ctx, set, keys, func(k *schema.ForeignKey, _, to *schema.Table) string {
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
		err = f.session.Txn().Snapshot.Newest(look)
	} else if err = look(); errors.As(err, new(*txn.ConflictError)) && f.session.Txn().Snapshot.FixedTS() != 0 {
		// A row has changed since the snapshot. That is no matter if it has kept its key.
		conflict := err
		locks = false
		if err = look(); err == nil {
			seen := slices.Clone(found)
			locks = true
			err = f.session.Txn().Snapshot.Newest(look)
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
func (f *Enforcer) referred(ctx context.Context, set *keySet, keys []int) (row int, err error) {
	err = f.session.Txn().Snapshot.Newest(func() (err error) {
		row, err = f.referredInSnapshot(ctx, set, keys)
		return err
	})
	return row, err
}

func (f *Enforcer) referredInSnapshot(ctx context.Context, set *keySet, keys []int) (row int, err error) {
	err = f.inner(ctx, set, keys, func(k *schema.ForeignKey, from, _ *schema.Table) string {
		return "SELECT k.n FROM " + tableName(from) + " AS t, " + set.source() + " WHERE " + matches(from, k.Columns) + " LIMIT 1 FOR KEY SHARE OF t"
	}, func(b *vector.Batch) {
		if row = -1; b != nil {
			row = keys[b.Cols[0].Int(int(b.Rows().Selection()[0]))-1]
		}
	})
	return row, err
}

// actOn does with the rows that refer to keys that are gone what the foreign key says.
func (f *Enforcer) actOn(ctx context.Context, set *keySet) error {
	k, from, _ := f.foreignKey(set.of)
	if k == nil {
		return nil
	}
	if err := f.coverUnlocked(ctx, from); err != nil {
		return err
	}
	if err := f.mayAct(set, k, from); err != nil {
		return err
	}
	err := f.eachChunk(set, from, func(keys []int) error {
		// An update of an expired row could violate a constraint, although nobody sees that row.
		if !set.deletesReferrers() {
			if err := f.deleteExpired(ctx, set, keys, from); err != nil {
				return err
			}
		}
		err := f.overKeys(ctx, set, keys, set.action, true, func(*vector.Batch) {})
		if err != nil || f.session.Txn().Snapshot.FixedTS() == 0 {
			return err
		}
		// What others have committed since the snapshot is not the transaction's to change.
		if keys, err = f.absent(ctx, set, keys, false); len(keys) == 0 || err != nil {
			return err
		}
		for {
			row, err := f.referred(ctx, set, keys)
			if row < 0 || err != nil {
				return err
			}
			// If the snapshot has such a row too, a trigger has suppressed its change. PostgreSQL allows that.
			if seen, err := f.referredInSnapshot(ctx, set, []int{row}); err != nil {
				return err
			} else if seen < 0 {
				return sqlerr.New(sqlerr.SerializationFailure, "could not serialize access due to concurrent update")
			}
			if keys = slices.DeleteFunc(keys, func(key int) bool { return key == row }); len(keys) == 0 {
				return nil
			}
		}
	})
	if err != nil || set.gone != schema.SetDefault {
		return err
	}
	// Rows whose default is the key that is gone have not changed.
	return f.checkReferrers(ctx, set)
}

// Validate checks stored rows against a foreign key.
func (f *Enforcer) Validate(ctx context.Context, v bound.Validation) error {
	k, from, to := f.foreignKey(v.ForeignKey)
	if k == nil {
		return nil
	}
	// A partition has the column names of its parent, and no other partition has any of its keys.
	checked, violates := from, "NOT EXISTS (SELECT FROM "+tableName(to)
	if v.Attached != 0 {
		checked = f.session.View().TableByID(v.Attached)
	}
	if v.Detached != 0 {
		violates = "EXISTS (SELECT FROM " + tableName(f.session.View().TableByID(v.Detached))
	}
	columns, nulls := make([]string, len(k.Columns)), make([]string, len(k.Columns))
	for i, id := range k.Columns {
		columns[i] = "t." + columnName(from, id)
		nulls[i] = columns[i] + " IS NULL"
	}
	var found []vector.Datum
	first := func(text string) error {
		return f.run(ctx, func() Statement { return Statement{Text: text + " LIMIT 1"} }, func(b *vector.Batch) {
			if found = nil; b != nil {
				found = rowOf(b.Cols, int(b.Rows().Selection()[0]))
			}
		})
	}
	text := "SELECT " + strings.Join(columns, ", ") + " FROM " + tableName(checked) + " AS t WHERE "
	if k.Full && len(columns) > 1 && v.Detached == 0 {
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
	text += "NOT (" + strings.Join(nulls, " OR ") + ") AND " + violates + " AS o WHERE " + strings.Join(same, " AND ") + ")"
	if err := first(text); err != nil || found == nil {
		return err
	}
	return f.notPresent(from, to, k, found)
}

func (f *Enforcer) notPresent(from, to *schema.Table, k *schema.ForeignKey, key []vector.Datum) error {
	e := sqlerr.New(sqlerr.ForeignKeyViolation, "insert or update on table \"%s\" violates foreign key constraint \"%s\"", from.Name, k.Name)
	return f.violation(e, from, k, from, k.Columns, key, "is not present in table \""+to.Name+"\"")
}

// violation adds to an error which key it is about, columns of t, as ri_ReportViolation does: without the values for
// those who may not read them.
func (f *Enforcer) violation(e *sqlerr.Error, from *schema.Table, k *schema.ForeignKey, t *schema.Table, columns []schema.ColumnID, key []vector.Datum, what string) error {
	e.Schema, e.Table, e.Constraint = from.Namespace, from.Name, k.Name
	values := f.session.ValueFormat()
	if !f.session.MayRead(t, columns) {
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
