package system

import (
	"math"
	"math/big"
	"math/rand/v2"
	"strconv"

	"github.com/dejaq/fasti/executor/eval/kernel"
	"github.com/dejaq/fasti/kv/column/decimal"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value"
)

// randomEntries has the random numbers other than random(). They follow setseed, but are not the
// numbers that PostgreSQL draws for the same seed.
func randomEntries() kernel.Table {
	return kernel.Table{
		"random(int4,int4)":       kernel.OfDatums(randomInteger),
		"random(int8,int8)":       kernel.OfDatums(randomInteger),
		"random(numeric,numeric)": kernel.OfDatums(randomNumeric),
		"random_normal(float8,float8)": kernel.OfDatums(func(e *kernel.Env, args []vector.Datum) (vector.Datum, error) {
			return vector.FloatDatum(args[0].F + float64(args[1].F*e.Random().NormFloat64())), nil
		}),
	}
}

func errBounds() error {
	return sqlerr.New(sqlerr.InvalidParameterValue, "lower bound must be less than or equal to upper bound")
}

func randomInteger(e *kernel.Env, args []vector.Datum) (vector.Datum, error) {
	low, high := args[0].I, args[1].I
	switch width := uint64(high - low); {
	case low > high:
		return vector.NullDatum, errBounds()
	case width == math.MaxUint64:
		return vector.IntDatum(int64(e.Random().Uint64())), nil
	default:
		return vector.IntDatum(low + int64(e.Random().Uint64N(width+1))), nil
	}
}

// randomNumeric draws a number with as many decimal places as the bound with the most of them.
func randomNumeric(e *kernel.Env, args []vector.Datum) (vector.Datum, error) {
	var bounds [2]*big.Rat
	scale := 0
	for i, name := range [...]string{"lower", "upper"} {
		d, err := decimal.Decode(args[i].S)
		if err != nil {
			return vector.NullDatum, err
		}
		var isFinite bool
		if bounds[i], isFinite = new(big.Rat).SetString(string(value.AppendNumeric(nil, args[i].S))); !isFinite {
			return vector.NullDatum, sqlerr.New(sqlerr.InvalidParameterValue, "%s bound cannot be NaN or infinity", name)
		}
		scale = max(scale, d.Scale())
	}
	unit := new(big.Rat).SetInt(new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(scale)), nil))
	low, high := bounds[0].Mul(bounds[0], unit).Num(), bounds[1].Mul(bounds[1], unit).Num()
	if low.Cmp(high) > 0 {
		return vector.NullDatum, errBounds()
	}
	drawn := randomUpTo(e.Random(), new(big.Int).Sub(high, low))
	return value.Parse(types.Of(types.Numeric), drawn.Add(drawn, low).String()+"e-"+strconv.Itoa(scale), e.Values)
}

// randomUpTo returns a number from 0 to most. Its 64 spare bits make the bias of the remainder negligible.
func randomUpTo(r *rand.Rand, most *big.Int) *big.Int {
	bits := make([]byte, most.BitLen()/8+9)
	for i := range bits {
		bits[i] = byte(r.Uint64())
	}
	n := new(big.Int).SetBytes(bits)
	return n.Mod(n, new(big.Int).Add(most, big.NewInt(1)))
}
