package numeric

import (
	"github.com/dejaq/fasti/executor/eval/kernel"
	"github.com/dejaq/fasti/kv/column/vector"
)

// xid8ToXid keeps the low 32 bits of a transaction ID.
func xid8ToXid(_ *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
	for _, i := range rows.Selection() {
		out.I32[i] = int32(args[0].Int(int(i)))
	}
	return nil
}
