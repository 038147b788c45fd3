package array

import (
	"github.com/dejaq/fasti/executor/eval/kernel"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// violatesDomain is function.ViolatesDomain. It takes NULL, which satisfies a constraint.
func violatesDomain(_ *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
	for _, r := range rows.Selection() {
		i := int(r)
		if holds := kernel.Peek(args[0], i); holds.Null || holds.I != 0 {
			kernel.SetBit(out, i, false)
			continue
		}
		text := func(k int) string { return vector.At(args[k], i).S }
		err := sqlerr.New(sqlerr.NotNullViolation, "domain %s does not allow null values", text(3))
		if text(4) != "" {
			err = sqlerr.New(sqlerr.CheckViolation, "value for domain %s violates check constraint \"%s\"", text(3), text(4))
		}
		err.Schema, err.DataType, err.Constraint = text(1), text(2), text(4)
		return err
	}
	return nil
}

// AnyElement returns the kernel of function.AnyElement for one test, which the compiler must not
// evaluate itself.
func AnyElement(test expr.Expr) kernel.Entry {
	return kernel.Bound(func(s kernel.Site) kernel.Func {
		elem := s.Args[1].Elem()
		p := newPerElement(s, expr.Call{Func: function.Let, Args: []expr.Expr{test, expr.Column{T: elem}}, T: expr.Bool}, elem)
		return func(e *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
			for _, r := range rows.Selection() {
				i, found := int(r), false
				a, err := kernel.ArrayAt(args[1], i)
				if err != nil {
					return err
				}
				err = p.run(e, a.Len(), func(k int, to []vector.Datum) { to[0] = a.Peek(k) }, func(v *vector.Vector, k int) {
					d := kernel.Peek(v, k)
					found = found || !d.Null && d.I != 0
				})
				if err != nil {
					return err
				}
				kernel.SetBit(out, i, found)
			}
			return nil
		}
	})
}
