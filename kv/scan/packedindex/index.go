package packedindex

import (
	"slices"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/meta/schema"
)

// CanPack reports whether shards can have lists for an index. A unique index needs its entries because
// commits check them. A segment has no values for expressions, predicates or the terms of an inverted index.
func CanPack(t *schema.Table, x *schema.Index) bool {
	return t.Sliced() && x.State == schema.IndexReady && !x.Unique && !x.Inverted && x.Predicate == "" &&
		!slices.ContainsFunc(x.Keys, func(k schema.IndexKey) bool { return k.Column < 0 })
}

// KeepsEntries reports whether the shards of a table get no new marks. They may have older ones.
//
// The rows of a queue, and rows that expire, are found through their indexes in order to be changed or deleted.
// Lists would slow that down, and would not last. With a gc_ttl, a shard that has lost its list after a
// change could get no new one for that long, and each search would read all its rows.
func KeepsEntries(t *schema.Table) bool {
	_, isQueue := t.Due()
	_, expires := t.TTL()
	return isQueue || expires || t.History > 0
}

// Index is an index as one snapshot shows it at one timestamp.
type Index struct {
	Table *schema.Table
	*schema.Index
	// View must be a snapshot, because marks, lists, entries and segments have to fit together.
	View *mvcc.View
	At   schema.Timestamp
	// Codec is that of Table. If it is nil, one is made when it is needed.
	Codec *mvcc.Codec
}

// place names a shard in its group.
type place struct {
	group schema.GroupID
	shard schema.ShardID
}

// encoder makes entries of columns.
type encoder struct {
	Index
	// ordinals are the columns that an entry is made of: the indexed ones, and then those of the row key or
	// mvcc.RowID. The caller decodes them into columns.
	ordinals []int
	columns  []vector.Vector
}

func newEncoder(x Index) (_ *encoder, err error) {
	if x.Codec == nil {
		if x.Codec, err = mvcc.NewCodec(x.Table); err != nil {
			return nil, err
		}
	}
	e := &encoder{Index: x}
	for _, k := range x.Keys {
		e.ordinals = append(e.ordinals, k.Column)
	}
	for _, id := range x.Codec.KeyIDs() {
		e.ordinals = append(e.ordinals, slices.IndexFunc(x.Table.Columns, func(c schema.Column) bool { return c.ID == id }))
	}
	if x.Codec.RowID() {
		e.ordinals = append(e.ordinals, mvcc.RowID)
	}
	e.columns = make([]vector.Vector, len(e.ordinals))
	return e, nil
}

// encode appends the entry of a row of e.columns to the arena of a batch, and returns its span.
func (e *encoder) encode(dst *batch, row int) span {
	s := e.encodeValues(dst, row)
	dst.arena = e.Codec.AppendKeyRow(dst.arena, e.columns[len(e.Keys):], row)
	s.end = len(dst.arena)
	return s
}

// encodeValues is encode without the row key.
func (e *encoder) encodeValues(dst *batch, row int) span {
	arena, s := dst.arena, span{start: len(dst.arena)}
	for i := range e.Keys {
		k := &e.Keys[i]
		arena = keys.AppendIndexed(arena, e.Table.Columns[k.Column].Type, keys.Order{Desc: k.Desc, NullsFirst: k.NullsFirst}, &e.columns[i], row)
	}
	dst.arena, s.rowKey, s.end = arena, len(arena), len(arena)
	return s
}

// encodeRows replaces the entries of a batch by those of n rows, whose columns decode returns.
func (e *encoder) encodeRows(dst *batch, n int, decode func(ordinal int, out *vector.Vector) error) error {
	if dst.reset(); n == 0 {
		return nil
	}
	for i, ordinal := range e.ordinals {
		if err := decode(ordinal, &e.columns[i]); err != nil {
			return err
		}
	}
	for row := range n {
		dst.spans = append(dst.spans, e.encode(dst, row))
	}
	return nil
}

// encodeMorsel is encodeRows for the rows of a morsel.
func (e *encoder) encodeMorsel(dst *batch, m *mvcc.Morsel) error {
	return e.encodeRows(dst, m.Rows(), func(ordinal int, out *vector.Vector) error { return m.Decode(ordinal, 0, m.Rows(), out) })
}

// fork returns an encoder with columns of its own. A decoded column may point into a cached chunk, so
// another kind of decoder must not reuse its memory.
func (e *encoder) fork() *encoder {
	return &encoder{Index: e.Index, ordinals: e.ordinals, columns: make([]vector.Vector, len(e.ordinals))}
}
