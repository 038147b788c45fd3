// Package rollup tests that reading a continuous aggregate always gives the result of its defining
// query. Random statements change a hypertable while servers are killed, and every view is compared
// with its query in the same snapshot.
//
// The seed decides each client's statements. It cannot decide how clients and background refreshes
// interleave, so a failure also prints the last statements of the client that found it.
package rollup

import (
	"flag"
	"testing"

	"github.com/dejaq/fasti/e2e/fastitest"
)

var (
	seedFlag   = flag.Uint64("seed", 1, "the first seed of the random statements")
	lengthFlag = flag.Duration("length", 0, "for how long each test goes on with further seeds")
)

func TestMain(m *testing.M) { fastitest.Main(m) }
