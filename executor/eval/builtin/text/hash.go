package text

import (
	"github.com/dejaq/fasti/executor/eval/kernel"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/planner/partition"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value/pghash"
)

func hashText(s []byte) int { return int(int32(pghash.Bytes(s, 0))) }

func hashTextSeeded(_ *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
	x, seeds := kernel.SpansOf(args[0]), kernel.Mask(args[1])
	for _, i := range rows.Selection() {
		out.I64[i] = int64(pghash.Bytes(x.Get(int(i)), uint64(args[1].I64[int(i)&seeds])))
	}
	return nil
}

func hashInt4(_ *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
	for _, i := range rows.Selection() {
		out.I32[i] = int32(pghash.Int(int64(args[0].I32[i]), 0))
	}
	return nil
}

func hashInt8(_ *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
	for _, i := range rows.Selection() {
		out.I32[i] = int32(pghash.Int(args[0].I64[i], 0))
	}
	return nil
}

// satisfiesHashPartition takes a table, a modulus, a remainder and the values of a partition key.
func satisfiesHashPartition(_ *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
	clear(out.Bits)
	for _, i := range rows.Selection() {
		modulus, remainder := vector.At(args[1], int(i)), vector.At(args[2], int(i))
		if modulus.Null || remainder.Null {
			continue
		}
		if remainder.I < 0 || remainder.I >= modulus.I {
			return sqlerr.New(sqlerr.InvalidParameterValue, "remainder for hash partition must be at least zero and less than modulus")
		}
		var hash uint64
		for _, v := range args[3:] {
			hash = partition.Hash(hash, v.Kind, vector.At(v, int(i)))
		}
		if hash%uint64(modulus.I) == uint64(remainder.I) {
			out.Bits[i/64] |= 1 << (i % 64)
		}
	}
	return nil
}

func refuseHashKeyArray(*kernel.Env, *vector.Vector, []*vector.Vector, vector.Rows) error {
	return sqlerr.NotSupported("satisfies_hash_partition with VARIADIC")
}
