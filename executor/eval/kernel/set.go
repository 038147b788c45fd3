package kernel

import (
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/function"
)

// SetFunc computes a set-returning function for one call in a plan. It remembers the batch of
// arguments that it works on, and its position in it.
type SetFunc interface {
	// Start takes up a batch of arguments, Flat or Const and unscaled; rows are
	// those of it to compute, ascending: of a strict function without NULLs. All
	// are valid until the next Start.
	Start(e *Env, args []*vector.Vector, rows []uint16) error
	// Next returns the next result rows, at most limit ≥ 1: their columns, of equal
	// length, and for each row its argument row, ascending. Without rows the
	// batch is at its end. They are valid until the next call.
	Next(e *Env, limit int) (cols []*vector.Vector, from []uint16, err error)
}

// SetSite is a place in a plan at which a set-returning function is called.
type SetSite struct {
	Sig     *function.Signature
	Args    []types.Type // the types the arguments have
	Outs    []types.Type // of the columns of the result, as the plan wants them
	Compile Compiler
}

// PerRow makes the entry of a function that appends all result rows of one
// argument row to out, whose columns have the kinds of the site's outs.
func PerRow(bind func(s SetSite) func(e *Env, out *vector.Builder, args []*vector.Vector, row int) error) func(SetSite) (SetFunc, error) {
	return func(s SetSite) (SetFunc, error) {
		kinds := vector.KindsOf(s.Outs)
		return &perRowKernel{append: bind(s), kinds: kinds, out: vector.NewBuilder(kinds...)}, nil
	}
}

// giveRows is after how many result rows AppendRow charges them, unless they have WorkStep bytes of
// text before. It is a power of two.
const giveRows = 4 << 10

// AppendRow appends a result row of a set-returning function to out. One row of arguments may
// produce any number of them, so it charges their memory and checks for cancellation.
func (e *Env) AppendRow(out *vector.Builder, row []vector.Datum) error {
	for _, d := range row {
		e.given += len(d.S)
	}
	if err := out.AppendDatums(row); err != nil || out.Len()%giveRows != 0 && e.given < WorkStep {
		return err
	}
	e.given = 0
	if err := e.Charge(int(out.Bytes())); err != nil {
		return err
	}
	return e.Q.Check()
}

type perRowKernel struct {
	append func(e *Env, out *vector.Builder, args []*vector.Vector, row int) error
	args   []*vector.Vector
	rows   []uint16 // still to compute

	kinds  []vector.Kind
	out    *vector.Builder // results
	from   []uint16        // the argument row of each
	sent   int             // how many of them Next has given
	window vector.Window
}

func (k *perRowKernel) Start(_ *Env, args []*vector.Vector, rows []uint16) error {
	k.args, k.rows = args, rows
	k.out.Reset()
	k.from, k.sent = k.from[:0], 0
	return nil
}

// Bytes returns the memory of the results, which may be more than Next has given.
func (k *perRowKernel) Bytes() int64 { return k.out.Bytes() + 2*int64(cap(k.from)) }

func (k *perRowKernel) Next(e *Env, limit int) ([]*vector.Vector, []uint16, error) {
	if k.sent == k.out.Len() {
		k.out.Reset()
		k.from, k.sent = k.from[:0], 0
		budget := int64(e.Q.TextBudget)
		if k.out.Bytes() > budget {
			k.out = vector.NewBuilder(k.kinds...)
		}
		for len(k.rows) > 0 && k.out.Len() < limit && k.out.Bytes() <= budget {
			r := k.rows[0]
			if err := k.append(e, k.out, k.args, int(r)); err != nil {
				return nil, nil, err
			}
			if err := e.Charge(int(k.out.Bytes())); err != nil {
				return nil, nil, err
			}
			for len(k.from) < k.out.Len() {
				k.from = append(k.from, r)
			}
			k.rows = k.rows[1:]
		}
	}
	to := min(k.sent+limit, k.out.Len())
	from := k.sent
	k.sent = to
	if from == to {
		return nil, nil, nil
	}
	return k.window.Slice(k.out.Columns(), from, to).Cols, k.from[from:to], nil
}
