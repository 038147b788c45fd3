package foreignkey

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/dejaq/fasti/kv/column/nested"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/syntax/lex"
)

// action is the statement that carries out the set's action.
func (k *keySet) action(key *schema.ForeignKey, from, _ *schema.Table) string {
	where := " WHERE " + matches(from, key.Columns)
	if k.deletesReferrers() {
		return "DELETE FROM " + tableName(from) + " AS t USING " + k.source() + where
	}
	var sets []string
	for i, id := range k.changedColumns(key) {
		v := map[schema.Action]string{schema.Cascade: fmt.Sprint("k.b", i), schema.SetNull: "NULL", schema.SetDefault: "DEFAULT"}[k.gone]
		sets = append(sets, columnName(from, id)+" = "+v)
	}
	return "UPDATE " + tableName(from) + " AS t SET " + strings.Join(sets, ", ") + " FROM " + k.source() + where
}

func (k *keySet) deletesReferrers() bool { return k.side == deleted && k.gone == schema.Cascade }

// changedColumns returns the columns that the set's action updates.
func (k *keySet) changedColumns(key *schema.ForeignKey) []schema.ColumnID {
	if k.side == deleted && len(key.Sets) > 0 {
		return key.Sets
	}
	return key.Columns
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

// eachChunk calls visit for as many keys at a time as are looked up in t one by one, or for all if reading t costs less.
// Keys that become others come all at once: rows that have got a new one must not be found by it as an old one.
func (f *Enforcer) eachChunk(set *keySet, t *schema.Table, visit func(keys []int) error) error {
	all := make([]int, set.keys.Len())
	for i := range all {
		all[i] = i
	}
	step := physical.MinFedRows
	if rows, ok := f.session.EstimateRows(t); !ok || int64(len(all)) > rows/100 || set.to != nil {
		step = max(1, len(all))
	}
	for keys := range slices.Chunk(all, step) {
		if err := visit(keys); err != nil {
			return err
		}
	}
	return nil
}

// inner runs a statement of the server's own over some keys of a set.
func (f *Enforcer) inner(ctx context.Context, set *keySet, keys []int, text func(k *schema.ForeignKey, from, to *schema.Table) string, each func(*vector.Batch)) error {
	return f.overKeys(ctx, set, keys, text, false, each)
}

// overKeys is inner for a statement that may have to fire triggers.
func (f *Enforcer) overKeys(ctx context.Context, set *keySet, keys []int, text func(k *schema.ForeignKey, from, to *schema.Table) string, firesTriggers bool, each func(*vector.Batch)) error {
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
	return f.run(ctx, func() Statement {
		k, from, to := f.foreignKey(set.of)
		if k == nil {
			return Statement{}
		}
		return Statement{Text: text(k, from, to), Types: given, Params: params, FiresTriggers: firesTriggers}
	}, each)
}

// run is Session.Run. The keys that the statement changes are added to those to enforce, except
// for the keys of attempts that were undone.
func (f *Enforcer) run(ctx context.Context, statement func() Statement, each func(*vector.Batch)) error {
	before := f.now
	defer func() { f.now = append(before, f.now...) }()
	return f.session.Run(ctx, func() Statement {
		f.now = nil
		return statement()
	}, each)
}
