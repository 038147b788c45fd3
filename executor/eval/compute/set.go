package compute

import (
	"slices"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/eval/builtin"
	"github.com/dejaq/fasti/executor/eval/kernel"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// Set is the call of a set-returning function over the columns of an input.
type Set struct {
	args   *Program
	kernel kernel.SetFunc
	strict bool
	env    kernel.Env

	parts []vector.Scratch // arguments without dictionary and scale
	argv  []*vector.Vector
	rows  []uint16
}

// CompileSet returns the call of id with args over input columns of the types
// in; outs are the types of its columns. It returns XX000 for an ID without a
// kernel.
func CompileSet(id function.ID, args []expr.Expr, in, outs []types.Type) (*Set, error) {
	sig, entry := function.ByID(id), builtin.LookupSet(id)
	if sig == nil || entry == nil {
		return nil, sqlerr.New(sqlerr.InternalError, "no kernel for %s", id)
	}
	p, err := Compile(args, in)
	if err != nil {
		return nil, err
	}
	s := &Set{args: p, strict: sig.Strict, parts: make([]vector.Scratch, len(args)), argv: make([]*vector.Vector, len(args))}
	ts := expr.Types(args)
	s.kernel, err = entry(kernel.SetSite{Sig: sig, Args: ts, Outs: outs, Compile: compileNow})
	return s, err
}

// Start takes up a batch of the input, which must stay valid until the next.
func (s *Set) Start(q *op.Context, b *vector.Batch) error {
	s.args.Feed(b)
	_, err := s.start(q)
	return err
}

// start takes up the next rows of the batch.
func (s *Set) start(q *op.Context) (more bool, err error) {
	b, args, err := s.args.Next(q)
	if b == nil || err != nil {
		return false, err
	}
	s.env.Attach(q)
	s.env.Values = s.args.env.Values
	s.rows = append(s.rows[:0], b.Rows().Selection()...)
	for i, a := range args {
		s.argv[i] = a
		if a.Form == vector.Dict || a.Form == vector.Scaled {
			s.argv[i] = s.parts[i].Flatten(a, b.Rows())
		}
		if a := s.argv[i]; s.strict && a.Nulls != nil {
			s.rows = slices.DeleteFunc(s.rows, func(r uint16) bool { return a.IsNull(int(r)) })
		}
	}
	return true, s.kernel.Start(&s.env, s.argv, s.rows)
}

// Bytes estimates the memory that the call keeps from its last batch.
func (s *Set) Bytes() int64 {
	bytes := int64(s.args.Text() + cap(s.env.Buf) + cap(s.env.Buf2))
	if k, ok := s.kernel.(interface{ Bytes() int64 }); ok {
		bytes += k.Bytes()
	}
	return bytes
}

// Next is kernel.SetFunc's.
func (s *Set) Next(max int) (cols []*vector.Vector, from []uint16, err error) {
	for {
		cols, from, err = s.kernel.Next(&s.env, max)
		if len(from) > 0 || err != nil {
			return cols, from, err
		}
		if more, err := s.start(s.env.Q); !more || err != nil {
			return nil, nil, err
		}
	}
}
