package udf

import (
	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/server/session/quota"
	"github.com/dejaq/fasti/sql/routine"
)

// freeStackBytes is how much a callStack holds before it charges the statement. It keeps ordinary
// calls away from the node's shared counter.
const freeStackBytes = 256 << 10

// callStack counts what nested calls hold against the memory of the client's statement: arguments,
// the rows of triggers, programs, plans, and the state to which exception handlers return.
//
// Each call, each statement in it and each exception block is a level. A level is charged only when
// another begins inside it. So the innermost statement may be as large as one that a client sends.
type callStack struct {
	stackLevel
	account *op.Account // nil while the stack is small
}

// stackLevel is the state of a callStack at one level.
type stackLevel struct {
	// held is the bytes of this level and the outer ones, except for planBytes, which is the size
	// of the largest plan that this level has used.
	held, planBytes int64
	version         quota.StateVersion
}

// enter begins a level. Unless it fails, the caller passes the result to leave.
func (c *callStack) enter(r *Runtime) (outer stackLevel, err error) {
	outer, version := c.stackLevel, r.session.StateVersion()
	held := c.held + c.planBytes + version.BytesSince(c.version)
	if held > freeStackBytes {
		if c.account == nil {
			c.account = r.memory.Child("call stack")
		}
		if err := c.account.Set(held); err != nil {
			return outer, err
		}
	}
	c.stackLevel = stackLevel{held: held, version: version}
	return outer, nil
}

// leave returns to an outer level.
func (c *callStack) leave(outer stackLevel) {
	c.stackLevel = outer
	switch {
	case c.account == nil:
	case c.held <= freeStackBytes:
		c.account.Close()
		c.account = nil
	default:
		c.account.Shrink(max(0, c.account.Used()-c.held))
	}
}

// A value is copied on its way into a function. An argument is also in a vector of its caller. The
// row of a trigger is also in the parameters, the input and the output of the statement that writes it.
const (
	argumentCopies   = 2
	triggerRowCopies = 5
)

// holdCall adds the values that a function has been given to the current level.
func (c *callStack) holdCall(call *routine.Call) {
	for i := range call.Args {
		c.held += argumentCopies * int64(len(call.Args[i].S))
	}
	if t := call.Trigger; t != nil {
		c.held += triggerRowCopies * int64(len(t.New.Datum.S)+len(t.Old.Datum.S))
	}
}

// holdStatements adds list, which is st parsed, to the current level.
func (c *callStack) holdStatements(st *routine.Statement, list []Statement, vars []routine.Value) {
	for _, parsed := range list {
		c.held += parsed.TreeSize()
	}
	// The text and the parameters of EXECUTE belong to no program or variable.
	if _, isDynamic := st.Scope.(routine.Positional); isDynamic {
		c.held += int64(len(st.Text))
		for i := range vars {
			c.held += int64(len(vars[i].Datum.S))
		}
	}
}
