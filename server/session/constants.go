package session

import (
	"context"
	"time"

	"github.com/dejaq/fasti/executor/compute"
	"github.com/dejaq/fasti/executor/op"
	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/sql/expr"
)

// constantTimeout bounds the work on one constant, which a cancel request does not reach.
const constantTimeout = 10 * time.Second

// evaluateConstant is planner.Options.Evaluate. The expression is immutable, so it needs no session.
func (e *Engine) evaluateConstant(x expr.Expr) (vector.Datum, error) {
	ctx, cancel := context.WithTimeout(context.Background(), constantTimeout)
	defer cancel()
	q := op.NewContext(ctx, op.Options{Memory: e.Memory, Workers: 1})
	defer q.Close()
	return compute.Eval(q, x)
}

// evaluateStable is planner.Options.EvaluateNow.
func evaluateStable(s *Session, x expr.Expr) (vector.Datum, error) {
	ctx, cancel := s.aside(constantTimeout)
	defer cancel()
	q, err := s.opContext(ctx, nil)
	if err != nil {
		return vector.NullDatum, err
	}
	defer q.Close()
	return compute.Eval(q, x)
}
