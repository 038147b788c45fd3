package udf

import (
	"fmt"
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"
)

// A loop over the elements of an array allocates in proportion to their number. If each step copied
// the array, four times the elements would allocate about sixteen times the bytes.
func TestArrayLoopsDoNotCopy(t *testing.T) {
	for name, c := range map[string]struct{ declare, step, check string }{
		"fill from the previous":   {`a float8[] := '{1}'`, `a[i + 1] := a[i] + 1`, `a[n + 1] = n + 1`},
		"append from the previous": {`a int8[] := '{1}'`, `a := a || (a[cardinality(a)] + 1)`, `a[n + 1] = n + 1`},
		"overwrite":                {`a int8[] := array_fill(NULL::int8, ARRAY[n])`, `a[i] := coalesce(a[i - 1], 0) + 1`, `a[n] = n`},
		"grow text":                {`a text[] := '{abc}'`, `a[array_upper(a, 1) + 1] := a[i]`, `a[n + 1] = 'abc'`},
		"read text": {
			`a text[] := array_fill(repeat('x', 40), ARRAY[n]); s int := 0`,
			`IF a IS NOT NULL AND i <= array_length(a, 1) THEN s := s + length(a[i]); END IF`, `s = 40 * n`,
		},
	} {
		t.Run(name, func(t *testing.T) {
			allocated := func(n int) uint64 {
				var before, after runtime.MemStats
				runtime.ReadMemStats(&before)
				s, err := runBlock(t, fmt.Sprintf(`DECLARE n int := %d; %s; BEGIN FOR i IN 1..n LOOP %s; END LOOP; RAISE NOTICE '%%', %s; END`,
					n, c.declare, c.step, c.check), false)
				runtime.ReadMemStats(&after)
				require.NoError(t, err)
				require.Equal(t, []string{"t"}, s.notices)
				return after.TotalAlloc - before.TotalAlloc
			}
			allocated(1) // the first block also builds the tables of functions
			require.Less(t, allocated(8000), 6*allocated(2000))
		})
	}
}

// Changes in place give the same array as one that is built whole, and do not reach earlier copies.
func TestArrayChangesInPlace(t *testing.T) {
	for _, body := range []string{
		`DECLARE a int[] := array_fill(7, ARRAY[50], ARRAY[-2]); b int[]; BEGIN
			a[-2] := NULL; b := a; a[-2] := 7;
			ASSERT a = array_fill(7, ARRAY[50], ARRAY[-2]) AND b[-2] IS NULL AND a[-2] = 7;
			ASSERT a[-3] IS NULL AND a[48] IS NULL AND a[1][1] IS NULL AND array_lower(a, 1) = -2;
			a[-4] := 1; a[49] := 2;
			ASSERT a[-4] = 1 AND a[-3] IS NULL AND a[49] = 2 AND cardinality(a) = 54;
			ASSERT CASE WHEN a[0] = 7 THEN true ELSE a[1 / (a[0] - 7)] = 0 END;
		END`,
		`DECLARE a text[] := array_fill('abc'::text, ARRAY[50]); BEGIN
			a[1] := 'longer'; a[2] := ''; a[3] := NULL; a[50] := a[1]; a[4] := 'xyz';
			ASSERT a = ARRAY['longer', '', NULL, 'xyz'] || array_fill('abc'::text, ARRAY[45]) || 'longer'::text;
		END`,
		`DECLARE a int[] := array_fill(1, ARRAY[10, 10]); BEGIN
			a[2][3] := 5;
			ASSERT a[2][3] = (string_to_array('4,5', ',')::int[])[cardinality(ARRAY[1, 2])];
			ASSERT a[2][3] = 5 AND a[2] IS NULL AND array_ndims(a) = 2 AND cardinality(a) = 100;
		END`,
	} {
		_, err := runBlock(t, body, false)
		require.NoError(t, err, body)
	}
}
