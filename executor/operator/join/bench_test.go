package join_test

import (
	"encoding/binary"
	"fmt"
	"math/bits"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/base/op/optest"
	"github.com/dejaq/fasti/executor/operator/join"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
)

// BenchmarkJoin measures a fact table joined with a dimension of unique keys, one
// of whose columns is read, and beside it a loop that looks up the same keys in the
// same vectors and copies the same column together. The dictionary's loop has its
// codes translated once; the others find the key in its slot, the large one with all
// slots loaded before any is looked at.
func BenchmarkJoin(b *testing.B) {
	r := rand.New(rand.NewPCG(1, 1))
	for _, c := range []struct {
		name string
		key  types.ID
		dims int
		fact int
		dict bool
	}{
		{"dictionary/3.4k", types.Text, 3400, 1 << 20, true},
		{"int8/3.4k", types.Int8, 3400, 1 << 20, false},
		{"text/3.4k", types.Text, 3400, 1 << 20, false},
		{"int8/1M", types.Int8, 1 << 20, 1 << 20, false},
	} {
		b.Run(c.name, func(b *testing.B) {
			ts := optest.Types(c.key, types.Int8)
			key := func(i int) vector.Datum {
				if c.key == types.Text {
					return vector.StringDatum(fmt.Sprintf("%04d", i))
				}
				return vector.IntDatum(int64(i) * 7919)
			}
			dims := make([]optest.Row, c.dims)
			for i := range dims {
				dims[i] = optest.Row{key(i), vector.IntDatum(int64(i) * 3)}
			}
			used := 350 // keys of the facts
			if c.dims > 1<<16 {
				used = c.dims
			}
			var left []*vector.Batch
			codes := make([][]uint32, 0)
			dictionary := &vector.Dictionary{ID: 1 << 60, Values: optest.Cut(ts[:1], column(dims, 0)[:min(c.dims, vector.MaxRows)])[0].Cols[0]}
			for range c.fact / vector.MaxRows {
				rows := make([]optest.Row, vector.MaxRows)
				code := make([]uint32, len(rows))
				for i := range rows {
					k := r.IntN(used)
					code[i] = uint32(k)
					rows[i] = optest.Row{key(k), vector.IntDatum(int64(i))}
				}
				batch := optest.Cut(ts, rows)[0]
				if c.dict {
					batch.Cols[0] = &vector.Vector{Kind: vector.Bytes, Form: vector.Dict, Dict: dictionary, Codes: code, Len: len(rows)}
				}
				left, codes = append(left, batch), append(codes, code)
			}
			right := optest.Cut(ts, dims)
			fields := []physical.Field{{Name: "key", Type: ts[0]}, {Name: "value", Type: ts[1]}}
			on := []expr.Expr{expr.Column{Index: 0, T: ts[0]}}
			n := &physical.Join{Left: &physical.Values{Out: fields}, Right: &physical.Values{Out: fields}, LeftKeys: on, RightKeys: on}
			q := optest.Context(b, op.Options{})

			build, err := join.NewBuild(&optest.Batches{All: right}, n)
			require.NoError(b, err)
			defer build.Close()
			sum, want := int64(0), int64(0)
			probe := func() {
				j, err := join.New(&optest.Batches{All: left}, build, false, n)
				require.NoError(b, err)
				sum = run(b, q, j, 3)
			}
			var bare func()
			switch {
			case c.dict:
				bare = func() { want = translated(codes, dims) }
			case c.key == types.Text:
				t := newSlots(asWords(dims))
				bare = func() { want = t.joinText(left) }
			default:
				t := newSlots(dims)
				bare = func() { want = t.join(left) }
			}
			optest.Beside(b, c.fact, probe, bare)
			require.Equal(b, want, sum)
		})
	}
}

// BenchmarkBuild measures how the right side of a join is read, of unique keys and of
// ten rows a key, and beside it how a table of known size is filled.
func BenchmarkBuild(b *testing.B) {
	r := rand.New(rand.NewPCG(1, 1))
	const n = 1 << 20
	for _, each := range []int{1, 10} {
		b.Run(fmt.Sprintf("1M/%d a key", each), func(b *testing.B) {
			ts := optest.Types(types.Int8, types.Int8)
			rows := make([]optest.Row, n)
			for i := range rows {
				rows[i] = optest.Row{vector.IntDatum(int64(i/each) * 7919), vector.IntDatum(int64(i))}
			}
			r.Shuffle(n, func(i, j int) { rows[i], rows[j] = rows[j], rows[i] })
			right := optest.Cut(ts, rows)
			fields := []physical.Field{{Name: "key", Type: ts[0]}, {Name: "value", Type: ts[1]}}
			on := []expr.Expr{expr.Column{Index: 0, T: ts[0]}}
			node := &physical.Join{Left: &physical.Values{Out: fields}, Right: &physical.Values{Out: fields}, LeftKeys: on, RightKeys: on}
			q := optest.Context(b, op.Options{})
			optest.Beside(b, n, func() {
				build, err := join.NewBuild(&optest.Batches{All: right}, node)
				require.NoError(b, err)
				require.NoError(b, build.Open(q))
				require.NoError(b, build.Read(q))
				require.NoError(b, build.Close())
			}, func() { fill(right) })
		})
	}
}

// fill makes a table with the key beside its last row and lists of the others, and
// copies the rows.
func fill(right []*vector.Batch) (keys, values []int64, next []uint32) {
	n := len(right) * vector.MaxRows
	t := &slots{slots: make([]slot, 2*n), mask: uint64(2*n - 1)}
	keys, values, next = make([]int64, 0, n), make([]int64, 0, n), make([]uint32, n)
	for _, b := range right {
		for i, k := range b.Cols[0].I64 {
			p := hashOf(k) & t.mask
			for t.slots[p].row != 0 && t.slots[p].key != k {
				p = (p + 1) & t.mask
			}
			next[len(keys)+i] = t.slots[p].row
			t.slots[p] = slot{k, uint32(len(keys)+i) + 1}
		}
		keys, values = append(keys, b.Cols[0].I64...), append(values, b.Cols[1].I64...)
	}
	return keys, values, next
}

func column(rows []optest.Row, i int) []optest.Row {
	out := make([]optest.Row, len(rows))
	for k, r := range rows {
		out[k] = r[i : i+1]
	}
	return out
}

// run reads all of o and returns the sum of the first values of a column in its
// batches.
func run(b *testing.B, q *op.Context, o op.Operator, column int) (sum int64) {
	require.NoError(b, o.Open(q))
	for {
		out, err := o.Next()
		if err != nil {
			b.Fatal(err)
		}
		if out == nil {
			break
		}
		sum += out.Cols[column].I64[0]
	}
	require.NoError(b, o.Close())
	return sum
}

// translated joins codes with rows by a table from code to row.
func translated(codes [][]uint32, dims []optest.Row) (sum int64) {
	values, table := make([]int64, len(dims)), make([]uint32, min(len(dims), vector.MaxRows))
	for i := range dims {
		values[i] = dims[i][1].I
	}
	for i := range table {
		table[i] = uint32(i) + 1
	}
	rows, out := make([]uint32, vector.MaxRows), make([]int64, vector.MaxRows)
	for _, batch := range codes {
		n := 0
		for _, c := range batch {
			x := table[c]
			rows[n] = x - 1
			if x != 0 {
				n++
			}
		}
		for i, x := range rows[:n] {
			out[i] = values[x]
		}
		sum += out[0]
	}
	return sum
}

// slots is a hash table with the key beside the row.
type slots struct {
	slots  []slot
	mask   uint64
	values []int64
	first  []slot
	large  bool
}

type slot struct {
	key int64
	row uint32
}

func hashOf(k int64) uint64 {
	hi, lo := bits.Mul64(uint64(k)^0x9E3779B97F4A7C15, 0xD6E8FEB86659FD93)
	return hi ^ lo
}

func newSlots(dims []optest.Row) *slots {
	n := 1
	for n < 2*len(dims) {
		n *= 2
	}
	t := &slots{slots: make([]slot, n), mask: uint64(n - 1), first: make([]slot, vector.MaxRows), large: len(dims) > 1<<16}
	for i, d := range dims {
		p := hashOf(d[0].I) & t.mask
		for t.slots[p].row != 0 {
			p = (p + 1) & t.mask
		}
		t.slots[p] = slot{d[0].I, uint32(i) + 1}
		t.values = append(t.values, d[1].I)
	}
	return t
}

// asWords makes integers of keys of 4 bytes.
func asWords(dims []optest.Row) []optest.Row {
	out := make([]optest.Row, len(dims))
	for i, d := range dims {
		out[i] = optest.Row{vector.IntDatum(int64(binary.LittleEndian.Uint32([]byte(d[0].S)))), d[1]}
	}
	return out
}

// joinText joins by texts of 4 bytes.
func (t *slots) joinText(left []*vector.Batch) (sum int64) {
	rows, out := make([]uint32, vector.MaxRows), make([]int64, vector.MaxRows)
	for _, b := range left {
		n, arena := 0, b.Cols[0].Arena
		for _, at := range b.Cols[0].Spans {
			k := int64(binary.LittleEndian.Uint32(arena[at.Off:]))
			for p := hashOf(k); ; p++ {
				s := &t.slots[p&t.mask]
				if s.row == 0 {
					break
				}
				if s.key == k {
					rows[n] = s.row - 1
					n++
					break
				}
			}
		}
		for i, x := range rows[:n] {
			out[i] = t.values[x]
		}
		sum += out[0]
	}
	return sum
}

func (t *slots) join(left []*vector.Batch) (sum int64) {
	rows, out := make([]uint32, vector.MaxRows), make([]int64, vector.MaxRows)
	for _, b := range left {
		keys := b.Cols[0].I64
		n := 0
		if t.large {
			for i, k := range keys {
				t.first[i] = t.slots[hashOf(k)&t.mask]
			}
			for i, k := range keys {
				s := t.first[i]
				for p := hashOf(k); s.row != 0 && s.key != k; {
					p++
					s = t.slots[p&t.mask]
				}
				if s.row != 0 {
					rows[n] = s.row - 1
					n++
				}
			}
		} else {
			for _, k := range keys {
				for p := hashOf(k); ; p++ {
					s := &t.slots[p&t.mask]
					if s.row == 0 {
						break
					}
					if s.key == k {
						rows[n] = s.row - 1
						n++
						break
					}
				}
			}
		}
		for i, x := range rows[:n] {
			out[i] = t.values[x]
		}
		sum += out[0]
	}
	return sum
}

// BenchmarkMerge measures a merge join of two ordered inputs of a million rows, and
// beside it the hash join of the same, which builds one of them.
func BenchmarkMerge(b *testing.B) {
	const n = 1 << 20
	ts := optest.Types(types.Int8, types.Int8)
	rows := make([]optest.Row, n)
	for i := range rows {
		rows[i] = optest.Row{vector.IntDatum(int64(i) * 7919), vector.IntDatum(int64(i))}
	}
	batches := optest.Cut(ts, rows)
	fields := []physical.Field{{Name: "key", Type: ts[0]}, {Name: "value", Type: ts[1]}}
	on := []expr.Expr{expr.Column{Index: 0, T: ts[0]}}
	node := &physical.Join{Left: &physical.Values{Out: fields}, Right: &physical.Values{Out: fields}, LeftKeys: on, RightKeys: on}
	q := optest.Context(b, op.Options{})
	side := func() op.Operator { return &optest.Batches{All: batches} }
	optest.Beside(b, n, func() {
		run(b, q, newMerge(b, side(), side(), node, physical.MergeAscending), 3)
	}, func() {
		run(b, q, newJoin(b, side(), side(), node), 3)
	})
}
