package catalog

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
)

// A view finds a table by what it needs and by the words of its SQL, for as long as the table has them.
func TestTableRefs(t *testing.T) {
	v := withTable(t, withTable(t, &View{}, 0, types.Of(types.Int4)), 1, types.Of(types.Int4))
	needed, plain := schema.ObjectID(FirstTableID), v.Table(Public, "t1")
	user := plain.Clone()
	user.Columns[0].Default, user.Columns[0].Depends = `length('public."T0"'::regclass::text)`, []schema.Dependency{{ID: needed}}
	with, err := v.With(&schema.Change{Tables: []*schema.Table{user}})
	require.NoError(t, err)
	want := []*schema.Table{with.Table(Public, "t1")}
	require.Equal(t, want, with.TablesNeeding(needed, needed))
	require.Equal(t, want, with.TablesMentioning("t0", "regclass"))
	require.Empty(t, with.TablesMentioning("t1"))
	require.Empty(t, with.In(schema.Template1Database).TablesNeeding(needed))

	without, err := with.With(&schema.Change{Tables: []*schema.Table{plain}})
	require.NoError(t, err)
	require.Equal(t, v.refs.length, without.refs.length)
	require.Empty(t, without.TablesNeeding(needed))
}

// A view finds an object by what it needs and by the words of its SQL, but only in the object's database.
func TestObjectRefs(t *testing.T) {
	v, table := withTopic(t, withTopic(t, &View{}, 0), 1), schema.ObjectID(FirstTableID)
	sequence, function := v.Object(schema.SequenceObject, Public, "t0_seq"), v.Functions(Public, "t0")[0].Clone()
	require.Equal(t, []*schema.Object{sequence}, v.OwnedSequences(table))
	other := v.In(schema.Template1Database)
	require.Empty(t, other.OwnedSequences(table))
	require.Empty(t, other.Functions(Public, "t0"))
	require.False(t, other.HasObjects(schema.FunctionObject))

	function.Function.Standard, function.Function.Body = true, "RETURN NULL::t0"
	v, err := v.With(&schema.Change{Objects: []*schema.Object{function}, Drop: []schema.ObjectID{sequence.ID}})
	require.NoError(t, err)
	require.Empty(t, v.OwnedSequences(table))
	require.Equal(t, v.Functions(Public, "t0"), v.ObjectsMentioning(schema.FunctionObject, "t0"))

	// The function follows a change of its result type, although its own descriptor stays.
	v = withTable(t, v, 0, types.Of(types.Int8))
	require.Same(t, v.TypeDef(Public, "t0"), v.ObjectsNeeding(schema.FunctionObject, table)[0].Function.Result.Def)
}
