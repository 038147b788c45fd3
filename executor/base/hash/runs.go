package hash

import (
	"encoding/binary"
	"slices"

	"github.com/dejaq/fasti/kv/column/vector"
)

const (
	// runRows is how long runs must be on average to be worth looking for: finding them costs a
	// nanosecond a row and key, which a lookup saves several times over.
	runRows = 8
	// runSample is how many rows tell whether a batch may have such runs.
	runSample = 128
)

// runs finds stretches of rows with equal keys, as rows have that come in the order of a
// table or an index: only the first of each is looked up.
type runs struct {
	differs []byte   // by position among the rows that count: whether some key is not that of the one before
	heads   []uint16 // first rows of the runs
	ends    []uint16 // see Table.Runs
	ids     []uint32
	dense   []vector.Scratch
	keys    []*vector.Vector // of the heads
	stored  vector.Vector    // one of them, which came in runs
}

// given takes the runs that a key comes in, if all others are constants; else it unpacks them.
func (r *runs) given(keys []*vector.Vector, rows vector.Rows) bool {
	varying := func(v *vector.Vector) bool { return v.Form != vector.Const }
	i := slices.IndexFunc(keys, varying)
	if i < 0 || keys[i].Form != vector.Runs || rows.Sel != nil || slices.ContainsFunc(keys[i+1:], varying) {
		for _, v := range keys {
			v.Unpack()
		}
		return false
	}
	ends := keys[i].Ends
	r.heads, r.ends = append(append(r.heads[:0], 0), ends[:len(ends)-1]...), r.ends[:0]
	r.gather(keys)
	return true
}

// gather makes the keys of the heads.
func (r *runs) gather(keys []*vector.Vector) {
	if r.dense == nil {
		r.dense, r.keys = make([]vector.Scratch, len(keys)), make([]*vector.Vector, len(keys))
	}
	for i, v := range keys {
		if v.Form == vector.Runs {
			r.stored = v.Heads()
			r.keys[i] = &r.stored
		} else {
			r.keys[i] = r.dense[i].Select(v, r.heads)
		}
	}
}

// find looks for runs, and reports whether there are long ones.
func (r *runs) find(keys []*vector.Vector, rows vector.Rows) bool {
	r.heads, r.ends = r.heads[:0], r.ends[:0]
	n := rows.Count()
	if n < runSample || !r.mark(keys, rows, runSample) || len(r.heads)*runRows > runSample {
		return false
	}
	r.heads = r.heads[:0]
	r.mark(keys, rows, n)
	if len(r.heads)*runRows > n {
		return false
	}
	r.gather(keys)
	return true
}

// mark finds the runs of the first n rows that count; false when a key cannot be compared
// at little cost.
func (r *runs) mark(keys []*vector.Vector, rows vector.Rows, n int) bool {
	size := (n + 7) &^ 7
	r.differs = resize(r.differs, size)
	clear(r.differs)
	sel := rows.Sel
	if sel != nil {
		sel = sel[:n]
	}
	for _, v := range keys {
		if v.Form == vector.Const {
			continue
		}
		switch {
		case v.Form == vector.Dict:
			compareInts(r.differs, v.Codes, sel, n)
		case v.Form == vector.Scaled, v.Kind == vector.Int64:
			compareInts(r.differs, v.I64, sel, n)
		case v.Kind == vector.Int32:
			compareInts(r.differs, v.I32, sel, n)
		case v.Kind == vector.Float64:
			compare(r.differs, v.F64, sel, n)
		case v.Kind == vector.Word128:
			compare(r.differs, v.W128, sel, n)
		default:
			return false
		}
		if v.Nulls != nil {
			all := rows.Selection()
			for i, last := 0, false; i < n; i++ {
				null := v.IsNull(int(all[i]))
				r.differs[i] |= bit(null != last)
				last = null
			}
		}
	}
	r.differs[0] = 1
	all := rows.Selection()
	for i := 0; i < size; i += 8 {
		if binary.LittleEndian.Uint64(r.differs[i:]) == 0 {
			continue
		}
		for k, d := range r.differs[i : i+8] {
			if d != 0 {
				r.heads = append(r.heads, all[i+k])
			}
		}
	}
	return true
}

// compareInts is compare for integers: it looks at eight at a time, which in long runs mostly are equal.
func compareInts[T int32 | int64 | uint32](differs []byte, vals []T, sel []uint16, n int) {
	if sel != nil {
		compare(differs, vals, sel, n)
		return
	}
	differs, vals = differs[:n], vals[:n]
	last := vals[0]
	for ; len(vals) >= 8; differs, vals = differs[8:], vals[8:] {
		v := (*[8]T)(vals)
		if (v[0]^last)|(v[1]^v[0])|(v[2]^v[1])|(v[3]^v[2])|(v[4]^v[3])|(v[5]^v[4])|(v[6]^v[5])|(v[7]^v[6]) != 0 {
			for i, x := range v {
				differs[i] |= bit(x != last)
				last = x
			}
		}
		last = v[7]
	}
	for i, x := range vals {
		differs[i] |= bit(x != last)
		last = x
	}
}

// compare marks which of n values are not those before them.
func compare[T comparable](differs []byte, vals []T, sel []uint16, n int) {
	differs = differs[:n]
	if sel == nil {
		vals = vals[:n]
		last := vals[0]
		for i, x := range vals {
			differs[i] |= bit(x != last)
			last = x
		}
		return
	}
	last := vals[sel[0]]
	for i, s := range sel {
		x := vals[s]
		differs[i] |= bit(x != last)
		last = x
	}
}

func bit(b bool) byte {
	if b {
		return 1
	}
	return 0
}

// Runs are stretches of rows with equal keys: run i ends before row Ends[i], ascending, and
// its key has the number IDs[i].
type Runs struct {
	Ends []uint16
	IDs  []uint32
}

// Runs returns the runs in which the rows of the last Map came, if they were long ones; else
// none. They are valid until the next Map.
func (t *Table) Runs() Runs {
	if len(t.runs.ends) == 0 {
		return Runs{}
	}
	return Runs{t.runs.ends, t.runs.ids}
}

// mapRuns is Map with one lookup for each run.
func (t *Table) mapRuns(ids []uint32, rows vector.Rows) error {
	r := &t.runs
	r.ids = resize(r.ids, len(r.heads))
	err := t.add(r.ids, r.keys, vector.Rows{N: len(r.heads)})
	for i, k := range t.fresh {
		t.fresh[i] = uint32(r.heads[k])
	}
	if err != nil {
		return err
	}
	r.ends = append(append(r.ends, r.heads[1:]...), uint16(rows.N))
	if t.ByRuns {
		return nil
	}
	for i, id := range r.ids {
		vector.Fill(ids[r.heads[i]:r.ends[i]], id)
	}
	return nil
}
