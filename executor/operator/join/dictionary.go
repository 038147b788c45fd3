package join

import (
	"slices"
	"sync"

	"github.com/dejaq/fasti/executor/base/hash"
	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/kv/column/encoding"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
)

// minCodedRows is the number of result rows below which dictionaries are not worth making.
const minCodedRows = 4 * vector.MaxRows

// codedColumns are the columns of a Build, with dictionaries for those of text.
//
// A join with a small table repeats each of its texts in many rows. With a dictionary, the operators
// above evaluate conditions and hash keys once for each text, and otherwise handle only numbers.
type codedColumns struct {
	once    sync.Once
	columns []*vector.Vector
}

// rightColumns returns the columns from which the next n rows of the result take their right side. It
// changes to dictionaries once the result has become larger than the right side, which then pays for them.
func (j *Join) rightColumns(n int) []*vector.Vector {
	b := j.build
	if j.paired += n; j.paired < max(minCodedRows, b.rows.Len()) {
		return b.rows.Columns()
	}
	b.coded.once.Do(func() {
		b.coded.columns = slices.Clone(b.rows.Columns())
		for i, f := range b.node.Right.Fields() {
			if v := b.coded.columns[i]; f.Type.IsString() && v.Form == vector.Flat {
				b.coded.columns[i] = withDictionary(j.q, b.account, v)
			}
		}
	})
	return b.coded.columns
}

// withDictionary returns a flat column of text in the form Dict. It returns v itself if memory is short
// or the statement has ended.
func withDictionary(q *op.Context, account *op.Account, v *vector.Vector) *vector.Vector {
	// The hash table and the dictionary may each hold every text again.
	reserved := 3 * (v.Memory() + 16*int64(v.Len))
	if !account.Grow(reserved) {
		return v
	}
	defer account.Shrink(reserved)

	// Texts are compared as bytes, because values of char(n) that are equal may still differ in their padding.
	table := hash.New([]types.Type{types.Of(types.Bytea)})
	table.Watch(q.Check)
	codes := make([]uint32, v.Len)
	var (
		slice vector.Scratch
		buf   []uint16
	)
	for from := 0; from < v.Len; from += vector.MaxRows {
		part := []*vector.Vector{slice.Slice(v, from, min(from+vector.MaxRows, v.Len))}
		all := vector.Rows{N: part[0].Len}
		valued := notNull(part, all, &buf)
		if len(valued) == 0 {
			continue
		}
		if table.Map(codes[from:], part, vector.Rows{N: all.N, Sel: valued}) != nil {
			return v
		}
		setOthers(codes[from:], all.Selection(), valued, 0)
	}
	values := table.Keys()[0]
	values.Nulls = nil // the table was given no NULL, but copies the bitmap
	if table.Len() == 0 || !account.Grow(values.Memory()+4*int64(v.Len)) {
		return v
	}
	dictionary := &vector.Dictionary{ID: encoding.NewDictionaryID(), Values: values}
	return &vector.Vector{Kind: v.Kind, Form: vector.Dict, Len: v.Len, Dict: dictionary, Codes: codes, Nulls: v.Nulls}
}
