package datetime

import (
	"github.com/dejaq/fasti/executor/eval/kernel"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
)

// kernelUnexpired computes function.Unexpired. Its second argument is a constant.
func kernelUnexpired(e *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
	deadlines := args[0]
	reached, expires := e.Q.ExpiredUpTo(schema.Deadline{Unit: args[1].Int(0)})
	clear(out.Bits)
	for i := range rows.N {
		kernel.SetBit(out, i, !expires || deadlines.IsNull(i) || deadlines.Int(i) > reached)
	}
	return nil
}
