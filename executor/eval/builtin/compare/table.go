package compare

import (
	"github.com/dejaq/fasti/executor/eval/kernel"
	"github.com/dejaq/fasti/meta/types"
)

// Names holds the SQL spelling of each Op.
var Names = [...]string{EQ: "=", NE: "<>", LT: "<", LE: "<=", GT: ">", GE: ">="}

// Entries returns the comparison operators, except those of numbers, arrays, records and
// JSON and those between different date and time types, which their own families have.
func Entries() kernel.Table {
	t := make(kernel.Table)
	for op, name := range Names {
		op := Op(op)
		both := func(ty types.ID, e kernel.Entry) { t[kernel.BinaryID(name, ty, ty)] = e }
		both(types.Bool, kernel.Bulk(compareBools(op)))
		both(types.Bytea, kernel.Row(compareBytes(op)))
		for _, l := range []types.ID{types.Text, types.Name} {
			for _, r := range []types.ID{types.Text, types.Name} {
				t[kernel.BinaryID(name, l, r)] = kernel.PerValue(compareBytes(op))
			}
		}
		both(types.TSVector, kernel.Row(compareBytes(op)))
		both(types.TSQuery, kernel.Row(compareBytes(op)))
		both(types.Citext, kernel.PerValue(compareCitexts(op)))
		both(types.UUID, kernel.Bulk(compareUUIDs(op)))
		both(types.Interval, kernel.Bulk(compareWords(op, compareInterval)))
		both(types.Date, kernel.Bulk(Ints[int32](op)))
		both(types.LSN, kernel.Bulk(Ints[int64](op)))
		both(types.Xid8, kernel.Bulk(Ints[int64](op)))
		both(types.Timestamp, kernel.Bulk(Ints[int64](op)))
		both(types.Timestamptz, kernel.Bulk(Ints[int64](op)))
		t[kernel.BinaryID(name, types.Bpchar, types.Bpchar)] = kernel.PerValue(compareBpchars(op))
		t[kernel.BinaryID(name, types.Char, types.Char)] = kernel.Row(compareBytes(op))
		t[kernel.BinaryID(name, types.Inet, types.Inet)] = kernel.Row(compareBytes(op))
		t[kernel.BinaryID(name, types.Bit, types.Bit)] = kernel.Row(compareBytes(op))
		t[kernel.BinaryID(name, types.Tid, types.Tid)] = kernel.Row(compareBytes(op))
		t[kernel.BinaryID(name, types.Varbit, types.Varbit)] = kernel.Row(compareBytes(op))
		t[kernel.BinaryID(name, types.Time, types.Time)] = kernel.Bulk(Ints[int64](op))
		t[kernel.BinaryID(name, types.Timetz, types.Timetz)] = kernel.Bulk(compareWords(op, WordOrder))
	}
	for _, r := range []types.ID{types.Xid, types.Int4} {
		t[kernel.BinaryID("=", types.Xid, r)] = kernel.Bulk(Ints[int32](EQ))
		t[kernel.BinaryID("<>", types.Xid, r)] = kernel.Bulk(Ints[int32](NE))
	}
	for name, op := range map[string]Op{"~<~": LT, "~<=~": LE, "~>~": GT, "~>=~": GE} {
		t[kernel.BinaryID(name, types.Text, types.Text)] = kernel.PerValue(compareBytes(op))
		t[kernel.BinaryID(name, types.Bpchar, types.Bpchar)] = kernel.PerValue(compareBpchars(op))
		t[kernel.BinaryID(name, types.Citext, types.Citext)] = kernel.PerValue(compareCitexts(op))
	}
	return t
}
