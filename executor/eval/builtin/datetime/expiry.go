package datetime

import (
	"github.com/dejaq/fasti/executor/eval/kernel"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
)

// kernelUnexpired computes function.Unexpired and UnexpiredInZone. Only the first argument varies.
func kernelUnexpired(e *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
	deadlines, ttl := args[0], schema.Deadline{Unit: args[1].Int(0)}
	if len(args) > 2 {
		ttl.Zone = string(args[2].Bytes(0))
	}
	reached, expires := e.Q.ExpiredUpTo(ttl)
	clear(out.Bits)
	for i := range rows.N {
		kernel.SetBit(out, i, !expires || deadlines.IsNull(i) || deadlines.Int(i) > reached)
	}
	return nil
}
