package ddl

import (
	"cmp"
	"slices"
	"strings"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/bind"
	"github.com/dejaq/fasti/planner/partition"
	"github.com/dejaq/fasti/planner/stored"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
	"github.com/dejaq/fasti/sql/syntax/format"
	"github.com/dejaq/fasti/sql/value"
)

// setPartitioning binds the PARTITION BY clause of a new table, which may be nil.
func (b *binder) setPartitioning(t *schema.Table, by *ast.PartitionBy) error {
	if by == nil {
		return nil
	}
	strategy, ok := map[string]schema.Strategy{"range": schema.ByRange, "list": schema.ByList, "hash": schema.ByHash}[by.Strategy]
	switch {
	case !ok:
		return sqlerr.New(sqlerr.InvalidParameterValue, "unrecognized partitioning strategy \"%s\"", by.Strategy)
	case strategy == schema.ByList && len(by.Keys) > 1:
		return sqlerr.New(sqlerr.InvalidObjectDefinition, "cannot use \"list\" partition strategy with more than one column")
	case len(by.Keys) > schema.MaxIndexKeys:
		return sqlerr.New(sqlerr.TooManyColumns, "cannot partition using more than %d columns", schema.MaxIndexKeys)
	}
	t.Partitioning = &schema.Partitioning{Strategy: strategy, Keys: make([]schema.PartitionKey, len(by.Keys))}
	for i, written := range by.Keys {
		if err := b.setPartitionKey(t, &t.Partitioning.Keys[i], written); err != nil {
			return err
		}
	}
	return nil
}

func (b *binder) setPartitionKey(t *schema.Table, key *schema.PartitionKey, written ast.IndexKey) error {
	if ref, ok := written.Expr.(*ast.ColumnRef); ok && len(ref.Parts) == 1 && t.Column(ref.Parts[0]) < 0 {
		return sqlerr.New(sqlerr.UndefinedColumn, "column \"%s\" named in partition key does not exist", ref.Parts[0]).At(written.Pos)
	}
	e, err := b.NewIndexKey(written.Expr, t)
	if err != nil {
		return err
	}
	read, typ := expr.Columns(e), e.Type()
	switch {
	case slices.ContainsFunc(read, func(i int) bool { return t.Columns[i].Generated }):
		return sqlerr.New(sqlerr.InvalidObjectDefinition, "cannot use generated column in partition key").At(written.Pos)
	case !bind.IsImmutable(e):
		return sqlerr.New(sqlerr.InvalidObjectDefinition, "functions in partition key expression must be marked IMMUTABLE")
	case len(read) == 0:
		return sqlerr.New(sqlerr.InvalidObjectDefinition, "cannot use constant expression as partition key")
	case indexable(typ) != nil || typ.ID.IsArray() || typ.Def != nil && typ.ID != types.Enum,
		t.Partitioning.Strategy == schema.ByHash && !partition.Hashable(typ):
		return sqlerr.NotSupported("PARTITION BY %s of type %s", t.Partitioning.Strategy, typ.Plain()).At(written.Pos)
	}
	if err := operatorClass(written.Class, "", typ); err != nil {
		return err
	}
	if c, ok := e.(expr.Column); ok {
		key.Column = t.Columns[c.Index].ID
		return nil
	}
	key.Type = typ.ID
	if _, err := b.Store(stored.OfPartitionKey(t, key), written.Expr); err != nil {
		return err
	}
	// Replacing a function would leave rows in the wrong partitions.
	if len(t.Depends) > 0 || typ.Def != nil {
		return sqlerr.NotSupported("a user-defined function or type in the expression of a partition key").At(written.Pos)
	}
	return nil
}

// checkNotInPartitionKey refuses to drop or alter column i if the partition key of t reads it.
func (b *binder) checkNotInPartitionKey(t *schema.Table, i int, verb string) (err error) {
	for k := 0; t.Partitioning != nil && k < len(t.Partitioning.Keys) && err == nil; k++ {
		key, c := &t.Partitioning.Keys[k], &t.Columns[i]
		isRead := key.Column == c.ID
		if key.Column == 0 {
			isRead, err = b.textsNameColumn(c.ID, stored.OfPartitionKey(t, key))
		}
		if isRead {
			return errDefinition("cannot %s column \"%s\" because it is part of the partition key of relation \"%s\"", verb, c.Name, t.Name)
		}
	}
	return err
}

func errDefinition(format string, args ...any) *sqlerr.Error {
	return sqlerr.New(sqlerr.InvalidTableDefinition, format, args...)
}

// setBound makes t a partition of parent, if the bound overlaps no other partition's.
func (b *binder) setBound(t, parent *schema.Table, written *ast.PartitionBound) error {
	strategy, keyTypes := parent.Partitioning.Strategy, parent.PartitionKeyTypes()
	bound := &schema.PartitionBound{Parent: parent.ID, IsDefault: written.Kind == "DEFAULT", Modulus: uint32(written.Modulus), Remainder: uint32(written.Remainder)}
	switch {
	case bound.IsDefault && strategy == schema.ByHash:
		return errDefinition("a hash-partitioned table may not have a default partition")
	case bound.IsDefault:
	case written.Kind != strategy.String():
		return errDefinition("invalid bound specification for a %s partition", strings.ToLower(strategy.String())).At(written.Pos)
	case strategy == schema.ByHash && bound.Modulus == 0:
		return errDefinition("modulus for hash partition must be an integer value greater than zero")
	case strategy == schema.ByHash && bound.Remainder >= bound.Modulus:
		return errDefinition("remainder for hash partition must be less than modulus")
	case strategy == schema.ByRange && len(written.From) != len(keyTypes):
		return errDefinition("FROM must specify exactly one value per partitioning column")
	case strategy == schema.ByRange && len(written.To) != len(keyTypes):
		return errDefinition("TO must specify exactly one value per partitioning column")
	}
	for i, e := range slices.Concat(written.From, written.To, written.In) {
		key := i % len(keyTypes)
		v, err := b.boundValue(t, e, keyTypes[key], strategy == schema.ByRange)
		if err != nil {
			return err
		}
		if key > 0 && isUnbounded(bound.Values[i-1]) && v != bound.Values[i-1] {
			return sqlerr.New(sqlerr.DatatypeMismatch, "every bound following %[1]s must also be %[1]s", bound.Values[i-1]).At(ast.Start(e))
		}
		if strategy == schema.ByRange || !slices.Contains(bound.Values, v) {
			bound.Values = append(bound.Values, v)
		}
	}
	t.PartitionOf = bound
	_, err := partition.Load(parent, append(b.View().PartitionsOf(parent), t))
	return err
}

func isUnbounded(v string) bool { return v == partition.MinValue || v == partition.MaxValue }

// boundValue computes one value of a bound of t, and returns its stored form.
func (b *binder) boundValue(t *schema.Table, written ast.Expr, typ types.Type, isRange bool) (string, error) {
	pos := ast.Start(written)
	if ref, ok := written.(*ast.ColumnRef); ok {
		if word := strings.ToUpper(strings.Join(ref.Parts, ".")); isRange && isUnbounded(word) {
			return word, nil
		}
		return "", sqlerr.New(sqlerr.FeatureNotSupported, "cannot use column reference in partition bound expression").At(pos)
	}
	e, err := b.DefaultExpr(written, &schema.Table{Columns: []schema.Column{{Name: "partition key", Type: typ}}}, 0)
	if err != nil {
		return "", err
	}
	c, isConst := e.(expr.Const)
	if !isConst {
		callsRoutine := expr.Any(e, func(x expr.Expr) bool {
			call, ok := x.(expr.Call)
			return ok && call.Func.IsRoutine()
		})
		if callsRoutine || expr.VolatilityOf(e) == function.Volatile || b.Options.EvaluateNow == nil {
			return "", sqlerr.NotSupported("a volatile or user-defined function in a partition bound").At(pos)
		}
		if c.Value, err = b.Options.EvaluateNow(e); err != nil {
			return "", err
		}
	}
	switch {
	case c.Value.Null && isRange:
		return "", sqlerr.New(sqlerr.InvalidObjectDefinition, "cannot specify NULL in range bound")
	case c.Value.Null:
		return partition.Null, nil
	}
	text := format.String(value.Text(typ, c.Value, value.Default()))
	if typ.Def != nil { // as stored SQL, the value follows ALTER TYPE … RENAME VALUE
		text += "::" + format.Ident(typ.Def.Namespace) + "." + format.Ident(typ.Def.Name)
		stored.OfPartitionValue(t, &text).AddDepends([]schema.Dependency{{ID: schema.ObjectID(typ.Def.OID)}})
	}
	return text, nil
}

// checkPartitionRules checks what the descriptor of a partitioned table or a partition must obey by itself.
func checkPartitionRules(t *schema.Table) error {
	if t.Partitioning == nil && t.PartitionOf == nil {
		return nil
	}
	_, expires := t.TTL()
	switch {
	case expires || t.Retention != 0:
		return sqlerr.NotSupported("retention or ttl_column of a partition or a partitioned table").WithHint("Drop old partitions instead.")
	case slices.ContainsFunc(t.Triggers, func(g schema.Trigger) bool { return g.ForEachRow && g.OldTable+g.NewTable != "" }):
		return sqlerr.NotSupported("a row trigger with transition tables on a partition or a partitioned table")
	case t.Partitioning == nil:
		return nil
	case t.Sliced() || t.History != 0 || t.MaxSize != 0 || len(t.PartitionBy)+len(optionsOfKinds(t, deadlineOption)) > 0:
		return errOptionsOfPartitioned()
	case t.PartitionOf != nil && len(t.Referrers) > 0:
		// An UPDATE of the root would report a row that moves within t as deleted from it.
		return sqlerr.NotSupported("a foreign key to a partition that is partitioned itself")
	}
	// Each partition checks only its own rows, so equal keys have to meet in one partition.
	covers := func(columns []int) error {
		for _, k := range t.Partitioning.Keys {
			if len(columns) > 0 && (k.Column == 0 || !slices.Contains(columns, t.ColumnByID(k.Column))) {
				return sqlerr.New(sqlerr.FeatureNotSupported, "unique constraint on partitioned table must include all partitioning columns")
			}
		}
		return nil
	}
	err := covers(t.Key)
	for i := range t.Indexes {
		if t.Indexes[i].Unique {
			err = cmp.Or(err, covers(t.Indexes[i].Columns()))
		}
	}
	return err
}

func errOptionsOfPartitioned() error {
	return sqlerr.NotSupported("a time column or another storage option of a partitioned table").WithHint("Set it on the partitions instead.")
}
