package compute

import (
	"math"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/decimal"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/column/vector/vectortest"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// scaledExprs use every kernel for scaled numerics; the last ones have several results in one
// register, one after the other.
var scaledExprs = []string{
	"(m + n)", "(m - n)", "(m * n)", "(m + '1.005'::numeric)", "('7'::numeric - m)", "(m * '-0.10'::numeric)",
	"(m = n)", "(m <> n)", "(m < n)", "(m <= n)", "(m > n)", "(m >= n)", "(m > '10.555'::numeric)", "('3'::numeric >= m)",
	"(-m)", "abs(m)", "sign(m)", "round(m)", "trunc(m)", "ceil(m)", "floor(m)",
	"round(m, 1)", "round(m, 4)", "round(m, '-1'::int4)", "trunc(m, 1)", "trunc(m, 4)", "round(m, i)",
	"m::int2", "m::int4", "m::int8", "m::float8", "m::numeric(5,1)", "m::numeric(19,3)", "i::numeric", "a::numeric",
	"(((m + n)::text || (m - n)::text) || ((m * n)::text || (-m)::text))", "(((m + n) - (m * n)) + ((n - m) * m))",
}

// Goal: numerics in bulk are those that kv/column/decimal computes one by one, with their scales and
// errors. Method: batches of one scale a column, of small and of huge coefficients, as bytes
// and scaled; each row again alone as constants, which only the general kernels take.
func TestScaledKernelsMatchGeneral(t *testing.T) {
	q := testContext(t)
	columns := []string{"m", "n", "i", "a"}
	ts := []types.Type{types.Of(types.Numeric), types.Of(types.Numeric), types.Of(types.Int4), types.Of(types.Int8)}
	r := rand.New(rand.NewPCG(8, 8))
	var programs []*Program
	for _, text := range scaledExprs {
		parser := exprParser{in: text, settings: testSettings(t), columns: columns, types: ts}
		p, err := Compile([]expr.Expr{parser.expr()}, ts)
		require.NoError(t, err)
		programs = append(programs, p)
	}
	bulk, failed := 0, 0
	for range 60 {
		var scales, shifts [2]int
		for c := range scales {
			scales[c], shifts[c] = []int{0, 1, 2, 3, 17, decimal.ShortScale}[r.IntN(6)], []int{0, 1, 30, 45, 50, 55}[r.IntN(6)]
		}
		rows := make([][]vector.Datum, 1+r.IntN(70))
		for i := range rows {
			rows[i] = []vector.Datum{{}, {}, vector.IntDatum(int64(r.IntN(5) - 1)), vector.IntDatum(r.Int64() >> r.IntN(64))}
			for c := range scales {
				coef := int64(r.Uint64()) >> shifts[c]
				if r.IntN(100) == 0 {
					coef = []int64{0, math.MinInt64, math.MaxInt64}[r.IntN(3)] >> shifts[c]
				}
				rows[i][c] = vector.StringDatum(string(decimal.EncodeInt64(nil, coef, scales[c])))
				if r.IntN(9) == 0 {
					rows[i][c] = vector.NullDatum
				}
			}
		}
		flat := vectortest.Batch([]vector.Kind{vector.Bytes, vector.Bytes, vector.Int32, vector.Int64}, rows)
		scaled := vector.Batch{Len: flat.Len, Cols: append([]*vector.Vector(nil), flat.Cols...)}
		for c := range scales {
			scaled.Cols[c] = new(vector.Scratch).Scale(flat.Cols[c], flat.Rows())
			require.NotNil(t, scaled.Cols[c])
		}
		for k, p := range programs {
			name := scaledExprs[k]
			var want [][]vector.Datum
			code := ""
			for _, row := range rows {
				one := vector.Batch{Len: 1}
				for c, d := range row {
					one.Cols = append(one.Cols, vector.ConstOf(flat.Cols[c].Kind, d, 1))
				}
				out, err := p.Run(q, &one)
				if err != nil {
					code = sqlerr.Code(err)
					break
				}
				want = append(want, []vector.Datum{vector.At(out[0], 0)})
			}
			for _, b := range []*vector.Batch{flat, &scaled} {
				out, err := p.Run(q, b)
				if code != "" {
					failed++
					require.Equal(t, code, sqlerr.Code(err), name)
					continue
				}
				require.NoError(t, err, name)
				result := &vector.Batch{Len: b.Len, Cols: out}
				require.NoError(t, vector.Verify(result), name)
				require.Equal(t, vectortest.Text(want), vectortest.Text(vectortest.Rows(result)), "%s of %v", name, scales)
				if out[0].Form == vector.Scaled {
					bulk++
				}
			}
		}
	}
	require.Greater(t, bulk, 500)
	require.Greater(t, failed, 50)
}
