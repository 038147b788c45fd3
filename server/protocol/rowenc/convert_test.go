package rowenc

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/meta/types"
)

// checkConversion: a conversion that changes no text either refuses a value or leaves it as it
// is. e2e/clients compares real conversions with PostgreSQL's.
func checkConversion(t *testing.T, v []byte) {
	same := Conversion(func(dst, src []byte) ([]byte, error) { return append(dst, src...), nil })
	for _, id := range []types.ID{types.Text.Array(), types.Record, types.Record.Array()} {
		if got, err := same.Value(nil, types.Type{ID: id}, Binary, v); err == nil {
			require.Equal(t, v, got)
		}
	}
}

const textArray = "\x00\x00\x00\x01\x00\x00\x00\x01\x00\x00\x00\x19\x00\x00\x00\x02\x00\x00\x00\x01\x00\x00\x00\x01a\xff\xff\xff\xff"

func TestConversionOfDamagedValues(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 5000 {
		v := []byte(textArray)
		v[random.IntN(len(v))] = byte(random.Uint32())
		checkConversion(t, v[:len(v)-random.IntN(len(v))])
	}
}

func FuzzConversion(f *testing.F) {
	f.Add([]byte(textArray))
	f.Fuzz(checkConversion)
}
