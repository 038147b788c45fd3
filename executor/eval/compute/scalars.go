package compute

import (
	"slices"
	"sync"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/sql/expr"
)

// A ScalarCache keeps at most maxScalars programs, each with at most so many steps and bytes of text.
const maxScalars, maxScalarSteps, maxScalarText = 16, 16, 2 << 10

// ScalarCache keeps the programs of Eval from one run of a plan to the next. A prepared statement
// would otherwise compile each value like now() - $1 in every run, which costs far more than
// evaluating it. Eval finds the cache in op.Context.Scalars. It is safe for concurrent use.
type ScalarCache struct {
	mu   sync.Mutex
	idle []scalar
}

// scalar is a compiled call without columns.
type scalar struct {
	call    expr.Call
	program *Program
}

// isFor reports whether c is the same node of the plan. Plans never change, so calls that share
// the memory of their arguments have equal arguments.
func (s scalar) isFor(c expr.Call) bool {
	return s.call.Func == c.Func && s.call.T == c.T && s.call.Pos == c.Pos &&
		len(s.call.Args) == len(c.Args) && (len(c.Args) == 0 || &s.call.Args[0] == &c.Args[0])
}

// take removes the program of a call from the cache, so that no other goroutine runs it meanwhile.
func (c *ScalarCache) take(call expr.Call) *Program {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i, s := range c.idle {
		if s.isFor(call) {
			c.idle = slices.Delete(c.idle, i, i+1)
			return s.program
		}
	}
	return nil
}

func (c *ScalarCache) keep(call expr.Call, p *Program) {
	text := p.Text()
	for _, r := range p.consts {
		text += cap(p.regs[r].cur.Arena)
	}
	p.env.Attach(nil) // the next run reads the settings again, even within this statement
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.idle) < maxScalars && len(p.steps) <= maxScalarSteps && text <= maxScalarText {
		c.idle = append(c.idle, scalar{call, p})
	}
}

// Eval returns the value of an expression without columns.
func Eval(q *op.Context, e expr.Expr) (value vector.Datum, err error) {
	var cache *ScalarCache
	var call expr.Call
	switch e := e.(type) {
	case expr.Const:
		return e.Value, nil
	case expr.Param:
		if e.N <= len(q.Params) {
			return q.Params[e.N-1], nil
		}
	case expr.Call:
		call = e
		cache, _ = q.Scalars.(*ScalarCache)
	case expr.Coalesce:
		call = expr.Call{Args: e.Args, T: e.T} // no function has that ID
		cache, _ = q.Scalars.(*ScalarCache)
	}
	var p *Program
	if cache != nil {
		p = cache.take(call)
	}
	if p == nil {
		if p, err = Compile([]expr.Expr{e}, nil); err != nil {
			return value, err
		}
	}
	out, err := p.Run(q, &vector.Batch{Len: 1})
	if err == nil {
		value = vector.At(out[0], 0)
	}
	p.Release()
	if err == nil && cache != nil {
		cache.keep(call, p)
	}
	return value, err
}
