package session

import (
	"github.com/dejaq/fasti/executor/op"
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
	version         stateVersion
}

// enter begins a level. Unless it fails, the caller passes the result to leave.
func (c *callStack) enter(s *Session) (outer stackLevel, err error) {
	outer, version := c.stackLevel, versionOf(&s.tx, s.vars.Values())
	held := c.held + c.planBytes + version.bytesSince(c.version)
	if held > freeStackBytes {
		if c.account == nil {
			c.account = s.nest.memory.Child("call stack")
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

// holdPlan notes that the current level runs p.
func (c *callStack) holdPlan(p *plan) { c.planBytes = max(c.planBytes, p.size()) }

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
func (c *callStack) holdStatements(st *routine.Statement, list []*statement, vars []routine.Value) {
	for _, parsed := range list {
		c.held += parsed.treeSize()
	}
	// The text and the parameters of EXECUTE belong to no program or variable.
	if _, isDynamic := st.Scope.(routine.Positional); isDynamic {
		c.held += int64(len(st.Text))
		for i := range vars {
			c.held += int64(len(vars[i].Datum.S))
		}
	}
}
