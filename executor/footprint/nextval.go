package footprint

import (
	"context"
	"errors"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/fragment"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

// This file decides which expressions may be evaluated twice, and takes the values of sequences for them.

const nextval function.ID = "fasti_nextval(oid)"

// addExprs notes what the plan's expressions need, and reports whether they qualify.
func (p *Plan) addExprs() bool {
	ok, nextvals, readsSequences := true, 0, false
	physical.EachExpr(p.node, func(e expr.Expr) {
		var id function.ID
		if call, isCall := e.(expr.Call); isCall {
			id = call.Func
		}
		switch id {
		case "gen_random_uuid()", "uuid_generate_v1()", "uuid_generate_v1mc()", "uuid_generate_v4()", "uuidv4()", "uuidv7()", "uuidv7(interval)",
			"clock_timestamp()", "current_user()", "current_role()", "user()", "session_user()", "pg_backend_pid()",
			"current_setting(text)", "current_setting(text,bool)", "fasti_sequence(regclass,text)", function.CTID, function.SliceCTID:
			// A fragment lacks these, but they leave no trace.
		case "random()", "random(int4,int4)", "random(int8,int8)", "random(numeric,numeric)":
			p.UsesRandom = true
		case "fasti_currval(oid)", "fasti_lastval()":
			readsSequences = true
		case nextval:
			nextvals++
		default:
			ok = ok && fragment.IsPortable(e)
		}
	})
	if nextvals == 0 {
		return ok
	}
	p.CallsNextval = true
	if p.ahead.find(p.node); p.ahead.calls != nextvals || readsSequences {
		p.ahead = certainCalls{}
	}
	return ok && len(p.Footprint.Written) > 0
}

// certainCalls counts the calls of nextval for one sequence that every successful run of a plan makes.
// Their values can be taken ahead, with one request and without leaving a gap.
type certainCalls struct {
	sequence uint32
	// calls counts expressions, and values how often they are evaluated in all.
	calls, values int
}

// find adds the calls in the rows that a plan inserts from VALUES.
func (c *certainCalls) find(n physical.Node) {
	switch n := n.(type) {
	case *physical.Insert:
		c.addRows(n.Input)
	case *physical.Conflict:
		c.addRows(n.Input)
	}
	for _, in := range n.Inputs() {
		c.find(in)
	}
}

// addRows adds the calls of a node if its number of rows is known. It returns that number, or 0.
func (c *certainCalls) addRows(n physical.Node) (rows int) {
	switch n := n.(type) {
	case *physical.Values:
		for _, row := range n.Rows {
			c.add(row, 1)
		}
		return len(n.Rows)
	case *physical.Project:
		if rows = c.addRows(n.Input); rows > 0 {
			c.add(n.Exprs, rows)
		}
	}
	return rows
}

// add looks only at the first argument of a function or cast, because other operands may be skipped.
func (c *certainCalls) add(list []expr.Expr, rows int) {
	for _, e := range list {
		call, ok := e.(expr.Call)
		if !ok || len(call.Args) == 0 {
			continue
		}
		id, isConst := call.Args[0].(expr.Const)
		if call.Func != nextval {
			c.add(call.Args[:1], rows)
		} else if isConst && (c.calls == 0 || c.sequence == uint32(id.Value.I)) {
			*c = certainCalls{uint32(id.Value.I), c.calls + 1, c.values + rows}
		}
	}
}

// TakeAhead takes the values that a run of the plan is certain to need from the session's sequence, and
// makes nextval return them in q. Otherwise each row of VALUES would ask the manager by itself.
func (p *Plan) TakeAhead(q *op.Context) error {
	if p.ahead.values == 0 {
		return nil
	}
	session, values := q.Session.Sequences, make([]int64, p.ahead.values)
	q.Session.Sequences = &takenValues{values: values}
	return session.Next(q.Go, p.ahead.sequence, len(values), func(i int, v int64) { values[i] = v })
}

// takenValues answers nextval with the values of TakeAhead.
type takenValues struct {
	op.Sequences // nil, because such a plan calls no other function of sequences
	values       []int64
}

func (t *takenValues) Next(_ context.Context, _ uint32, n int, give func(i int, v int64)) error {
	if n > len(t.values) {
		return errors.New("footprint: the statement needs more values of its sequence than were taken")
	}
	for i, v := range t.values[:n] {
		give(i, v)
	}
	t.values = t.values[n:]
	return nil
}
