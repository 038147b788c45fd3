package system

import (
	"github.com/dejaq/fasti/executor/eval/kernel"
	"github.com/dejaq/fasti/kv/column/vector"
)

// shortMax is the longest value behind a header of one byte in a row of
// PostgreSQL; longer ones have four.
const shortMax = 126

// columnSize is the kernel of pg_column_size: the bytes of a value as a row has
// it. Of a type without a fixed size these are Fasti's bytes of it, behind
// PostgreSQL's header; strings are equal in both.
func columnSize(s kernel.Site) kernel.Func {
	if size := s.Args[0].Size(); size >= 0 {
		return func(_ *kernel.Env, out *vector.Vector, _ []*vector.Vector, rows vector.Rows) error {
			kernel.Fill(out.I32, rows.N, int32(size))
			return nil
		}
	}
	return func(_ *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
		x := kernel.SpansOf(args[0])
		for _, i := range rows.Selection() {
			n := int32(len(x.Get(int(i))))
			if n <= shortMax {
				out.I32[i] = n + 1
			} else {
				out.I32[i] = n + 4
			}
		}
		return nil
	}
}
