package array

import (
	"github.com/dejaq/fasti/executor/eval/kernel"
	"github.com/dejaq/fasti/kv/column/nested"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

// perElement runs a scalar expression over the elements of arrays: a program of
// its own, whose input is a batch of elements, and what goes with each.
type perElement struct {
	program kernel.Subprogram
	err     error // of compiling, met when a row asks
	in      []*vector.Builder
	batch   vector.Batch
	datums  []vector.Datum // of one element, scratch
}

func newPerElement(s kernel.Site, e expr.Expr, in ...types.Type) *perElement {
	p := &perElement{}
	p.program, p.err = s.Compile(e, in)
	for _, t := range in {
		p.in = append(p.in, vector.NewBuilder(vector.KindOf(t)))
	}
	p.datums = make([]vector.Datum, len(in))
	return p
}

// run evaluates the expression on n elements: row(k) gives element k's input.
// Results are handed to each in order, valid during the call.
func (p *perElement) run(e *kernel.Env, n int, row func(k int, to []vector.Datum), each func(v *vector.Vector, i int)) error {
	if p.err != nil {
		return p.err
	}
	for from := 0; from < n; from += vector.MaxRows {
		size := min(vector.MaxRows, n-from)
		if err := e.Work(size); err != nil {
			return err
		}
		p.batch.Len, p.batch.Cols = size, p.batch.Cols[:0]
		for _, b := range p.in {
			b.Reset()
		}
		for k := range size {
			row(from+k, p.datums)
			for c, b := range p.in {
				if err := b.AppendDatums(p.datums[c : c+1]); err != nil {
					return err
				}
			}
		}
		for _, b := range p.in {
			p.batch.Cols = append(p.batch.Cols, b.Batch().Cols[0])
		}
		v, err := p.program.Eval(e, &p.batch)
		if err != nil {
			return err
		}
		for k := range size {
			each(v, k)
		}
	}
	return nil
}

// bindCastArray casts arrays by casting their elements.
func bindCastArray(s kernel.Site) kernel.Func {
	from, to := s.Args[0].Elem(), s.Type.Elem()
	id := function.MakeID(s.Sig.Name, []types.ID{from.ID, to.ID}, false)
	p := newPerElement(s, expr.Call{Func: id, Args: []expr.Expr{expr.Column{T: from}}, T: to}, from)
	kind := vector.KindOf(to)
	var b nested.Builder
	return func(e *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
		for _, r := range rows.Selection() {
			i := int(r)
			a, err := kernel.ArrayAt(args[0], i)
			if err != nil {
				return err
			}
			e.StartArray(&b, kind)
			err = p.run(e, a.Len(), func(k int, to []vector.Datum) { to[0] = a.Peek(k) }, func(v *vector.Vector, k int) { b.AppendRow(v, k) })
			if err != nil {
				return err
			}
			kernel.PutArray(out, i, &b, a.Dims()...)
		}
		return nil
	}
}

// setMin is the number of comparisons in a batch from which a constant array is looked up in a set.
const setMin = 8

// bindQuantified is x op ANY (array), or ALL: the first argument is the ID of the
// operator, a constant. Any takes NULL: it is TRUE if one element is, else NULL
// if one is NULL; of ALL the same of FALSE.
func bindQuantified(all bool) func(kernel.Site) kernel.Func {
	return func(s kernel.Site) kernel.Func { return quantified{all: all, site: s}.bind() }
}

type quantified struct {
	all  bool
	site kernel.Site
}

func (q quantified) bind() kernel.Func {
	x, elem := q.site.Args[1], q.site.Args[2].Elem()
	var op function.ID
	var p *perElement
	set := elementSet{t: elem}
	// Numbers of different widths are equal if they are equal in the widest type.
	widest := map[types.ID]types.ID{types.Int2: types.Int8, types.Int4: types.Int8, types.Int8: types.Int8, types.Float4: types.Float8, types.Float8: types.Float8}
	areNumbers := widest[x.ID] != types.Invalid && widest[x.ID] == widest[elem.ID]
	if areNumbers {
		set.t = types.Of(widest[x.ID])
	}
	return func(e *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
		if p == nil {
			op = function.ID(args[0].Bytes(0))
			p = newPerElement(q.site, expr.Call{Func: op, Args: []expr.Expr{expr.Column{T: x}, expr.Column{Index: 1, T: elem}}, T: expr.Bool}, x, elem)
		}
		sig := function.ByID(op)
		fixed := args[2].Form == vector.Const && sig != nil && (areNumbers || sig.Args[0] == sig.Args[1] && (x.ID == elem.ID || sig.Args[0] == types.Text)) &&
			(sig.Name == "=" && !q.all || sig.Name == "<>" && q.all)
		selected := rows.Selection()
		if fixed && len(selected) > 0 && !args[2].IsNull(0) {
			a, err := kernel.ArrayAt(args[2], 0)
			if err != nil {
				return err
			}
			if a.Len()*len(selected) >= setMin {
				if err := set.load(e, args[2].Bytes(0), &a); err != nil {
					return err
				}
				set.test(out, args[1], rows, q.all)
				return nil
			}
		}
		for _, r := range selected {
			i := int(r)
			if args[2].IsNull(i) {
				kernel.SetNull(out, i, rows.N)
				continue
			}
			a, err := kernel.ArrayAt(args[2], i)
			if err != nil {
				return err
			}
			decided, null := false, false
			err = p.run(e, a.Len(), func(k int, to []vector.Datum) { to[0], to[1] = kernel.Peek(args[1], i), a.Peek(k) }, func(v *vector.Vector, k int) {
				switch {
				case v.IsNull(k):
					null = true
				case v.Bool(k) != q.all:
					decided = true
				}
			})
			switch {
			case err != nil:
				return err
			case decided:
				kernel.SetBit(out, i, !q.all)
			case null:
				kernel.SetNull(out, i, rows.N)
			default:
				kernel.SetBit(out, i, q.all)
			}
		}
		return nil
	}
}

// setEntry is about what an element of an elementSet takes in memory, bytes.
const setEntry = 48

// elementSet answers whether an array that stays the same holds a value.
type elementSet struct {
	t  types.Type
	of string // the array that in was made of
	in map[string]struct{}
	// ints takes the place of in for 64-bit integers, which need no encoding.
	ints map[int64]struct{}
	null bool
	buf  []byte
}

// load fills the set, unless it has that array already. Finding that out reads the whole array, so
// it is done once for a batch.
func (s *elementSet) load(e *kernel.Env, enc []byte, a *nested.Array) error {
	if s.of != "" && s.of == kernel.StringView(enc) {
		return nil
	}
	s.of = ""
	if size := min(a.Len(), 1<<16); vector.KindOf(s.t) == vector.Int64 {
		s.ints = make(map[int64]struct{}, size)
	} else {
		s.in = make(map[string]struct{}, size)
	}
	for k := range a.Len() {
		switch {
		case a.IsNull(k):
		case s.ints != nil:
			s.ints[a.Peek(k).I] = struct{}{}
		default:
			s.buf = appendDatumKey(s.buf[:0], s.t, a.Peek(k))
			s.in[string(s.buf)] = struct{}{}
		}
		if err := e.CountElement((len(s.in) + len(s.ints)) * setEntry); err != nil {
			return err
		}
	}
	s.of, s.null = string(enc), a.HasNulls()
	return nil
}

func (s *elementSet) has(d vector.Datum) (found bool) {
	if s.ints != nil {
		_, found = s.ints[d.I]
		return found
	}
	s.buf = appendDatumKey(s.buf[:0], s.t, d)
	_, found = s.in[string(s.buf)]
	return found
}

// test computes x IN (the set), or NOT IN. The array must not be empty.
func (s *elementSet) test(out, x *vector.Vector, rows vector.Rows, negate bool) {
	if s.ints != nil && x.Kind == vector.Int64 && x.Form == vector.Flat && x.Nulls == nil && !s.null {
		s.testRuns(out, x.I64, rows, negate)
		return
	}
	var last vector.Datum
	found, hasLast := false, false
	for _, r := range rows.Selection() {
		i := int(r)
		if x.IsNull(i) {
			kernel.SetNull(out, i, rows.N)
			continue
		}
		// The IDs in a sorted table come in runs.
		if d := kernel.Peek(x, i); !hasLast || d.I != last.I {
			found = s.has(d)
			last, hasLast = d, x.Kind == vector.Int32 || x.Kind == vector.Int64
		}
		if !found && s.null {
			kernel.SetNull(out, i, rows.N)
		} else {
			kernel.SetBit(out, i, found != negate)
		}
	}
}

// testRuns is test for integers without NULLs. It looks up each run of equal values once.
func (s *elementSet) testRuns(out *vector.Vector, values []int64, rows vector.Rows, negate bool) {
	for selected := rows.Selection(); len(selected) > 0; {
		first, value, n := int(selected[0]), values[selected[0]], 1
		for n < len(selected) && values[selected[n]] == value {
			n++
		}
		switch _, found := s.ints[value]; {
		case found == negate:
		case int(selected[n-1]) == first+n-1:
			vector.SetBits(out.Bits, first, first+n)
		default:
			for _, row := range selected[:n] {
				kernel.SetBit(out, int(row), true)
			}
		}
		selected = selected[n:]
	}
}
