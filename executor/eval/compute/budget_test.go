package compute

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/eval/kernel"
	"github.com/dejaq/fasti/kv/base/invariants"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// counter is a sequence that counts how many values it gave.
type counter struct {
	op.Sequences
	given int
}

func (c *counter) Next(_ context.Context, _ uint32, n int, give func(i int, v int64)) error {
	for i := range n {
		c.given++
		give(i, int64(c.given))
	}
	return nil
}

// smallContext is a statement that may use limit bytes, with a budget of 64 kB per batch.
func smallContext(t testing.TB, limit int64) *op.Context {
	q := op.NewContext(context.Background(), op.Options{MemoryLimit: limit})
	require.Equal(t, 64<<10, q.TextBudget)
	return q
}

// repeatA is repeat('x', a), and over text the function id of it.
func repeatA(id function.ID) expr.Expr {
	text := types.Of(types.Text)
	e := expr.Expr(expr.Call{Func: "repeat(text,int4)", T: text, Args: []expr.Expr{
		expr.Const{Value: vector.StringDatum("x"), T: text}, expr.Column{Index: 0, T: types.Of(types.Int4)},
	}})
	if id != "" {
		e = expr.Call{Func: id, T: types.Of(function.ByID(id).Result), Args: []expr.Expr{e}}
	}
	return e
}

func lengths(n ...int32) *vector.Batch {
	return &vector.Batch{Len: len(n), Cols: []*vector.Vector{{Kind: vector.Int32, Len: len(n), I32: n}}}
}

// A batch whose texts pass the budget comes in parts that together are its rows, once
// each and in order, with and without a selection: of one row in the worst case.
func TestNextCutsByText(t *testing.T) {
	for _, sel := range []bool{false, true} {
		for _, size := range []int32{0, 10, 1000, 20_000, 60_000, 100_000} {
			q := smallContext(t, 4<<20)
			p, err := Compile([]expr.Expr{repeatA("upper(text)")}, []types.Type{types.Of(types.Int4)})
			require.NoError(t, err)
			all := make([]int32, 300)
			b := lengths(all...)
			var want []int
			for i := range all {
				all[i] = size + int32(i%7)
				if sel && i%3 != 0 {
					continue
				}
				if want = append(want, i); sel {
					b.Sel = append(b.Sel, uint16(i))
				}
			}
			for round := range 2 { // the second knows how many fit
				var got []int
				p.Feed(b)
				parts := 0
				for {
					part, cols, err := p.Next(q)
					require.NoError(t, err)
					if part == nil {
						break
					}
					parts++
					made := 0
					for _, r := range part.Rows().Selection() {
						got = append(got, int(r))
						require.Equal(t, strings.Repeat("X", int(all[r])), string(cols[0].Bytes(int(r))))
						made += int(all[r])
					}
					if part.Count() > 1 {
						require.LessOrEqual(t, made, q.TextBudget)
					}
				}
				require.Equal(t, want, got, "size %d, round %d", size, round)
				if size >= 60_000 {
					require.Equal(t, len(want), parts)
				}
				if size <= 10 {
					require.Equal(t, 1, parts)
				}
			}
			require.Less(t, q.Memory.Peak(), int64(1<<20))
			q.Close()
			require.Zero(t, q.Memory.Used())
		}
	}
}

// A filter over long texts gives what it gives over short ones: the rows for which the
// condition holds.
func TestFilterCutsByText(t *testing.T) {
	q := smallContext(t, 4<<20)
	defer q.Close()
	cond := expr.Call{Func: ">(int4,int4)", T: expr.Bool, Args: []expr.Expr{
		repeatA("length(text)"), expr.Const{Value: vector.IntDatum(20_005), T: types.Of(types.Int4)},
	}}
	p, err := CompileFilter([]expr.Expr{cond}, []types.Type{types.Of(types.Int4)})
	require.NoError(t, err)
	all := make([]int32, 100)
	var want []uint16
	for i := range all {
		if all[i] = 20_000 + int32(i%10); i%10 > 5 {
			want = append(want, uint16(i))
		}
	}
	got, err := p.Filter(q, lengths(all...), nil)
	require.NoError(t, err)
	require.Equal(t, want, got)
}

// A program with nextval is run once per batch, however much text it makes: the
// sequence gives as many values as there are rows, and the text is charged instead.
func TestEffectsHappenOnce(t *testing.T) {
	seq := &counter{}
	q := smallContext(t, 4<<20)
	defer q.Close()
	q.Session.Sequences = seq
	next := expr.Call{Func: "fasti_nextval(oid)", T: types.Of(types.Int8), Args: []expr.Expr{expr.Const{Value: vector.IntDatum(1), T: types.Of(types.OID)}}}
	p, err := Compile([]expr.Expr{next, repeatA("")}, []types.Type{types.Of(types.Int4)})
	require.NoError(t, err)
	all := make([]int32, 40)
	for i := range all {
		all[i] = 10_000
	}
	for round := 1; round <= 3; round++ {
		p.Feed(lengths(all...))
		part, cols, err := p.Next(q)
		require.NoError(t, err)
		require.Equal(t, 40, part.Count())
		require.Equal(t, 40*round, seq.given)
		require.Equal(t, int64(40*round), cols[0].I64[39])
		require.Greater(t, q.Text.Used(), int64(kernel.MaxUncharged), "what passes the budget is charged")
		part, _, err = p.Next(q)
		require.NoError(t, err)
		require.Nil(t, part)
	}
}

// One value above what the statement has left is 53200, one above PostgreSQL's limit
// 54000, and neither leaves memory in the account.
func TestLongValueIsCharged(t *testing.T) {
	for _, c := range []struct {
		n    int32
		code string
	}{{1 << 20, ""}, {8 << 20, sqlerr.OutOfMemory}, {1 << 30, sqlerr.ProgramLimitExceeded}} {
		q := smallContext(t, 4<<20)
		p, err := Compile([]expr.Expr{repeatA("")}, []types.Type{types.Of(types.Int4)})
		require.NoError(t, err)
		p.Feed(lengths(3, c.n, 4))
		rows := 0
		for {
			part, _, e := p.Next(q)
			if err = e; part == nil || e != nil {
				break
			}
			rows += part.Count()
		}
		require.Equal(t, c.code, map[bool]string{true: "", false: sqlerr.Code(err)}[err == nil], "%d bytes: %v", c.n, err)
		if c.code == "" {
			require.Equal(t, 3, rows)
			require.GreaterOrEqual(t, q.Memory.Peak(), int64(c.n))
		}
		q.Close()
		require.Zero(t, q.Memory.Used())
	}
}

// A program gives the memory of one long value back with a later batch.
func TestLongValueIsNotKept(t *testing.T) {
	q := smallContext(t, 4<<20)
	defer q.Close()
	p, err := Compile([]expr.Expr{repeatA("")}, []types.Type{types.Of(types.Int4)})
	require.NoError(t, err)
	for i, n := range []int32{2 << 20, 10, 10} {
		p.Feed(lengths(n))
		_, _, err := p.Next(q)
		require.NoError(t, err)
		require.Equal(t, i == 0, q.Text.Used() > 0, "batch %d keeps %d bytes", i, q.Text.Used())
	}
}

// Arenas that a program keeps from batch to batch are charged, even within the budget.
func TestKeptTextIsCharged(t *testing.T) {
	q := testContext(t)
	p, err := Compile([]expr.Expr{repeatA("")}, types1(types.Int4))
	require.NoError(t, err)
	p.Feed(lengths(1<<20, 10))
	part, _, err := p.Next(q)
	require.NoError(t, err)
	require.Equal(t, 2, part.Count())
	require.GreaterOrEqual(t, q.Text.Used(), int64(1<<20))
	q.Close()
	require.Zero(t, q.Memory.Used())
}

// Apart is false for what repeats text: a column twice, a part of another text, a branch of
// CASE, and values that a dictionary gave; true for columns and what kernels append.
func TestApart(t *testing.T) {
	q := smallContext(t, 4<<20)
	defer q.Close()
	b := workloadBatch(t, 50, 0)
	for _, c := range []struct {
		exprs []string
		apart bool
	}{
		{[]string{"s", "a"}, true},
		{[]string{"s", "upper(s)", "(s || 'x'::text)", "'x'::text"}, true},
		{[]string{"s", "s"}, false},
		{[]string{"substring(s, '2'::int4)"}, false},
	} {
		p := compileWorkload(t, c.exprs)
		_, err := p.Run(q, b)
		require.NoError(t, err)
		require.Equal(t, c.apart, p.Apart(), c.exprs)
	}

	p, err := Compile([]expr.Expr{expr.Call{Func: "upper(text)", T: types.Of(types.Text), Args: []expr.Expr{expr.Column{T: types.Of(types.Text)}}}}, types1(types.Text))
	require.NoError(t, err)
	values := vector.NewBuilder(vector.Bytes)
	for i := range 3 {
		require.NoError(t, values.AppendDatums([]vector.Datum{vector.StringDatum(fmt.Sprint("value ", i))}))
	}
	dict := &vector.Dictionary{ID: 1, Values: values.Columns()[0]}
	in := &vector.Vector{Kind: vector.Bytes, Form: vector.Dict, Len: 5, Codes: []uint32{0, 1, 2, 1, 1}, Dict: dict}
	_, err = p.Run(q, &vector.Batch{Len: 5, Cols: []*vector.Vector{in}})
	require.NoError(t, err)
	require.False(t, p.Apart(), "values of a dictionary")
	_, err = p.Run(q, &vector.Batch{Len: 3, Cols: []*vector.Vector{dict.Values}})
	require.NoError(t, err)
	require.True(t, p.Apart(), "flat values")
}

func types1(id types.ID) []types.Type { return []types.Type{types.Of(id)} }

// Texts within the budget cost no allocation and no account.
func TestBudgetAllocatesNothing(t *testing.T) {
	if invariants.Enabled {
		t.Skip("test builds allocate in their checks")
	}
	q := testContext(t)
	defer q.Close()
	b := workloadBatch(t, 4096, 10)
	p := compileWorkload(t, []string{"upper(s)", "(s || s)", "substring(s, '2'::int4)"})
	require.Zero(t, testing.AllocsPerRun(20, func() {
		p.Feed(b)
		for {
			part, _, err := p.Next(q)
			require.NoError(t, err)
			if part == nil {
				break
			}
		}
	}))
	require.Zero(t, q.Memory.Used())
}
