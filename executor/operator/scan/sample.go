package scan

import (
	"math"
	"math/rand/v2"

	"github.com/cespare/xxhash/v2"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/eval/compute"
	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// shardOffset is where a locator names the shard, behind its group and kind.
const shardOffset = 5

// sample draws the rows of TABLESAMPLE: by a hash of where they lie and a seed, so
// that it does not matter which worker reads them, and in which batch.
type sample struct {
	system bool
	share  float64 // of the rows, 0 to 1
	seed   uint64
}

// newSample evaluates the arguments: 2202H and 2202G as PostgreSQL's.
func newSample(q *op.Context, n *physical.Sample) (*sample, error) {
	p, err := compute.Eval(q, n.Percent)
	switch {
	case err != nil:
		return nil, err
	case p.Null:
		return nil, sqlerr.New(sqlerr.InvalidTablesampleArgument, "TABLESAMPLE parameter cannot be null")
	case !(p.F >= 0 && p.F <= 100):
		return nil, sqlerr.New(sqlerr.InvalidTablesampleArgument, "sample percentage must be between 0 and 100")
	}
	s := &sample{system: n.System, share: p.F / 100}
	if n.Seed == nil {
		s.seed = rand.Uint64()
		return s, nil
	}
	d, err := compute.Eval(q, n.Seed)
	switch {
	case err != nil:
		return nil, err
	case d.Null:
		return nil, sqlerr.New(sqlerr.InvalidTablesampleRepeat, "TABLESAMPLE REPEATABLE parameter cannot be null")
	}
	s.seed = math.Float64bits(d.F + 0) // -0 as 0
	return s, nil
}

// draw appends those of the rows, of the locators in v, that are in the sample.
func (s *sample) draw(v *vector.Vector, rows vector.Rows, sel []uint16) []uint16 {
	for _, i := range rows.Selection() {
		at := v.Bytes(int(i))[shardOffset:]
		if s.system && len(at) > keys.RowOffset-shardOffset {
			at = at[:keys.RowOffset-shardOffset]
		}
		if float64(mix(xxhash.Sum64(at)^mix(s.seed))>>11)/(1<<53) < s.share {
			sel = append(sel, i)
		}
	}
	return sel
}

// mix is the finalizer of MurmurHash3.
func mix(h uint64) uint64 {
	h = (h ^ h>>33) * 0xff51afd7ed558ccd
	h = (h ^ h>>33) * 0xc4ceb9fe1a85ec53
	return h ^ h>>33
}
